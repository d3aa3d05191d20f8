import { describe, expect, it } from 'vitest';
import { stepOutcomeOf } from '../../../src/commands/test/outcome.ts';
import { decide } from '../../../src/core/decide.ts';
import type { KnownHolderPods } from '../../../src/core/facts.ts';
import type { LockState, LockWrite } from '../../../src/core/lock.ts';
import { builtInDefaults, type Settings } from '../../../src/core/settings.ts';
import { answerOf } from '../../../src/webhook/judge/handler.ts';
import { suspendedSettings } from '../../../src/webhook/judge/suspension.ts';
import {
  facts,
  holderPod,
  observedFor,
  pod,
  record,
  remove,
  stored,
  t0,
  update,
  user,
  wholeSecond,
  type RecordOptions,
} from '../../support/locks.ts';

type Known = Partial<KnownHolderPods>;

const uuid = '0d9a1c1e-7f5a-4a51-9d0e-2f3a4b5c6d7e';
const running: Known = { holderPod, holderProcess: 'running' };
const deletePod = 'for a new leader: kubectl delete pod a -n team';
const reserved =
  'lease/team/election: lockwarden reserves this deleted lock for at most 14 s, because its holder may still run';
const waitOrForce =
  "wait until the lease expires, or once the holder's node is off: lockwarden release lease/election -n team --holder a --force --reason TEXT";
const election = (holder = 'a'): LockState => ({
  ...stored(record({ holder, acquired: t0 - 9_000 }), t0, 'app'),
  createdAt: wholeSecond(t0 - 9_000),
});

function edit(next: RecordOptions, before = election(), manager = 'kubectl-patch'): LockWrite {
  return { ...update(before, stored(record(next), t0 + 1_000, manager, before), user()), manager };
}

function decided(write: LockWrite, holderPods = running, settings: Partial<Settings> = {}) {
  return decide(write, facts({ observation: observedFor(1_000), holderPods }), {
    ...builtInDefaults,
    ...settings,
  });
}

const messageOf = (...given: Parameters<typeof decided>) => decided(...given).violations[0]?.message;

