/** A fixed set of seeds. `npm run simulate` tries more. */
import { expect, test } from 'vitest';
import { floors } from './invariants.ts';
import { describeFailure, fixedSeeds, randomFaults, simulate } from './run.ts';

const totals = new Map<string, number>();

test.for(fixedSeeds)('seed %i keeps all invariants', { timeout: 180_000 }, async (seed) => {
  const result = await simulate(seed, randomFaults);
  for (const [what, count] of result.counts) totals.set(what, (totals.get(what) ?? 0) + count);
  expect(result.violation, describeFailure(result)).toBeNull();
});

test('these seeds give each invariant enough to check', () => {
  const seldom = Object.entries(floors)
    .map(([invariant, floor]) => ({ invariant, floor, count: totals.get(`checked: ${invariant}`) ?? 0 }))
    .filter(({ floor, count }) => count < floor);
  expect(seldom).toEqual([]);
});

test('a seed gives the same run each time', { timeout: 180_000 }, async () => {
  const run = () =>
    simulate(9, (cluster) => Promise.race([randomFaults(cluster), cluster.scheduler.wait(100_000)]));
  const [first, second] = [await run(), await run()];
  expect(second).toEqual(first);
  expect(first.requests).toBeGreaterThan(500);
});
