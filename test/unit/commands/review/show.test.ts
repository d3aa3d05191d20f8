import { describe, expect, it } from 'vitest';
import type { RejectionExplanation } from '../../../../src/commands/review/story.ts';
import { runReviewShowCommand, type ReviewShowOptions } from '../../../../src/commands/review/show.ts';
import { fakeIo, sources } from '../../../support/commands/review.ts';
import { at, changeLine, rejectionLine } from '../../../support/inspect/log-lines.ts';

const rejection = (fields = {}): string => rejectionLine('03:12:03', fields);
const night = [
  changeLine('02:40:00', 'x', 'a-0'),
  rejection({ evidence: 'stamped' }),
  rejection({ count: 41, firstSeen: at('03:12:04'), lastSeen: at('03:13:03') }),
  rejectionLine('03:14:00', { reason: 'ForeignRelease' }),
  changeLine('03:20:00', 'a-0', null),
];

async function show(lines: readonly string[], options: Partial<ReviewShowOptions>): Promise<string> {
  const { io, written } = fakeIo(lines);
  expect(
    await runReviewShowCommand({ ...sources, uid: 'review-03:12', output: 'text', ...options }, io),
  ).toBe(0);
  return written.out;
}

async function chaptersOf(...log: readonly string[]): Promise<Record<string, string>> {
  const { chapters } = JSON.parse(await show(log, { output: 'json' })) as RejectionExplanation;
  return Object.fromEntries(chapters.map((each) => [each.title, each.sentences.join(' ')]));
}

