import { beforeEach, expect, test } from 'vitest';
import type { EventContent } from '../../../../../../src/kube-client/event.ts';
import type { Decision } from '../../../../../../src/core/decision.ts';
import type { LockRef } from '../../../../../../src/core/lock.ts';
import { readLock } from '../../../../../../src/core/locks/registry.ts';
import type { ReplicaDependencies } from '../../../../../../src/webhook/replica/context.ts';
import { SharedIdentityReporter } from '../../../../../../src/extras/diagnosis/replica/warnings/shared-identities.ts';
import { trackerOf } from '../../../../../support/renewals.ts';
import { lease, orders, type Written } from '../../../../../support/inspect/leases.ts';
import { configure, logger, metric, time, renewFixture } from '../../../../webhook/fixture.ts';

beforeEach(renewFixture);

class Replica {
  readonly events: EventContent[] = [];
  readonly #context: ReplicaDependencies = configure({});
  readonly #sharing = new SharedIdentityReporter({
    ...this.#context,
    events: { record: (event) => this.events.push(event) },
  });
  readonly #locks: readonly LockRef[];
  #atMs = 137;
  written: Written = {};

  constructor(locks = [orders]) {
    this.#locks = locks;
    trackerOf(this.#context.memories, {}).onWrite((...write) => this.#sharing.stored(...write));
    this.renew(0);
  }

  /** Stores a renewal of each lock. With `pod`, this replica checks it first, and stores it unless it is rejected. */
  renew(gapMs: number, pod?: string, outcome: Decision['outcome'] = 'Allow', dryRun = false): void {
    const { memories } = this.#context;
    time.advance(gapMs);
    this.#atMs += gapMs;
    for (const lock of this.#locks) {
      const written = { renewedAgoMs: -this.#atMs, acquiredAgoMs: 0, version: this.#atMs, ...this.written };
      const after = readLock('Lease', lease(lock, written));
      if (pod !== undefined) {
        const before = memories.memoryOf(lock).stored?.state ?? null;
        const requester = {
          username: 'system:serviceaccount:team:app',
          groups: [],
          pod: { name: pod, uid: pod },
        };
        const write = { operation: 'UPDATE', lock, before, after, requester, dryRun } as const;
        this.#sharing.decided(write, { outcome } as Decision);
      }
      if (outcome !== 'Deny' && !dryRun) memories.stored(lock, after, time.monotonicMs(), 'watch');
    }
  }

  /** The lock is deleted, and created again under the same identity. */
  recreate(): void {
    this.#context.memories.deleted(orders, null, time.monotonicMs());
    this.renew(100);
  }

  twins(periods: number): this {
    for (let period = 0; period < periods; period += 1) for (const gapMs of [601, 1_402]) this.renew(gapMs);
    return this;
  }
}

const count = () => metric('shared_identity_locks');
const logged = () => logger.fields.filter((_, index) => logger.lines[index] === 'warn shared identity');

test('a shared identity gets one log line and one Event, which is repeated while it lasts', async () => {
  const { events } = new Replica().twins(20);
  expect(await count()).toBe(1);
  expect(logged()).toMatchObject([{ lock: 'lease/team/orders', isProven: false }]);
  expect(events.length).toBeGreaterThan(20);
  expect([...new Set(events)]).toMatchObject([
    { reason: 'SharedIdentity', type: 'Warning', regarding: { name: 'orders', uid: 'uid-orders' } },
  ]);
  expect(events[0]?.note).toMatch(
    /^2 processes seem to renew .*its own identity.*`lockwarden locks -n team`/,
  );
});

test('replicas that have seen different renewals name the same Event', () => {
  const first = new Replica();
  const second = new Replica();
  second.renew(777);
  expect(first.twins(10).events[0]?.id).toHaveLength(16);
  expect(second.twins(10).events[0]?.id).toBe(first.events[0]?.id);
});

test('the tokens of pods turn the suspicion into a proof', () => {
  const replica = new Replica().twins(10);
  for (const pod of ['a', 'b', 'a']) replica.renew(1_001, pod);
  expect(logged()).toMatchObject([{ isProven: false }, { isProven: true }]);
  expect(replica.events.at(-1)?.note).toContain(
    'the pods a and b take turns in renewing it as `a`, so both lead',
  );
  expect(replica.events.at(-1)?.id).not.toBe(replica.events[0]?.id);
});

test.each<[string, string, number, (turn: number) => Written]>([
  ['follow each other', 'aabbc', 2_000, () => ({})],
  ['come back after their lease', 'abbba', 5_000, () => ({})],
  ['share a heartbeat', 'ababa', 1_000, () => ({ transitions: null })],
  ['count a transition for each turn', 'aabbaabb', 1_000, (turn) => ({ transitions: turn >> 1 })],
  ['only edit the lock', 'ababa', 1_000, () => ({ renewedAgoMs: 0 })],
])('the tokens prove nothing about pods that %s', (_, pods, gapMs, writtenIn) => {
  const replica = new Replica();
  for (const [turn, pod] of pods.split('').entries()) {
    replica.written = writtenIn(turn);
    replica.renew(gapMs, pod);
  }
  expect(replica.events).toEqual([]);
});

test('the tokens prove nothing about pods that pass the lock on by deleting it', () => {
  const replica = new Replica();
  for (const pod of ['a', 'b', 'a', 'b']) {
    replica.renew(1_000, pod);
    replica.recreate();
  }
  expect(replica.events).toEqual([]);
});

test('the tokens prove that three pods take turns, if this replica checks only some of their renewals', () => {
  const replica = new Replica();
  for (const pod of ['a', undefined, 'c', undefined, 'b', undefined, 'a']) replica.renew(1_000, pod);
  expect(logged()).toMatchObject([{ isProven: true }]);
});

test.each([
  ['is rejected', 'Deny', false],
  ['only makes dry runs', 'Allow', true],
] as const)('the alarm ends while the second pod %s', async (_, outcome, dryRun) => {
  const replica = new Replica().twins(10);
  expect(await count()).toBe(1);
  for (let period = 0; period < 32; period += 1) {
    replica.renew(601, 'b', outcome, dryRun);
    replica.renew(1_402, 'a');
  }
  expect(await count()).toBe(0);
  expect(logged()).toHaveLength(1);
});

test('the alarm ends if nobody renews any more', async () => {
  new Replica().twins(10);
  time.advance(60_000);
  expect(await count()).toBe(0);
});

test('the Lease of a node is no election', () =>
  expect(new Replica([{ ...orders, namespace: 'kube-node-lease' }]).twins(20).events).toEqual([]));

test('at most 100 locks are reported', async () => {
  new Replica(Array.from({ length: 120 }, (_, index) => ({ ...orders, name: `lock-${index}` }))).twins(9);
  expect(await count()).toBe(100);
  expect(logged()).toHaveLength(100);
});
