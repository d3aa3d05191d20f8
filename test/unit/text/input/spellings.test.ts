import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { parseLooseMs, parseLooseTimestamp } from '../../../../src/text/input/spellings.ts';

it.each([
  ['3/1/2026, 12:05:09 AM', '2026-03-01T00:05:09'],
  ['3/1/2026, 1:05:09 PM', '2026-03-01T13:05:09'],
  ['3/1/2026, 13:05:09 AM', undefined],
  ['3/1/2026, 99:05:09 PM', undefined],
])('%s is %s', (text, meant) => {
  expect(parseLooseTimestamp(text)?.text.slice(0, 19)).toBe(meant);
});

it('the milliseconds of a time are those of its normalised text', () => {
  const spelling = fc.stringMatching(
    /^ ?\d{4}[-/](0\d|1[0-3])-[0-3]\d[Tt ][0-2]\d:[0-6]\d:[0-6]\d([.,]\d{1,13})?(Z|z| UTC|[+-]\d\d:?\d\d)?$/,
  );
  const usual = fc
    .date({ noInvalidDate: true, min: new Date(0), max: new Date(4e12) })
    .map((date) => date.toISOString());
  return fc.assert(
    fc.property(fc.oneof(spelling, usual, fc.integer({ min: 1e9 }), fc.jsonValue()), (value) => {
      const time = parseLooseTimestamp(value);
      expect(parseLooseMs(value)).toEqual(time && { ms: Date.parse(time.text), isAssumed: time.isAssumed });
    }),
    { numRuns: 2_000 },
  );
});
