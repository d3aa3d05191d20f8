import { expect, test } from 'vitest';
import {
  budgetOf,
  checkedName,
  describeCases,
  excusedName,
  overruns,
  shortfalls,
  type Counts,
} from './budget.ts';
import { Random } from './random.ts';

/** Runs with a hundred cases each. */
function runsWith(length: number, excusedIn: (run: number) => number, excuse = 'it rains'): Counts[] {
  return Array.from({ length }, (_, run) => {
    const excused = Math.floor(excusedIn(run));
    return new Map([
      [checkedName('it holds'), 100 - excused],
      [excusedName('it holds', excuse), excused],
    ]);
  });
}

test('an excuse that comes in bursts stays within its budget in a thousand new samples', () => {
  const random = new Random(1);
  const inBursts = (): number => (random.chance(0.15) ? random.between(0, 100) : 0);
  const budget = budgetOf(runsWith(120, inBursts));
  expect(Array.from({ length: 1_000 }, () => overruns(runsWith(33, inBursts), budget)).flat()).toEqual([]);
});

test('an excuse that has doubled is over its budget', () => {
  const budget = budgetOf(runsWith(120, (run) => run % 20));
  expect(
    overruns(
      runsWith(33, (run) => 2 * (run % 20)),
      budget,
    ),
  ).toEqual([expect.stringMatching(/^excused since it rains: it holds: .* 9\.5 % are recorded/)]);
});

test('an excuse that was not recorded may come in two runs, but not in three', () => {
  const budget = budgetOf(runsWith(120, () => 10));
  const inRuns = (count: number) =>
    overruns(
      runsWith(33, (run) => (run < count ? 10 : 0), 'it snows'),
      budget,
    );
  expect([inRuns(2).length, inRuns(3).length]).toEqual([0, 1]);
});

test('each invariant needs a floor, and excused cases do not count for it', () => {
  const runs = runsWith(2, () => 10);
  expect(shortfalls(runs, { 'it holds': 180 })).toEqual([]);
  expect(shortfalls(runs, { 'it holds': 181 })).toEqual([
    'it holds: 180 cases were checked, but the floor is 181',
  ]);
  expect(shortfalls(runs, { other: 0 })).toEqual(['other: it has no floor', 'it holds: it has no floor']);
});

test('the table has each invariant with its excuses', () => {
  const table = describeCases(
    runsWith(2, () => 10),
    ['it holds', 'other'],
    budgetOf(runsWith(2, () => 5)),
  );
  expect(table.split('\n')).toEqual([
    '     180  checked: it holds',
    '      20    excused since it rains (10.0 %, recorded: 5.0 %)',
    '       0  checked: other',
  ]);
});
