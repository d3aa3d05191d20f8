import { expect, it } from 'vitest';
import { Table } from '../../../../src/text/print/table.ts';
import { terminalWidth } from '../../../../src/text/print/terminal.ts';

const row = ['lease/a-name-that-users-copy', 'orders-controller-7d4b9c6f5d-x2b4k', 'expired'] as const;

function linesAt(width: number, omit: readonly string[] = []): readonly string[] {
  const columns = ['LOCK', 'HOLDER', 'FINDINGS'].map(
    (title, index) => [title, (cells: readonly string[]) => cells[index] ?? ''] as const,
  );
  return new Table(columns, { fit: { width, shorten: ['HOLDER'], omit } }).print([row]).trimEnd().split('\n');
}

it('a table that fits is left alone', () => expect(linesAt(80)[1]).toBe(row.join('  ')));

it('a table that is too wide loses the middle of the columns that allow it', () =>
  expect(linesAt(60)).toEqual([
    'LOCK                          HOLDER                FINDINGS',
    'lease/a-name-that-users-copy  orders-con…f5d-x2b4k  expired',
  ]));

it('a table stays too wide rather than become unreadable', () =>
  expect(linesAt(20)[1]).toBe('lease/a-name-that-users-copy  orders-…-x2b4k  expired'));

it('a table leaves out as few columns as it must', () => {
  expect(linesAt(60, ['FINDINGS'])[0]).toContain('FINDINGS');
  expect(linesAt(50, ['FINDINGS', 'HOLDER'])[1]).toBe('lease/a-name-that-users-copy  orders-con…f5d-x2b4k');
});

it('a pipe, and a terminal that reports no size, count as 100 columns', () =>
  expect([{ columns: 80 }, { columns: 0 }, {}].map(terminalWidth)).toEqual([80, 100, 100]));
