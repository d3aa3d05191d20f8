import { describe, expect, it } from 'vitest';
import { LogPeriods } from '../../../../src/inspect/logs/coverage.ts';

/** Each word is the time of a line. `[` marks a start, and `]` a stop. */
function runsOf(log: string): string {
  const periods = new LogPeriods();
  for (const word of log.split(' '))
    periods.addLine({
      atMs: Number(word.replace(/\D/, '')),
      isStart: word.includes('['),
      isStop: word.includes(']'),
      level: 'info',
    });
  return periods.runs
    .flatMap(({ fromMs, toMs }) => (toMs > fromMs ? `${fromMs}-${toMs}` : []))
    .sort()
    .join(' ');
}

const reversed = (log: string): string => log.split(' ').toReversed().join(' ');

describe('the runs in a log', () => {
  it.each([
    ['[1 2 3]', '[7 8 9]'],
    ['[1 2 3', '[7 8 9'],
    ['1 2 3', '[7 8 9'],
    ['1 2 3]', '[7 8 9]'],
    ['[1 2 3]', '7 8 9'],
  ])('of %s and %s are the same in any order of pods and lines', (old, young) => {
    for (const log of [`${old} ${young}`, `${young} ${old}`]) {
      expect(runsOf(log), log).toBe('1-3 7-9');
      expect(runsOf(reversed(log)), reversed(log)).toBe('1-3 7-9');
    }
  });

  it.each([
    ['a clock that steps back', '[1 5 4 9', '1-9'],
    ['a quiet pod that stops', '1 9]', '1-9'],
    ['a line in the millisecond of a start', '9 8 [7 7 3 1', '1-3 7-9'],
    ['a single line before an earlier start', '9 [1 2 3', '2-3'],
    ['short runs, newest line first', '2 [1 8 [7', ''],
    ['merged pods, whose lines may be from either', '[1 2 [7 8 9]', '1-2 7-9'],
  ])('have only proven time for %s', (_, log, runs) => expect(runsOf(log)).toBe(runs));
});
