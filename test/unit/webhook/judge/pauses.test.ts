import { expect, test } from 'vitest';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { ProcessPauseDetector } from '../../../../src/webhook/judge/pauses.ts';

test.each([
  ['when it is read, if the process is not followed', [], 9_000, 9_000],
  ['when it is read, if the process has not stood still', [1_000, 2_000], 4_000, 4_000],
  ['before a pause that no timer has noticed yet', [1_000, 2_000], 9_000, 2_000],
  ['before a pause that has just ended', [1_000, 2_000, 9_000], 9_900, 2_000],
  ['before the first of two pauses in a row', [2_000, 9_000, 15_000], 15_100, 2_000],
  ['when it is read, once the backlog is gone', [2_000, 9_000], 10_000, 10_000],
  ['before the last of two pauses that are apart', [2_000, 9_000, 10_000, 15_000], 15_100, 10_000],
])('a review may have arrived %s', (_, pulses, readAt, expected) => {
  const pauses = new ProcessPauseDetector();
  for (const at of pulses) pauses.runs(monotonicMs(at));
  expect(pauses.earliestArrival(monotonicMs(readAt))).toBe(expected);
});
