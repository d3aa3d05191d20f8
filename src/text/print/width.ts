/**
 * Measures, pads and shortens text by the columns that it takes in a terminal. A Chinese character or an emoji takes two, and an accent
 * none.
 */
import { stringWidth } from './string-width.cjs';

/** Matches a text in which each character takes one column. Most commands print no other, and so need not load the tables of Unicode. */
const plain = /^[ -~’…]*$/;
let segmenter: Intl.Segmenter | undefined;

export function textWidth(text: string): number {
  return plain.test(text) ? text.length : stringWidth(text);
}

/** Adds spaces to the end of a text, until it takes `width` columns. */
export function padToWidth(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - textWidth(text)));
}

/** Shortens a text to at most `width` columns, and ends it with an ellipsis. */
export function truncateEnd(text: string, width: number): string {
  if (textWidth(text) <= width) return text;
  return `${fitting(charactersOf(text), width - 1).join('')}…`;
}

/** Shortens a text by cutting out its middle, because generated names, such as those of pods, differ at the end. */
export function truncateMiddle(text: string, width: number): string {
  if (textWidth(text) <= width) return text;
  const characters = charactersOf(text);
  const endWidth = Math.floor((width - 1) / 2);
  const end = fitting(characters.toReversed(), endWidth).reverse().join('');
  const start = fitting(characters, width - 1 - textWidth(end)).join('');
  return `${start}…${end}`;
}

/** Splits a text into what a reader takes for characters: a letter stays with its accents, and an emoji with its parts. */
function charactersOf(text: string): readonly string[] {
  segmenter ??= new Intl.Segmenter();
  return Array.from(segmenter.segment(text), ({ segment }) => segment);
}

/** The first characters that together take at most `width` columns. */
function fitting(characters: readonly string[], width: number): string[] {
  const taken: string[] = [];
  let left = width;
  for (const character of characters) {
    left -= textWidth(character);
    if (left < 0) break;
    taken.push(character);
  }
  return taken;
}
