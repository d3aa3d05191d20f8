/** Less evidence gives a vaguer answer, never another one. Each source shows the same true story, and what it reports is compared with that. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { TermChange } from '../../../src/history/change.ts';
import type { LeadershipTerm } from '../../../src/history/term.ts';
import { auditedChanges, changesHolder, holderIn, loggedSpans, watchedChanges } from './sources.ts';
import { plots, storyOf, type Plot, type Request, type Story, type TrueEnding } from './story.ts';
import { cases } from '../../support/effort.ts';

/** `missed`: how many requests came before the source began. */
type Source = (requests: readonly Request[], missed: number) => readonly TermChange[];

const audit =
  (level: 'RequestResponse' | 'Metadata', namesPods: boolean): Source =>
  (requests, missed) =>
    auditedChanges(requests.slice(missed), { level, namesPods });

const sources = {
  'an audit log with objects': audit('RequestResponse', true),
  'an audit log with objects, but without pods': audit('RequestResponse', false),
  'an audit log without objects': audit('Metadata', true),
  'an audit log without objects or pods': audit('Metadata', false),
  'a watch': watchedChanges,
} satisfies Record<string, Source>;

async function forAllStories(check: (story: Story, chosen: number) => void, plot = plots): Promise<void> {
  const property = fc.property(plot, fc.nat(12), (each, chosen) => {
    check(storyOf(each), chosen);
  });
  await fc.assert(property, { numRuns: cases(150, 5_000) });
}

const isLoss = ({ how }: TermChange): boolean => how !== 'passed' && how !== 'shared';

/** Stamps have whole seconds. */
const isNear = (aMs: number, bMs: number): boolean => Math.abs(aMs - bMs) <= 1_000;

function mayBe({ client, pod }: LeadershipTerm, name: string): boolean {
  return (client?.pod?.name ?? name) === name && (pod === null || pod === `team/${name}`);
}

function isTrue({ endings, sharings }: Story, change: TermChange): boolean {
  const { how, from, to, atMs } = change;
  if (how === 'passed') return true;
  const isInSharing = sharings.some(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs);
  // Without content, pods that rob each other in turn write exactly like twins. Both lead in either case.
  const isRobbed = endings.some((each) => each.how === 'taken' && each.atMs === atMs && isEndOf(from, each));
  if (how === 'shared') return isInSharing || (to.record === null && isRobbed);
  // A log that begins with the last write of a twin shows only that this pod has stopped.
  if (how === 'silent' && from.fromMs === -Infinity && from.writes === 1 && isInSharing) return true;
  const index = endings.findIndex(
    (each) => isEndOf(from, each) && [each.how, 'silent', 'replaced'].includes(how),
  );
  // Without content, a term of one or two writes looks like a label, so the next holder that is seen may be a later one.
  const successors = index < 0 ? [] : endings.slice(index, to.record === null ? undefined : index + 1);
  return successors.some((each) => isNear(each.atMs, atMs) && mayBe(to, each.nextPod));
}

function isEndOf(term: LeadershipTerm, { pod, renewedMs, wroteMs }: TrueEnding): boolean {
  const isLast = isNear(term.renewedMs, renewedMs) || (term.record === null && term.renewedMs === wroteMs);
  return isLast && mayBe(term, pod);
}

describe.each(Object.entries(sources))('%s', (_name, source) =>
  it('reports only what has happened, wherever it begins', () =>
    forAllStories((story, missed) =>
      expect(source(story.requests, missed).filter((each) => !isTrue(story, each))).toEqual([]),
    )),
);

