import { addressAdvice, commandStart } from '../../text/print/advice.ts';

/**
 * Matches the pieces that stay on one line: a word, a text in backticks, or a command. A command without backticks ends with its clause.
 */
const words = new RegExp(
  `(?<=^| )(?:\`[^\`]*\`?|(?:${commandStart}|(?:kubectl|helm) --)(?:\\\\['\\\\]|'[^']*'|(?![.,;] ).)*|[^ ])*`,
  'gu',
);

/** Breaks a text into lines of `width` columns. A word, a command or a text in backticks is never split, so that users can copy it. */
export function wrapText(text: string, width: number): readonly string[] {
  const lines: string[] = [];
  let line = '';
  for (const [word] of addressAdvice(text).matchAll(words)) {
    if (line !== '' && line.length + 1 + word.length > width) {
      lines.push(line);
      line = '';
    }
    line += line === '' ? word : ` ${word}`;
  }
  return [...lines, line];
}
