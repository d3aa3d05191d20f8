/** Writes that end the lease of a holder whom no token names. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { decide } from '../../../../src/core/decide.ts';
import type { KnownHolderPods } from '../../../../src/core/facts.ts';
import { garbageCollectorUser } from '../../../../src/core/holder/identity.ts';
import { holderEvidence, relationToHolder } from '../../../../src/core/holder/relation.ts';
import type { LockWrite, Requester } from '../../../../src/core/lock.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';
import {
  at,
  facts,
  pod,
  record,
  remove,
  stored,
  t0,
  update,
  user,
  wholeSecond,
  type RecordOptions,
} from '../../../support/locks.ts';
import { World } from '../../../support/world.ts';

const identity = 'orders-7d4b9c8f6d-x2k9p_0f3b1c9e-5a77-4a0e-9b6a-0d1f2e3c4b5a';
const seen = { namespace: 'team', name: 'orders-7d4b9c8f6d-x2k9p', uid: 'leader' };
const found = { holderPod: { ...seen, isFound: true }, holderProcess: 'running' } as const;
const onNode = { held: { holder: 'node-1' }, known: { holderPod: seen } };
const shorter = { durationS: 1 };

/** By default, kubectl empties the lock of a process without a pod. */
interface Case {
  readonly held?: RecordOptions;
  readonly renewedBy?: string;
  readonly createdAt?: number;
  readonly change?: RecordOptions | 'delete';
  readonly by?: Requester;
  readonly manager?: string;
  readonly known?: Partial<KnownHolderPods>;
}

function writeOf({
  held,
  change = { holder: null },
  by = user(),
  manager = 'kubectl-patch',
  ...rest
}: Case): LockWrite {
  const fields = { holder: identity, acquired: t0 - 60_000, ...held };
  const createdAt = wholeSecond(rest.createdAt ?? t0 - 60_000);
  const before = { ...stored(record(fields), t0, rest.renewedBy ?? 'program'), createdAt };
  if (change === 'delete') return remove(before, by);
  return update(before, stored(record({ ...fields, ...change }), t0 + 1_000, manager, before), by);
}

function relationIn(given: Case, write = writeOf(given)) {
  const { holderPods } = facts({ holderPods: given.known ?? {} });
  return relationToHolder(given.held?.holder ?? identity, write, holderPods);
}

describe('a running election', () => {
  it.each<[string, Case]>([
    ['empties it', {}],
    ['empties it, whatever the identity', { held: { holder: '1' } }],
    ['empties a lease of 180 s', { held: { durationS: 180 } }],
    ['empties a coordinated one', { held: { acquired: null } }],
    ['empties it after its first renewal', { held: { acquired: t0 - 1_000 } }],
    ['shortens it', { change: shorter }],
    ['deletes it', { change: 'delete' }],
    ['deletes it from a pod', { change: 'delete', by: pod('cleaner') }],
    ['deletes that of an old leader', { change: 'delete', held: { holder: seen.name }, known: found }],
    ['empties that of a node', onNode],
    ['deletes that of a node', { ...onNode, change: 'delete' }],
  ])('is not held by another program that %s', (_, given) =>
    expect(relationIn(given)).toEqual({ relation: 'foreign', evidence: 'another program' }),
  );

  it.each<[string, Case]>([
    ['its own program', { manager: 'program' }],
    ['a renamed program that renews for less', { change: { ...shorter, renewed: t0 + 1_000 } }],
    ['a tool that unlocks a mutex', { held: { holder: 'run-1' }, change: 'delete' }],
    ['an operator that acts for a node', { ...onNode, by: pod('operator') }],
    ['a pod on the holder’s host', { by: { ...pod('x'), pod: { name: 'x', uid: 'x', node: seen.name } } }],
    ['the API server that coordinates it', { held: { acquired: null }, by: user('system:apiserver') }],
    ['the garbage collector', { change: 'delete', by: user(garbageCollectorUser) }],
    ['anybody, once its pod has ended', { known: { ...found, holderProcess: 'ended' } }],
  ])('may be ended by %s', (_, given) => expect(relationIn(given).relation).toBe('unknown'));

  it.each<[string, Case]>([
    ['a longer lease', { held: { durationS: 181 } }],
    ['a heartbeat', { held: { transitions: null } }],
    ['a lock that was never renewed', { held: { acquired: t0 } }],
    ['a lock whose client read its clock twice', { held: { acquired: t0 - 2 } }],
    ['a restored lock', { createdAt: t0 }],
    ['the lock of a script', { renewedBy: 'kubectl-replace' }],
  ])('is not %s', (_, given) => expect(relationIn(given).relation).toBe('unknown'));
});

