/** An export of `review` has every violation, or the command fails. */
import { expect, it } from 'vitest';
import { parseLogLine, type LockLogEntry } from '../../../../src/inspect/logs/entry.ts';
import { keptEntriesMax, NewestLogEntries } from '../../../../src/inspect/logs/newest.ts';
import { tempFile } from '../../../support/commands/review.ts';
import { install, violationLine } from './support/installation.ts';

const lineOf = (index: number, more: object = {}): string =>
  JSON.stringify({ ...violationLine(30, { name: `lock-${index}`, reviewUid: `uid-${index}` }), ...more });

async function reviewOf(count: number, options: object) {
  const lines = Array.from({ length: count }, (_, index) => `${lineOf(index)}\n`);
  const { review } = await install({});
  return review({ cluster: false, files: [tempFile(lines.join(''))], ...options });
}

it.each(['csv', 'json', 'yaml'])('-o %s has more violations than a table shows', async (output) => {
  const { out, code } = await reviewOf(250, { output });
  expect([code, new Set(out.match(/lock-\d+/gu)).size]).toEqual([0, 250]);
});

it('an export without room for all fails, unless --limit has asked for a part', async () => {
  const cut = await reviewOf(keptEntriesMax + 1, { output: 'csv' });
  expect([cut.code, cut.err]).toEqual([1, expect.stringContaining('the export is not whole')]);
  expect(await reviewOf(20, { output: 'csv', limit: '10' })).toMatchObject({ code: 0 });
});

it('a count with repeats is not called exact', async () => {
  const { review } = await install({});
  const headlineOf = async (count: number) =>
    (await review({ cluster: false, files: [tempFile(`${lineOf(0, { count })}\n`)] })).out;
  expect(await headlineOf(1)).toMatch(/^1 write broke/u);
  expect(await headlineOf(5)).toMatch(/^About 5 writes broke/u);
});

const manyKeys = (count: number, value: unknown) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`key${index}`, value]));
const parsed = (line: string) => parseLogLine(line)[0] as LockLogEntry;

it.each([
  ['many keys', manyKeys(10_000, 'x')],
  ['a long list', { added: Array.from({ length: 100_000 }, () => 'x') }],
  ['nested keys', { added: manyKeys(100, manyKeys(100, 'x')) }],
  ['many rules', { alsoViolated: Array.from({ length: 100_000 }, () => 'x') }],
])('a record with %s is kept small', (_, more) => {
  expect(JSON.stringify(parsed(lineOf(0, more)).record).length).toBeLessThan(4_000);
});

it('large records are bounded by their size, and those that are dropped are counted', () => {
  const newest = new NewestLogEntries();
  const entry = parsed(lineOf(0, manyKeys(100, 'x'.repeat(1_000))));
  for (let index = 0; index < 700; index += 1)
    newest.add({
      ...entry,
      lastMs: index,
      record: { ...entry.record, reviewUid: `uid-${index}` },
    } as LockLogEntry);
  const kept = newest.entries();
  expect(kept.length).toBeLessThan(400);
  expect([kept.length + newest.leftOut, Math.max(...kept.map(({ lastMs }) => lastMs))]).toEqual([700, 699]);
});
