import { textWidth } from '../../text/print/width.ts';
import { wrapWords } from './wrap-words.ts';

/** Breaks a text into lines that take at most `width` columns of a terminal, as far as its words and commands allow. */
export function wrapText(text: string, width: number): readonly string[] {
  return wrapWords(text, width, textWidth);
}
