import { beforeEach, expect, test } from 'vitest';
import type { EventContent } from '../../../../../../src/kube-client/event.ts';
import type { LockRef } from '../../../../../../src/core/lock.ts';
import { readLock } from '../../../../../../src/core/locks/registry.ts';
import { LockMemories } from '../../../../../../src/webhook/judge/lock-memories.ts';
import { FlappingLockReporter } from '../../../../../../src/extras/diagnosis/replica/warnings/flapping-locks.ts';
import { trackerOf } from '../../../../../support/renewals.ts';
import { lease, orders } from '../../../../../support/inspect/leases.ts';
import { context, metric, nowMs, renewFixture, time } from '../../../../webhook/fixture.ts';

beforeEach(renewFixture);

const gauge = () => metric('flapping_locks{kind="Lease"}');

/** Each letter is a write of that holder, and `-` is a release. Returns the Events. */
function watch(
  holders: string,
  gapMs = 20_000,
  locks: readonly LockRef[] = [orders],
  /** When the pod of each holder is found to have been replaced. */
  replaced: 'never' | 'before the takeover' | 'after the takeover' = 'never',
): readonly EventContent[] {
  const events: EventContent[] = [];
  // Each call is another replica.
  context.metrics.registry.removeSingleMetric('lockwarden_flapping_locks');
  const flapping = new FlappingLockReporter({
    ...context,
    events: { record: (event) => events.push(event) },
  });
  const memories = new LockMemories();
  trackerOf(memories, { nowMs }).onChange((change) => {
    const renewedMs = change.leaderWrite?.loss?.atMs ?? 0;
    if (replaced === 'before the takeover') flapping.endedInOrder(change.lock, renewedMs);
    flapping.changed(change);
    if (replaced === 'after the takeover') flapping.endedInOrder(change.lock, renewedMs);
  });
  for (const [index, letter] of holders.split('').entries()) {
    const write = { holder: letter === '-' ? '' : letter, renewedAgoMs: -index * gapMs, version: index + 1 };
    for (const lock of locks)
      memories.stored(lock, readLock('Lease', lease(lock, write)), time.monotonicMs(), 'watch');
    time.advance(gapMs);
  }
  return events;
}

test.each([
  ['expire', 20_000],
  ['are cut short', 2_000],
])('four terms that %s give one Event, with the same name on all replicas', (_, gapMs) => {
  const events = watch('ababab', gapMs);
  expect(events).toMatchObject([
    { reason: 'LockFlapping', regarding: { name: 'orders', uid: 'uid-orders' } },
  ]);
  expect(watch('ababa', gapMs)).toEqual(events);
});

test('a lock that goes on flapping gets an Event every five minutes', () => {
  const ids = watch('ab'.repeat(15), 30_000).map(({ id }) => id);
  expect([ids.length, new Set(ids).size]).toEqual([3, 3]);
});

test.each<[string, ...Parameters<typeof watch>]>([
  ['three changes', 'abab'],
  ['slow changes', 'abababab', 210_000],
  ['a holder that comes back after its lease', 'aaaaaa'],
  ['pods that are replaced', 'abcdefg', 20_000, [orders], 'after the takeover'],
  ['pods that are replaced slowly', 'abcdefg', 20_000, [orders], 'before the takeover'],
  ['a mutex', 'a-b-a-b-a-b-', 2_000],
  [
    'the revisions of Istio',
    'ababab',
    2_000,
    [{ ...orders, namespace: 'istio-system', name: 'istio-leader' }],
  ],
  ['a heartbeat', 'ababab', 20_000, [{ ...orders, namespace: 'kube-node-lease' }]],
])('neither an Event nor the gauge reports %s', async (_, ...story) => {
  expect([watch(...story), await gauge()]).toEqual([[], 0]);
});

test('the gauge counts the locks that get an Event, for ten minutes', async () => {
  expect([watch('ababa').length, await gauge()]).toEqual([1, 1]);
  time.advance(600_000);
  expect(await gauge()).toBe(0);
});

test('a fault that hits every lock gives few Events', () => {
  const locks = Array.from({ length: 100 }, (_, index) => ({ ...orders, name: `lock-${index}` }));
  expect(watch('ababa', 20_000, locks)).toHaveLength(20);
});