it.each<Case>([{}, { held: { durationS: 600 }, known: found }])(
  'a removal of the holder leaves no stamp, and is judged by the manager in the request: %j',
  (given) => {
    const { before, after, ...rest } = writeOf(given);
    const write = { ...rest, before, after: before && after && { ...after, stamps: before.stamps } };
    expect(relationIn(given, { ...write, manager: 'kubectl-patch' }).relation).toBe('foreign');
    expect(relationIn(given, { ...write, manager: 'program' }).relation).toBe('unknown');
    expect(relationIn(given, write).relation).toBe('unknown');
  },
);

describe.each([t0 - 3_600_000, t0 + 1_000])(
  'kubectl gains nothing by writing the renew time %d',
  (renewed) => {
    const manager = 'kubectl-patch';

    it('together with a shorter lease', () =>
      expect(relationIn({}, { ...writeOf({ change: { ...shorter, renewed } }), manager }).relation).toBe(
        'foreign',
      ));

    it('before it empties or deletes the lock', () => {
      const edited = writeOf({ change: { renewed } }).after!;
      const release = (by: string) => ({
        ...update(edited, stored(record({ holder: null }), t0 + 2_000, by, edited), user()),
        manager: by,
      });
      expect(relationIn({}, release(manager)).relation).toBe('foreign');
      expect(relationIn({}, remove(edited, user())).relation).toBe('foreign');
      expect(relationIn({}, release('program')).relation).toBe('unknown');
    });
  },
);

describe('the rejection says what was wrong, and what ends the wait', () => {
  it.each<Case>([{}, { change: shorter }, onNode, { known: { ...found, holderProcess: 'abandoned' } }])(
    'of a release: %j',
    (given) => {
      const known = facts({ serverNow: at(t0 + 1_000), holderPods: given.known ?? {} });
      for (const name of ['election', 'a-long-name-of-an-election.operators.example.com']) {
        const write = writeOf(given);
        const { outcome, violations } = decide(
          { ...write, lock: { ...write.lock, name } },
          known,
          builtInDefaults,
        );
        expect(outcome).toBe('Deny');
        expect(violations[0]?.message).toContain('only the program that renews it may end its lease');
        expect(violations[0]?.message).toMatch(
          new RegExp(`release lease/${name} -n team --holder \\S+ --force`),
        );
      }
    },
  );

  it('of a successor after a deletion, for one lease', async () => {
    const world = new World();
    await world.write(user(), { holder: identity });
    world.advance(2_000);
    await world.write(user(), { holder: identity, acquired: t0 });
    await world.delete(user());
    const { decision } = await world.write(user(), { holder: 'next' });
    expect(decision.violations[0]?.message).toMatch(/was deleted by `jane` while held.*waiting is right/);
    world.advance(15_000);
    expect((await world.write(user(), { holder: 'next' })).allowed).toBe(true);
  });
});

it('the manual lists the evidence in its order', () => {
  const page = readFileSync('docs/reference/rules.md', 'utf8');
  const rows = page.matchAll(/^\| ([a-z ]+) \|[^|]+\| (yes|no) \|$/gm);
  expect([...rows].map(([, name, answer]) => [name, answer === 'yes'])).toEqual(
    holderEvidence.map(({ name, isHolder }) => [name, isHolder]),
  );
});

const sibling = { by: pod('orders-7d4b9c8f6d-b4n7q'), manager: 'program' };
const unread = { holderPod: seen, holderProcess: 'unknown', isUnread: true } as const;
const bareUuid = { holder: identity.slice(-36) };

it.each<[string, string, Case]>([
  ['another replica, before the holder’s pod is known', 'foreign', sibling],
  ['another replica that frees a lock of ten minutes', 'unknown', { ...sibling, held: { durationS: 600 } }],
  ['a pod of another workload', 'unknown', { ...sibling, by: pod('billing-7d4b9c8f6d-b4n7q') }],
  ['another replica, during a slow read', 'foreign', { ...sibling, known: unread }],
  [
    'a pod that may share the UUID of a mutex, during a slow read',
    'unknown',
    { ...sibling, known: unread, held: { ...bareUuid, durationS: 600 } },
  ],
  [
    'a pod against the UUID of an election, during a slow read',
    'foreign',
    { ...sibling, known: unread, held: bareUuid },
  ],
  ['kubectl against a UUID, during a slow read', 'foreign', { known: unread, held: bareUuid }],
])('with missing evidence, %s is %s', (_, relation, given) =>
  expect(relationIn(given).relation).toBe(relation),
);