describe('after short terms in an audit log without objects', () => {
  type Act = Plot['acts'][number];

  function term(renewals: number, fate: Act['fate'], podsAhead: number): Act {
    return { renewals: Array.from({ length: renewals }, () => null), fate, meanwhile: null, podsAhead };
  }

  function reported(acts: Act[], renewsAtOnce = false): readonly string[] {
    const durations = { everyMs: 15_000, leaseMs: 60_000 } as const;
    const { requests } = storyOf({ verb: 'update', durations, renewsAtOnce, acts });
    return sources['an audit log without objects'](requests, 0).map(({ how }) => how);
  }

  it.each([0, 1])(
    'a leader that releases after %i renewals, and at once robs its successor, has not paused',
    (count) => expect(reported([term(count, 'empties', 2), term(0, 'isRobbed', 1)])).not.toContain('paused'),
  );

  it('a leader that releases at once, and returns after its successor’s crash, has not paused', () => {
    const crash: Act = { ...term(0, 'crashes', 2), meanwhile: 'preferredHolder' };
    expect(reported([term(0, 'empties', 1), crash], true)).not.toContain('paused');
  });

  it.each(['crashes', 'isEmptiedByPerson'] as const)(
    'a former leader that succeeds one that %s does not share its identity',
    (fate) =>
      expect(reported([term(1, 'empties', 2), term(1, 'empties', 1), term(0, fate, 2)])).not.toContain(
        'shared',
      ),
  );
});

// A source that reported nothing would never be wrong.
describe('a source that has seen the whole story', () => {
  const endingsIn = (changes: readonly TermChange[]): readonly string[] =>
    changes.filter(isLoss).map(({ how }) => how);

  it.each(['an audit log with objects', 'an audit log with objects, but without pods'] as const)(
    'names each ending, if it is %s',
    (name) =>
      forAllStories(({ requests, endings }) =>
        expect(endingsIn(sources[name](requests, 0))).toEqual(endings.map(({ how }) => how)),
      ),
  );

  it('names each ending but a deletion, if it is a watch', () =>
    forAllStories(({ requests, endings }) => {
      const deletedMs = requests.filter(({ verb }) => verb === 'delete').map(({ atMs }) => atMs);
      const shown = endings.filter(({ wroteMs }) => !deletedMs.includes(wroteMs));
      expect(endingsIn(watchedChanges(requests, 0))).toEqual(shown.map(({ how }) => how));
    }));

  it.each(['an audit log without objects', 'an audit log without objects or pods'] as const)(
    'notices each ending between steady leaders, if it is %s',
    async (name) => {
      const steady = plots.map((plot) => ({
        ...plot,
        acts: plot.acts.map((act) => ({ ...act, renewals: [...act.renewals, null, null, null] })),
      }));
      await forAllStories(({ requests, endings }) => {
        const noticed = sources[name](requests, 0).filter(isLoss);
        expect(noticed.map(({ atMs }) => atMs)).toEqual(endings.map(({ atMs }) => atMs));
      }, steady);
    },
  );

  it.each([
    'an audit log with objects',
    'an audit log without objects',
    'an audit log without objects or pods',
  ] as const)('finds each shared identity, if it is %s', (name) =>
    forAllStories(({ requests, sharings }) => {
      const turns = sources[name](requests, 0).filter(({ how }) => how === 'shared');
      const missed = sharings.filter(
        ({ fromMs, toMs }) => !turns.some(({ atMs }) => fromMs <= atMs && atMs <= toMs),
      );
      expect(missed).toEqual([]);
    }),
  );
});

describe('lockwarden’s log', () => {
  const beginnings = (requests: readonly Request[]) =>
    requests.filter(changesHolder).map(({ atMs, after, by }) => [atMs, holderIn(after), by.pod]);
  const knownBeginnings = (requests: readonly Request[]) =>
    loggedSpans(requests)
      .filter(({ isFromKnown }) => isFromKnown)
      .map(({ fromMs, holder, pod }) => [fromMs, holder, pod]);

  it('shows each change of holder', () =>
    forAllStories(({ requests }) => expect(knownBeginnings(requests)).toEqual(beginnings(requests))));

  it('invents no beginning and no end if a line is lost', () =>
    forAllStories(({ requests }, chosen) => {
      const changes = requests.filter(changesHolder);
      const kept = requests.filter((each) => each !== changes[chosen % changes.length]);
      expect(beginnings(requests)).toEqual(expect.arrayContaining(knownBeginnings(kept)));
      const ends = loggedSpans(kept).filter(({ isToKnown }) => isToKnown);
      expect(changes.map(({ atMs, before }) => [atMs, holderIn(before)])).toEqual(
        expect.arrayContaining(ends.map(({ toMs, holder }) => [toMs, holder])),
      );
    }));
});
