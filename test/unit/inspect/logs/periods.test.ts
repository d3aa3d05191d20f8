import { describe, expect, it } from 'vitest';
import { LogPeriods } from '../../../../src/inspect/logs/periods.ts';

/** Each word is the time of a line in seconds. `[` marks a start, `]` a stop, and a letter names the replica. */
function runsOf(log: string): string {
  const periods = new LogPeriods();
  for (const word of log.split(' '))
    periods.addLine({
      atMs: 1_000 * Number(word.replace(/[^\d.]/, '')),
      replica: /[a-z]/.exec(word)?.[0] ?? '',
      isStart: word.includes('['),
      isStop: word.includes(']'),
      level: 'info',
    });
  return periods.runs
    .flatMap(({ fromMs, toMs }) => (toMs > fromMs ? `${fromMs / 1_000}-${toMs / 1_000}` : []))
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

  it.each([
    ['a line of the same millisecond before a start', '[1 3 7 [7 8 9'],
    ['a line of the same second before a start', '[1 3 7.5 [7 8 9'],
    ['a later line before a start', '[1 2a 3 8 [7 8.5a 9a'],
    ['shards that are each sorted', '[1 3] 8a 2a [7 1.5a 9a'],
    ['shuffled lines', '[7 [1 7.5 2a 9a 3a 8a'],
  ])('leave out the time from 3 to 7 with %s', (_, log) => {
    for (const each of [log, reversed(log)]) expect(runsOf(each), each).not.toMatch(/(^| )[1-3][.\d]*-[7-9]/);
  });

  it.each([
    ['a pod that follows another', '1a 3a 7b 9b', '1-3 7-9'],
    ['a lost start', '[1 2a 3a 7b 8 9]', '1-3 7-9'],
    ['one line of each pod', '3a 7b', ''],
    ['pods that overlap', '1a 3b 7a 9b', '1-9'],
    ['a third pod that outlives both', '1c 2a 3a 7b 9c', '1-9'],
  ])('need no start to tell pods apart, with %s', (_, log, runs) => {
    for (const each of [log, reversed(log)]) expect(runsOf(each), each).toBe(runs);
  });

  it('include a pod that ran while another one restarted', () => {
    const log = '[2 2.5a 3 [7 7.5a 8 [1 4b 9b';
    for (const each of [log, reversed(log)]) expect(runsOf(each), each).toBe('1-9 2-3 7-8');
  });
});
