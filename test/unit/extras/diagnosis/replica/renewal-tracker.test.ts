import { expect, test } from 'vitest';
import { monotonicMs } from '../../../../../src/core/time/time.ts';
import { LockMemories } from '../../../../../src/webhook/judge/lock-memories.ts';
import { objectAt } from '../../../../../src/general/json.ts';
import { readLock } from '../../../../../src/core/locks/registry.ts';
import type { TrackedLockChange } from '../../../../../src/extras/diagnosis/replica/tracked-lock.ts';
import { lease, orders, t0, type Written } from '../../../../support/inspect/leases.ts';
import { trackerOf } from '../../../../support/renewals.ts';

/** A lock that was taken at second 0, and renewed every two seconds until second 10. */
class World {
  readonly memories = new LockMemories({ locksMax: 1 });
  readonly heard: TrackedLockChange[] = [];
  readonly tracker = trackerOf(this.memories, { nowMs: () => this.nowMs });
  #second = 0;

  constructor() {
    for (const gap of [0, 2, 2, 2, 2, 2]) this.write(gap);
    this.tracker.onChange((change) => this.heard.push(change));
  }

  get nowMs(): number {
    return t0 + 1_000 * this.#second;
  }

  /** The API server names the next holder, as in a coordinated election. The write leaves the renew time alone. */
  prefer(afterSeconds: number): this {
    const object = lease(orders, { renewedAgoMs: t0 - this.nowMs, version: 1_000 * this.#second + 2 });
    const preferred = { ...object, spec: { ...objectAt(object, 'spec'), preferredHolder: 'b' } };
    this.#second += afterSeconds;
    const state = readLock('Lease', preferred, this.memories.memoryOf(orders).stored?.state);
    this.memories.stored(orders, state, monotonicMs(1_000 * this.#second), 'watch');
    return this;
  }

  write(afterSeconds: number, written: Written = {}, isEvent = true): this {
    this.#second += afterSeconds;
    const atMs = 1_000 * this.#second;
    const object = lease(orders, { renewedAgoMs: -atMs, version: atMs + 1, ...written });
    this.memories.stored(orders, readLock('Lease', object), monotonicMs(atMs), isEvent ? 'watch' : 'list');
    return this;
  }
}

test('nobody hears of a renewal on time, and the entry follows it', () => {
  const world = new World().write(3).write(2);
  expect(world.heard).toEqual([]);
  expect(world.tracker.get(orders)?.term).toMatchObject({
    renewedMs: world.nowMs,
    gapsMs: [2_000, 2_000, 2_000, 2_000, 2_000, 3_000, 2_000],
  });
  expect(world.tracker.contact.servedMs).toBe(world.nowMs);
});

test.each<[string, Parameters<World['write']>, string | undefined]>([
  ['a late renewal', [7], 'paused'],
  ['a renewal after the lease', [20], 'expired'],
  ['a theft', [2, { holder: 'b' }], 'taken'],
  ['a release', [2, { holder: null }], undefined],
  ['a longer lease', [2, { durationS: 30 }], undefined],
  ['a renewal that removes the stamps', [2, { stampedAgoMs: null }], undefined],
  ['a state from a list', [2, {}, false], undefined],
])('the listeners hear of %s', (_, write, ending) =>
  expect(new World().write(...write).heard.map(({ leaderWrite }) => leaderWrite?.loss?.ending)).toEqual([
    ending,
  ]),
);

test('a request to step down is no renewal, and the loss after it names the request', () => {
  const world = new World().prefer(1);
  expect(world.tracker.get(orders)?.latest?.state.reading).toMatchObject({
    record: { preferredHolder: 'b' },
  });
  expect(world.write(15, { holder: 'b' }).heard.map(({ leaderWrite }) => leaderWrite?.loss)).toMatchObject([
    undefined,
    { ending: 'expired', holder: 'a', atMs: t0 + 10_000, wasAskedToLeave: true },
  ]);
});

test.each<[string, (world: World) => World]>([
  ['comes after the holder has stopped', (world) => world.prefer(10).write(6, { holder: 'b' })],
  ['the holder ignores', (world) => world.prefer(1).write(1).write(16, { holder: 'b' })],
  ['follows an ignored one', (world) => world.prefer(1).write(1).prefer(1).write(15, { holder: 'b' })],
])('a request to step down that %s does not explain the loss', (_, play) => {
  const loss = play(new World()).heard.at(-1)?.leaderWrite?.loss;
  expect([loss?.ending, loss?.wasAskedToLeave]).toEqual(['expired', undefined]);
});

test('a holder without a lease duration can steal the lock, but is never silent', () => {
  const world = new World().write(2, { holder: 'b', durationS: null });
  world.write(2, { holder: 'b', durationS: null });
  expect(world.tracker.silent(world.nowMs + 600_000)).toEqual([]);
  const endings = world
    .write(2, { holder: 'c' })
    .heard.flatMap(({ leaderWrite }) => leaderWrite?.loss?.ending ?? []);
  expect(endings).toEqual(['taken']);
});

test('they hear of a renewal on time while the entry has a note', () => {
  const world = new World();
  const tracked = world.tracker.get(orders)!;
  tracked.trouble = { rejections: [], foreignEnd: null, vacancy: null };
  world.write(2);
  tracked.trouble = null;
  expect(world.write(2).heard).toHaveLength(1);
});

test('a lock is silent after a third of its lease', () => {
  const { tracker, nowMs } = new World();
  expect([4_999, 5_000].map((ms) => tracker.silent(nowMs + ms).length)).toEqual([0, 1]);
});

test('a renewal ends a silence, and the next silence is noticed too', () => {
  const world = new World();
  const silentAfter = (ms: number): number => world.tracker.silent(world.nowMs + ms).length;
  expect([5_000, 6_000].map(silentAfter)).toEqual([1, 1]);
  world.write(6);
  expect([0, 4_999, 5_000].map(silentAfter)).toEqual([0, 0, 1]);
  world.write(6);
  expect([0, 1_000].map(silentAfter)).toEqual([0, 0]);
  world.write(2, { durationS: 3 });
  expect([999, 1_000].map(silentAfter)).toEqual([0, 1]);
});

test('a deleted lock leaves nothing behind once its memory is swept', () => {
  const world = new World();
  const { tracker, memories } = world;
  world.write(2).memories.deleted(orders, null, monotonicMs(13_000));
  expect(tracker.get(orders)?.term).toBeNull();
  memories.listed('Lease');
  memories.sweep(monotonicMs(100_000));
  expect([...tracker.all()]).toEqual([]);
});

test('a lock that is evicted is no longer tracked, and the listeners hear of it', () => {
  const world = new World();
  world.write(2);
  const other = { ...orders, name: 'other' };
  world.memories.stored(
    other,
    readLock('Lease', lease(other, { holder: null })),
    monotonicMs(13_000),
    'watch',
  );
  expect(world.tracker.get(orders)).toBeUndefined();
  expect(world.heard.at(-1)).toMatchObject({ lock: orders, after: null });
});

test('the term in a lock that a stranger has deleted is kept until its lease is over', () => {
  const { tracker, memories, nowMs } = new World();
  const foreignEnd = { by: 'deleter', user: 'jane', atMs: nowMs, version: 10_001 } as const;
  tracker.get(orders)!.trouble = { rejections: [], foreignEnd, vacancy: null };
  memories.deleted(orders, null, monotonicMs(11_000));
  const kept = [15_000, 15_001].map((ms) => [
    tracker.silent(nowMs + ms),
    tracker.get(orders)?.term?.record?.holder,
  ]);
  expect(kept).toEqual([
    [[], 'a'],
    [[], undefined],
  ]);
});
