import { beforeEach, expect, test } from 'vitest';
import type { LockKind } from '../../../../../../src/core/lock.ts';
import { LockStatistics } from '../../../../../../src/extras/diagnosis/replica/warnings/lock-statistics.ts';
import { LockMemories } from '../../../../../../src/webhook/judge/lock-memories.ts';
import { lock, record, stored } from '../../../../../support/locks.ts';
import { context, metric, nowMs, time, renewFixture } from '../../../../webhook/fixture.ts';

beforeEach(renewFixture);

let memories: LockMemories;

beforeEach(() => {
  const statistics = new LockStatistics(context);
  memories = new LockMemories({ locksMax: 5 });
  memories.onShown((...change) => {
    statistics.record(...change);
    statistics.measureLag(...change);
  });
});

/** Each letter is a watch event with that holder. `-` releases the lock, and `x` deletes it. */
function watch(name: string, holders: string, kind: LockKind = 'Lease'): void {
  const ref = { ...lock, kind, name };
  for (const holder of holders) {
    const state = stored(record({ holder: holder === '-' ? null : holder }), nowMs(), holder);
    if (holder === 'x') memories.deleted(ref, null, time.monotonicMs());
    else memories.stored(ref, state, time.monotonicMs(), 'watch');
  }
}

const gauges = (kind: LockKind = 'Lease'): Promise<unknown[]> =>
  Promise.all(['held_locks', 'lock_holders'].map((name) => metric(`${name}{kind="${kind}"}`)));

test.each([
  ['a a b -', [3, 2]],
  ['a- bx c', [1, 1]],
  // The first lock is evicted.
  ['b a a a a a', [5, 1]],
  ['aba-b', [1, 1]],
  ['a aba-bxa', [2, 1]],
  ['a-a-a-a-a-a-', [0, 0]],
])('the locks %j count as held and holders: %j', async (locks, expected) => {
  watch('other', 'a', 'ConfigMap');
  expect(await gauges('ConfigMap')).toEqual([1, 1]);
  locks.split(' ').forEach((holders, index) => watch(`${index}`, holders));
  expect(await gauges()).toEqual(expected);
  expect(await gauges('Endpoints')).toEqual([0, 0]);
});

test('the lag is measured for watch events only, and only if the server time is known', async () => {
  const late = stored(record({ holder: 'a' }), nowMs() - 10_000, 'a');
  memories.stored({ ...lock, name: 'listed' }, late, time.monotonicMs(), 'list');
  memories.stored(lock, late, time.monotonicMs(), 'watch');
  watch('in-time', 'a');
  context.memories.serverTimeAt = () => null;
  watch('undated', 'a');
  expect(await metric('watch_lag_seconds_count{kind="Lease"}')).toBe(2);
  expect(await metric('watch_lag_seconds_sum{kind="Lease"}')).toBe(9);
});
