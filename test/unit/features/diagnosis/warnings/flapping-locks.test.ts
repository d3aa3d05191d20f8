import { beforeEach, expect, test } from 'vitest';
import type { EventContent } from '../../../../../src/kube-client/event.ts';
import type { LockRef } from '../../../../../src/core/lock.ts';
import { readLock } from '../../../../../src/core/locks/registry.ts';
import { LockMemories } from '../../../../../src/webhook/judge/lock-memories.ts';
import { FlappingLockReporter } from '../../../../../src/features/diagnosis/warnings/flapping-locks.ts';
import { trackerOf } from '../../../../support/renewals.ts';
import { lease, orders } from '../../../inspect/support/leases.ts';
import { context, nowMs, renewFixture, time } from '../../../webhook/fixture.ts';

beforeEach(renewFixture);

/** Each letter is a write of that holder, and `-` is a release. Returns the Events. */
function watch(
  holders: string,
  gapMs = 20_000,
  locks: readonly LockRef[] = [orders],
): readonly EventContent[] {
  const events: EventContent[] = [];
  const flapping = new FlappingLockReporter({
    ...context,
    events: { record: (event) => events.push(event) },
  });
  const memories = new LockMemories();
  trackerOf(memories, { nowMs }).onChange((change) => flapping.changed(change));
  for (const [index, letter] of holders.split('').entries()) {
    const write = { holder: letter === '-' ? '' : letter, renewedAgoMs: -index * gapMs, version: index + 1 };
    for (const lock of locks)
      memories.stored(lock, readLock('Lease', lease(lock, write)), time.monotonicMs(), true);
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
  ['a mutex', 'a-b-a-b-a-b-', 2_000],
  [
    'the revisions of Istio',
    'ababab',
    2_000,
    [{ ...orders, namespace: 'istio-system', name: 'istio-leader' }],
  ],
  ['a heartbeat', 'ababab', 20_000, [{ ...orders, namespace: 'kube-node-lease' }]],
])('no Event for %s', (_, ...story) => expect(watch(...story)).toEqual([]));

test('a fault that hits every lock gives few Events', () => {
  const locks = Array.from({ length: 100 }, (_, index) => ({ ...orders, name: `lock-${index}` }));
  expect(watch('ababa', 20_000, locks)).toHaveLength(20);
});
