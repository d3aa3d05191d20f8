import { expect, test } from 'vitest';
import {
  coverageAsJson,
  describeCoverage,
  timeCoverageOf,
  spanningPeriodOf,
  isFullyCovered,
} from '../../../../src/features/summary/coverage.ts';

const startMs = Date.parse('2026-03-01T00:00:00Z');
const minutes = (from: number, to: number) => ({
  fromMs: startMs + from * 60_000,
  toMs: startMs + to * 60_000,
});

test('overlapping logs in any order cover a period together', () => {
  const coverage = timeCoverageOf(minutes(0, 60), [minutes(30, 90), minutes(-5, 20), minutes(20, 35)]);
  expect(isFullyCovered(coverage)).toBe(true);
  expect(describeCoverage(coverage)).toEqual([
    'Seen: all of the 1h from 2026-03-01T00:00:00Z to 2026-03-01T01:00:00Z.',
  ]);
});

test('the loss of one replica is a gap although another one watched', () => {
  const lost = [{ ...minutes(5, 20), cause: 'ReplicaLost' } as const];
  const coverage = timeCoverageOf(minutes(0, 60), [minutes(10, 60)], lost);
  expect(describeCoverage(coverage)).toEqual([
    'Seen: 40m of the 1h from 2026-03-01T00:00:00Z to 2026-03-01T01:00:00Z. Not seen:',
    '  10m from 2026-03-01T00:00:00Z: no record covers it',
    '  10m from 2026-03-01T00:10:00Z: the records of a replica are lost',
  ]);
  expect(coverageAsJson(coverage)).toMatchObject({
    complete: false,
    seenMs: 2_400_000,
    seen: [{ from: '2026-03-01T00:20:00.000Z', to: '2026-03-01T01:00:00.000Z' }],
  });
});

test('the text names the longest gaps and counts the others', () => {
  const seen = [minutes(1, 10), minutes(15, 20), minutes(22, 30), minutes(40, 50), minutes(54, 60)];
  expect(describeCoverage(timeCoverageOf(minutes(0, 60), seen)).slice(1)).toEqual([
    '  5m from 2026-03-01T00:10:00Z: no record covers it',
    '  10m from 2026-03-01T00:30:00Z: no record covers it',
    '  4m from 2026-03-01T00:50:00Z: no record covers it',
    '  3m in 2 shorter gaps',
  ]);
});

test('a period without length is never complete', () => {
  expect(spanningPeriodOf([])).toBeNull();
  expect(spanningPeriodOf([minutes(5, 6), minutes(1, 9)])).toEqual(minutes(1, 9));
  expect(isFullyCovered(timeCoverageOf(minutes(3, 3), [minutes(3, 3)]))).toBe(false);
});
