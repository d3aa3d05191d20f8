import { describe, expect, it } from 'vitest';
import { Table, type Column } from '../../../../src/text/print/table.ts';

interface Lock {
  readonly name: string;
  readonly state: string;
}
const columns: readonly Column<Lock>[] = [
  ['LOCK', ({ name }) => name],
  ['STATE', ({ state }) => state, ({ state }) => (state === 'free' ? null : 'red')],
  ['NOTE', () => 'x'],
];

describe('a table', () => {
  it('is as wide as its cells, and keeps its columns for later rows', () => {
    const table = new Table(columns);
    expect(table.print([{ name: 'orders', state: 'free' }])).toBe('LOCK    STATE  NOTE\norders  free   x\n');
    expect(table.print([{ name: 'a', state: 'expired' }])).toBe('a       expired  x\n');
    expect(table.print([{ name: 'b', state: 'free' }])).toBe('b       free     x\n');
  });

  it('is empty without rows, and has its titles once there are some', () => {
    const table = new Table(columns);
    expect(table.print([])).toBe('');
    expect(table.print([{ name: 'a', state: 'free' }])).toMatch(/^LOCK /);
  });

  it('aligns coloured cells like others', () => {
    const text = new Table(columns, { colour: true }).print([{ name: 'a', state: 'held' }]);
    expect(text).toContain('a     \u001b[31mheld\u001b[39m   x\n');
  });

  it('escapes text that others wrote, and cuts it', () => {
    const table = new Table(columns, { textMax: 8 });
    expect(table.print([{ name: 'a\u001b[2J\nb', state: 'x'.repeat(99) }])).toBe(
      'LOCK      STATE     NOTE\na\\u{1b}…  xxxxxxx…  x\n',
    );
  });
});
