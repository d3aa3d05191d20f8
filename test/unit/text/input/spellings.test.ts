import { expect, it } from 'vitest';
import { parseLooseTimestamp } from '../../../../src/text/input/spellings.ts';

it.each([
  ['3/1/2026, 12:05:09 AM', '2026-03-01T00:05:09'],
  ['3/1/2026, 1:05:09 PM', '2026-03-01T13:05:09'],
  ['3/1/2026, 13:05:09 AM', undefined],
  ['3/1/2026, 99:05:09 PM', undefined],
])('%s is %s', (text, meant) => {
  expect(parseLooseTimestamp(text)?.text.slice(0, 19)).toBe(meant);
});
