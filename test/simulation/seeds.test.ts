/** A fixed set of seeds. `npm run simulate` tries more. */
import { expect, test } from 'vitest';
import { inject } from './faults.ts';
import { floors } from './invariants.ts';
import { describeFailure, fixedSeeds, randomFaults, simulate } from './run.ts';
import { play } from './scenario.ts';
import { steal } from './thief.ts';
import { slowTiming } from './workload.ts';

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

test('a script supplies the case that the seeds seldom have: a theft that no replica has judged', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const node = cluster.nodes[1]!;
      const workload = await scenario.addWorkload({ timing: slowTiming });
      await scenario.wait(50_000);
      inject(cluster, 'one API server cannot reach the webhook', 60_000, { node });
      await workload.ledgerOf('Lease').nextRenewal();
      await steal(cluster, workload, 'releases it for the holder', workload.spec.dialect, { node });
      await scenario.wait(31_000);
      expect(
        cluster.trace.counts.get('checked: a theft that no replica has judged is reported'),
      ).toBeGreaterThan(0);
    },
    { replicas: 2, nodes: 2 },
  ));

test('a seed gives the same run each time', { timeout: 180_000 }, async () => {
  const run = () =>
    simulate(9, (cluster) => Promise.race([randomFaults(cluster), cluster.scheduler.wait(100_000)]));
  const [first, second] = [await run(), await run()];
  expect(second).toEqual(first);
  expect(first.requests).toBeGreaterThan(500);
});
