import { parse } from 'yaml';
import { describe, expect, it } from 'vitest';
import { formatData, formatStreamItem } from '../../../../src/text/print/data.ts';
import { printable, printableLines } from '../../../../src/text/print/text.ts';

/** Clears a screen, changes the direction of text, sets a colour in one character, and more. */
const hostile = { 'a\u202e': '\u001b[2J\u009b31m \u2028 \ud800 \u{e0001}\ttab', text: 'two\nlines\t\u202e' };

describe('output for terminals and CI', () => {
  it.each(['json', 'yaml'] as const)(
    'has no control character in %s, and parses to the same data',
    (format) => {
      for (const text of [formatData(hostile, format), formatStreamItem(hostile, format)]) {
        expect(text).not.toMatch(/[^\P{C}\n\t]|[\u2028\u2029]/u);
        expect(format === 'json' ? JSON.parse(text) : parse(text)).toEqual(hostile);
      }
    },
  );

  it('has no line that an error could pass off as a command', () =>
    expect(printableLines('a\n::error::b\u001b[2J')).toBe('a\n  | ::error::b\\u{1b}[2J'));
});

describe('printable text', () => {
  it.each([
    ['plain – text, 日本', 'plain – text, 日本'],
    ['tab\tnull\u0000 escape\u001b', 'tab\\u{9}null\\u{0} escape\\u{1b}'],
    ['bidi \u202e zero\u200bwidth \u2028', 'bidi \\u{202e} zero\\u{200b}width \\u{2028}'],
    ['👩🏽\u200d💻 ❤\ufe0f\u200d🔥', '👩🏽\u200d💻 ❤\ufe0f\u200d🔥'],
    ['a\u200db 👩\u200d', 'a\\u{200d}b 👩\\u{200d}'],
    ['half \udc00', 'half \\u{dc00}'],
  ])('of %j is %j', (text, expected) => {
    expect(printable(text, 256)).toBe(expected);
    expect(printable(expected, 256)).toBe(expected);
  });

  it('is cut at its length, also when escaping makes it longer', () => {
    expect(printable('12345', 5)).toBe('12345');
    expect(printable('123456', 5)).toBe('1234…');
    expect(printable('\u0000\u0000', 5)).toBe('\\u{0…');
    expect(printable('12😀45', 4)).toBe('12…');
    expect(printable('👩\u200d💻 at work', 4)).toBe('👩…');
    expect(printable('👩\u200d💻 at work', 5)).toBe('👩…');
  });
});
