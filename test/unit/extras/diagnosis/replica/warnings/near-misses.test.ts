import { beforeEach, expect, test } from 'vitest';
import type { EventContent } from '../../../../../../src/kube-client/event.ts';
import { LockMemories } from '../../../../../../src/webhook/judge/lock-memories.ts';
import { readLock } from '../../../../../../src/core/locks/registry.ts';
import { NearMissReporter } from '../../../../../../src/extras/diagnosis/replica/warnings/near-misses.ts';
import { lease, orders } from '../../../../../support/inspect/leases.ts';
import { context, metric, time, renewFixture } from '../../../../webhook/fixture.ts';
import { trackerOf } from '../../../../../support/renewals.ts';

beforeEach(renewFixture);

/** Each number is a gap in seconds before a renewal. `listed` and `taken` come after ten seconds. Returns the Events. */
function watch(steps: readonly (number | 'listed' | 'taken')[], names = ['orders']): readonly EventContent[] {
  const events: EventContent[] = [];
  // Each call is another replica.
  context.metrics.registry.removeSingleMetric('lockwarden_near_misses_total');
  const nearMisses = new NearMissReporter({
    ...context,
    events: { record: (event) => events.push(event) },
  });
  const memories = new LockMemories();
  trackerOf(memories, {}).onChange((change) => nearMisses.changed(change));
  let atMs = 137;
  let holder = 'a';
  for (const [index, step] of [0, ...steps].entries()) {
    atMs += 1_000 * (typeof step === 'number' ? step : 10);
    if (step === 'taken') holder = 'b';
    for (const lock of names.map((name) => ({ ...orders, name }))) {
      const state = readLock('Lease', lease(lock, { holder, renewedAgoMs: -atMs, version: index + 1 }));
      memories.stored(lock, state, time.monotonicMs(), step !== 'listed' ? 'watch' : 'list');
    }
  }
  return events;
}

const count = () => metric('near_misses_total{kind="Lease"}');

test('a near miss is counted, and all replicas give its Event the same name', async () => {
  const events = watch([2, 10, 2, 2, 2, 2]);
  expect(await count()).toBe(1);
  expect(events).toMatchObject([
    { reason: 'LockNearlyLost', regarding: { name: 'orders', uid: 'uid-orders' } },
  ]);
  expect(events[0]?.note).toContain('did not renew for 10 s of its lease of 15 s');
  expect(watch([2, 10, 2, 2, 2])).toEqual(events);
});

test.each<[string, Parameters<typeof watch>[0]]>([
  ['a shorter gap', [2, 7, 2, 2, 2]],
  ['a lease that expired', [2, 16, 2, 2, 2]],
  ['a holder that always renews late, with an extra write', [10, 10, 5, 5, 10, 10]],
  ['renewals that a new list has skipped', [2, 'listed', 2, 2, 2]],
  ['a holder that lost the lock afterwards', [2, 10, 'taken', 2, 2, 2]],
])('%s is no near miss', async (_, steps) => {
  expect(watch(steps)).toEqual([]);
  expect(await count()).toBe(0);
});

test('a pause that hits every lock is counted in full, but gives few Events', async () => {
  const names = Array.from({ length: 100 }, (_, index) => `lock-${index}`);
  expect(watch([2, 10, 2, 2, 2], names)).toHaveLength(20);
  expect(await count()).toBe(100);
});

test.each([14.5, 15, 15.05])('a lease of 15 s that is renewed every %d s gets an Event', async (gap) => {
  expect(watch([gap, gap, gap, gap])).toMatchObject([
    { reason: 'LockNearlyLost', annotations: { 'lockwarden.dev/slow-renewals': 'true' } },
  ]);
  expect(await count()).toBe(0);
});

test('that Event is repeated every half hour', () =>
  expect(watch(Array.from({ length: 250 }, () => 15))).toHaveLength(3));
