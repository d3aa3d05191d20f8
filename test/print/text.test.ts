import { parse } from 'yaml';
import { describe, expect, it } from 'vitest';
import { printData, printItem } from '../../src/print/data.ts';
import { printableLines } from '../../src/print/text.ts';

/** Clears a screen, changes the direction of text, sets a colour in one character, and more. */
const hostile = { 'a\u202e': '\u001b[2J\u009b31m \u2028 \ud800 \u{e0001}\ttab', text: 'two\nlines\t\u202e' };

describe('output for terminals and CI', () => {
  it.each(['json', 'yaml'] as const)(
    'has no control character in %s, and parses to the same data',
    (format) => {
      for (const text of [printData(hostile, format), printItem(hostile, format)]) {
        expect(text).not.toMatch(/[^\P{C}\n\t]|[\u2028\u2029]/u);
        expect(format === 'json' ? JSON.parse(text) : parse(text)).toEqual(hostile);
      }
    },
  );

  it('has no line that an error could pass off as a command', () =>
    expect(printableLines('a\n::error::b\u001b[2J')).toBe('a\n  | ::error::b\\u{1b}[2J'));
});