describe('lockwarden review show', () => {
  it('explains a rejection on one screen', async () => {
    const text = await show(night, {});
    expect(text).toMatch(/^2026-03-01T03:12:03Z {2}lease\/orders in team: rejected, PrematureTakeover\n/);
    expect(text).toContain('Held by    `a-0` had held it since');
    expect(text).toContain('lockwarden explain lease/orders -n team\n');
    expect(text.slice(0, text.indexOf('\n# ')).split('\n').length).toBeLessThan(30);
  });

  it('counts a writer’s violations together, although its pods and the holders differ', async () => {
    const later = rejectionLine('03:15:00', { pod: 'other', holder: 'c-0' });
    const chapters = await chaptersOf(rejection(), later, rejectionLine('03:16:00', { requester: 'jane' }));
    expect(chapters['How often']).toBe(
      '2 times by this writer, from 2026-03-01T03:12:03Z to 2026-03-01T03:15:00Z. This lock had 1 other violation: PrematureTakeover.',
    );
  });

  it('names the writer, the holder, the evidence, the rule and the repeats', async () => {
    const chapters = await chaptersOf(...night);
    expect(Object.keys(chapters).slice(0, 2)).toEqual(['What', 'Next']);
    expect(chapters).toMatchObject({
      What: 'team/candidate (pod b-0) tried to take the lock over, with `b-0` as its holder. It was rejected.',
      'Held by':
        '`a-0` had held it since 2026-03-01T02:40:00Z, for 32m 3s. 12.9 s to 13 s of its lease of 15 s remained. 7m 57s later, at 2026-03-01T03:20:00Z, the lock became free.',
      Rule: "PrematureTakeover: another identity takes the lock before the holder's lease has expired. The built-in defaults applied.",
    });
    expect(chapters['How often']).toMatch(/^About 42 times by this writer.*ForeignRelease/);
  });

  it.each([
    ['PrematureTakeover', /^A candidate must wait/],
    ['PrematureRecreation', /^Every honest candidate .* deleted/],
  ])('advises neither a release nor weaker rules for %s', async (reason, advice) => {
    const chapters = await chaptersOf(rejection({ reason }));
    expect(chapters['Next']).toMatch(advice);
    expect(chapters['Next']).not.toMatch(/exempt|Warn|release/);
  });

  describe('after a deletion', () => {
    const deletion = (clock: string, fields = {}): string =>
      changeLine(clock, 'a-0', null, { operation: 'DELETE', ...fields });
    const jane = { requester: 'jane' };
    const byJane = deletion('03:12:02', jane);
    const standby = (fields = {}): string => rejection({ reason: 'PrematureRecreation', ...fields });

    it('names the deleter, and offers no exemption for the standby', async () => {
      const log = [byJane, standby()];
      expect(await chaptersOf(...log)).toMatchObject({
        What: expect.stringMatching(/^jane had deleted or emptied the lock/) as string,
        Next: expect.stringMatching(/^Stop jane from deleting .* team\/candidate only had to wait/) as string,
      });
      expect(await show(log, {})).not.toContain('-o policies');
      await expect(show(log, { output: 'policies' })).rejects.toThrow('this rejection is wanted');
    });

    it.each([
      ['the writer deleted the lock itself', [deletion('03:12:02'), deletion('03:00:00', jane), standby()]],
      ['the deletion came later', [standby(), deletion('03:20:00', jane)]],
      ['the lock had another holder then', [deletion('03:00:00', { ...jane, holder: 'x' }), standby()]],
      ['the write broke another rule too', [byJane, standby({ alsoViolated: ['StaleRenewTime'] })]],
    ])('blames no other user, and offers no policy either, if %s', async (_, log) => {
      expect((await chaptersOf(...log))['Next']).not.toContain('jane');
      await expect(show(log, { output: 'policies' })).rejects.toThrow('gets no policy');
    });

    it('offers no exemption for a person either', async () => {
      const person = { requester: 'alex', pod: null, fieldManager: 'kubectl-create', wouldBeHolder: 'alex' };
      const policies = (fields = {}) => show([standby({ ...person, ...fields })], { output: 'policies' });
      await expect(policies({ freedBy: 'jane' })).rejects.toThrow('jane had freed the held lock');
      expect(await policies({ freedBy: 'alex' })).toContain('- alex');
    });

    it('says what helps against the deletion itself', async () => {
      const text = await show(
        [
          rejection({
            msg: 'lock write audited',
            reason: 'LiveLockDeleted',
            neverRefusedFor: ['LiveLockDeleted'],
            ...jane,
          }),
        ],
        {},
      );
      expect(text).toContain('Stop jane from deleting held locks.');
      expect(text).not.toContain('needs no policy');
    });

    it('still offers a policy if the write was a takeover', async () =>
      expect(await show([byJane, rejection()], { output: 'policies' })).toContain('kind: LockPolicy'));

    it('does not call the reserved lock free', async () =>
      expect((await chaptersOf(rejection(), deletion('03:13:03', jane)))['Held by']).toMatch(
        /Z, jane deleted the lock\.$/,
      ));
  });

  it('gives the reason of a `lockwarden release`, whether it came later or was the write itself', async () => {
    const release = { requester: 'jane', releaseReason: 'it hung' };
    expect(
      (await chaptersOf(rejection(), changeLine('03:13:03', 'a-0', null, release)))['Held by'],
    ).toContain(
      '1m later, at 2026-03-01T03:13:03Z, the lock became free: jane freed it by hand (`it hung`).',
    );
    const change = changeLine('03:12:03', 'a-0', null, { ...release, reviewUid: 'review-03:12:03' });
    const chapters = await chaptersOf(rejection({ msg: 'lock write warned about' }), change);
    expect(chapters['What']).toContain('It was `lockwarden release`, for this reason: `it hung`.');
  });

  it('does not guess what is missing from the logs', async () =>
    expect(await chaptersOf(rejection())).toMatchObject({
      'Held by': '`a-0` held it. 12.9 s to 13 s of its lease of 15 s remained.',
      'How often': 'Once.',
    }));

  it.each(['FromTheFuture', 'constructor', '__proto__'])('accepts the unknown word %s', async (word) => {
    const chapters = await chaptersOf(
      rejection({ reason: word, rule: word, transition: word, evidence: word }),
    );
    expect(chapters['What']).toMatch(/ tried to UPDATE the lock,/);
    expect(chapters['Rule']).toContain(`${word}: not known to this version.`);
    expect(chapters['Next']).toBe('To see what this lock allows:');
  });

  it.each([
    ['$(date)', "'$(date)'"],
    ["a'b", "'a'\\''b'"],
    ['-rf', "'-rf'"],
  ])('quotes %s in the commands that it suggests', async (namespace, quoted) =>
    expect(await show([rejection({ namespace })], {})).toContain(`explain lease/orders -n ${quoted}\n`),
  );

  it.each([
    [{ uid: 'rev' }, 'too short'],
    [{ uid: import.meta.filename, files: [] }, 'show.test.ts` is a file: give a uid before it'],
    [
      { uid: import.meta.filename, files: [], cluster: true, kubeconfig: 'missing' },
      '`missing` does not exist',
    ],
    [{ uid: 'review' }, 'several uids start with `review`'],
    [{ uid: 'abcd' }, 'the logs have no rejection `abcd`'],
    [{ since: '1h' }, 'the logs have no rejection'],
    [{ namespace: 'other' }, 'the logs have no rejection'],
  ])('fails with %o', (options, message) => expect(show(night, options)).rejects.toThrow(message));
});

it('says that the policy for a lease out of bounds relaxes the rule for every writer', async () => {
  const log = [rejection({ reason: 'LeaseDurationOutOfBounds' })];
  expect(await show(log, { output: 'policies' })).toContain('enforcement: Warn');
  const text = await show(log, {});
  expect(text).toContain('no longer enforced for any writer of this lock');
  expect(text).not.toContain('lets this writer pass');
});
