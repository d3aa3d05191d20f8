/** A fixed set of seeds. `npm run simulate` tries more. */
import { expect, test } from 'vitest';
import { describeFailure, randomFaults, simulate } from './run.ts';

const seeds = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10];
const happened = new Set<string>();

test.for(seeds)('seed %i keeps all invariants', { timeout: 180_000 }, async (seed) => {
  const result = await simulate(seed, randomFaults);
  expect(result.violation, describeFailure(result)).toBeNull();
  for (const what of result.counts.keys()) happened.add(what);
});

test('these seeds give the invariants something to check', () => {
  const expected = [
    'thefts refused while lockwarden says that it protects',
    'thefts refused while a replica answers',
    'early releases of dead leaders',
    'incidents whose cause is right',
    'log: serving certificate replaced',
    'log: trust published',
  ];
  expect(expected.filter((what) => !happened.has(what))).toEqual([]);
});

test('a seed gives the same run each time', { timeout: 180_000 }, async () => {
  const run = () =>
    simulate(11, (cluster) => Promise.race([randomFaults(cluster), cluster.scheduler.wait(150_000)]));
  const [first, second] = [await run(), await run()];
  expect(second).toEqual(first);
  expect(first.requests).toBeGreaterThan(500);
});