describe('a person who tries to unseat a leader', () => {
  it.each<[string, LockWrite]>([
    ['U15', edit({ holder: 'nobody' })],
    ['U15', edit({ holder: 'nobody' }, election(), 'Mozilla')],
    ['U11', edit({ holder: null })],
    ['U6', edit({ durationS: 1 })],
    ['U7', edit({ durationS: null })],
    ['U16', { ...edit({}), after: { ...election(), reading: { kind: 'none' } } }],
    ['D4', remove(election(), user())],
  ])('is told first to delete its pod, however long the names are: %s', (clause, write) => {
    for (const name of ['app', 'x'.repeat(200)]) {
      const message = messageOf({ ...write, lock: { ...write.lock, name } }, running, { deletion: 'Deny' });
      expect(message?.split('lockwarden release')[0]).toContain(deletePod);
      expect(message).toContain(`[lockwarden ${clause} `);
      expect(message).not.toContain(`${name}: held by`);
    }
  });

  it.each<[string, string, Known]>([
    ['no pod was seen', 'a', {}],
    ['the pod has appointed another', 'db-1', running],
    ['the pod has appointed a process on another host', `db-1_${uuid}`, running],
    ['another pod renews', uuid, { holderPod, holderProcess: 'outlived' }],
  ])('is told no pod’s name if %s', (_, holder, known) => {
    expect(messageOf(edit({ holder: 'nobody' }, election(holder)), known)).toContain(
      'for a new leader, stop its process; [',
    );
  });

  it('hears how long to wait once the pod is deleted, however long the names are', () => {
    for (const write of [edit({ holder: 'nobody' }), edit({ holder: null }), remove(election(), user())]) {
      const named = { ...write, lock: { ...write.lock, name: 'x'.repeat(200) } };
      const message = messageOf(named, { holderPod, holderProcess: 'abandoned' }, { deletion: 'Deny' });
      expect(message).toContain('expires in at most 14 s; wait until the lease expires');
    }
  });

  it('is told to wait only if nobody renews the lock', () => {
    const patched = (held: RecordOptions) => messageOf(edit({ holder: 'b' }, stored(record(held), t0)), {});
    expect(patched({})).toMatch(/expires in at most 14 s; \[/);
    expect(patched({ acquired: t0 - 9_000, transitions: null })).toContain('stop its process');
  });

  it('is sent to `release` if the lock is no election', () => {
    for (const holder of ['alex', uuid]) {
      const message = messageOf(edit({ holder, durationS: null }, stored(record({ holder }), t0, 'script')));
      expect(message).toContain('lockwarden release');
      expect(message).not.toContain('pod');
    }
  });
});

it('does not tell a candidate that comes early to delete the leader', () => {
  const early = edit({ holder: 'b', renewed: t0 + 1_000 }, election(), 'app');
  for (const requester of [user(), pod('b')])
    expect(messageOf({ ...early, requester })).toMatch(/expires in at most 14 s; \[lockwarden U15/);
});

describe('the deletion of a live lock', () => {
  const deletion = remove(election(), user());
  const exempting = (usernames: string[], groups: string[] = []) => ({ exempt: { usernames, groups } });

  it('warns a stranger, and stays audited, also for a policy test', () => {
    const decision = decided(deletion);
    const { warnings = [] } = answerOf('uid', decision).response;
    expect(warnings).toEqual([`${reserved}; ${deletePod}; then ${waitOrForce}`]);
    expect(decision.violations).toMatchObject([{ reason: 'LiveLockDeleted', enforcement: 'Audit' }]);
    expect(stepOutcomeOf({ status: 200, warnings, audited: ['LiveLockDeleted'] }).kind).toBe('audit');
    expect(stepOutcomeOf({ status: 200, warnings }).kind).toBe('allow');
  });

  it('does not advise deleting a pod that was deleted by force', () =>
    expect(decided(deletion, { holderPod, holderProcess: 'abandoned' }).notice).toBe(
      `${reserved}; ${waitOrForce}`,
    ));

  it('is rejected with a reason in words under `deletion: Deny`, however long the names are', () => {
    const named = { ...deletion, lock: { ...deletion.lock, name: 'x'.repeat(200) } };
    expect(messageOf(named, running, { deletion: 'Deny' })).toContain(
      'the policy lets only its holder delete a live lock',
    );
  });

  it.each<[string, ...Parameters<typeof decided>]>([
    ['by the holder', remove(election(), pod('a'))],
    ['by the garbage collector', remove(election(), user('system:kube-controller-manager'))],
    ['by somebody who may be the holder', deletion, {}],
    ['in a dry run', { ...deletion, dryRun: true }],
    ['after the holder’s end', deletion, { holderPod, holderProcess: 'ended' }],
    ['by an exempt user', deletion, running, exempting(['jane'])],
    ['with an exempt candidate', deletion, running, exempting(['system:serviceaccount:team:app'])],
    ['with exempt candidates', deletion, running, exempting([], ['system:serviceaccounts:team'])],
    ['while nothing is rejected', deletion, running, suspendedSettings(builtInDefaults)],
    ['that is rejected', deletion, running, { deletion: 'Deny' }],
  ])('promises no reservation: %s', (_, ...given) => expect(decided(...given).notice).toBeUndefined());
});

describe('a long lease under a pod’s name', () => {
  function answersTo(held: RecordOptions): readonly (string | undefined)[] {
    const before = stored(record(held), t0, 'job');
    const edits = ['b', null].map((holder) => messageOf(edit({ ...held, holder }, before)));
    return [...edits, decided(remove(before, user())).notice];
  }

  it.each<RecordOptions>([
    { durationS: 600, transitions: null },
    { durationS: 600, acquired: null },
    { durationS: 60, acquired: t0 - 3 },
  ])('may be a task’s mutex, so no answer advises deleting the pod: %j', (held) => {
    for (const answer of answersTo(held)) expect(answer).not.toMatch(/delete (its )?pod|stop its/);
  });

  it('is a leader’s once it has been renewed', () => {
    for (const answer of answersTo({ durationS: 600, acquired: t0 - 9_000 }))
      expect(answer).toContain(deletePod);
  });
});
