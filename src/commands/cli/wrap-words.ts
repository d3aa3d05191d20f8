/** Wraps text without splitting what users copy. The caller measures the lines, so that `--help` need not load `width.ts`. */
import { commandNames } from '../../text/print/advice.ts';

/** Matches a program's name where it begins a command: at the start of the text or of a clause, or after "run". */
const commandStart = `(?<=^ *|[(]|[:;|&] |\\b[Rr]un )(?:${commandNames.join('|')})(?![\\w-])`;

/** Matches what stays on one line: a word, a text in backticks, or a command. A command without backticks ends with its clause. */
const words = new RegExp(
  `(?<=^| )(?:\`[^\`]*\`?|${commandStart}(?:\\\\['\\\\]|'[^']*'|(?![.,;] ).)*|[^ ])*`,
  'gu',
);

/** Breaks a text into lines of `width` columns. A word, a command or a text in backticks is never split, so that users can copy it. */
export function wrapWords(text: string, width: number, widthOf: (line: string) => number): readonly string[] {
  const lines: string[] = [];
  let line = '';
  for (const [word] of text.matchAll(words)) {
    if (line !== '' && widthOf(`${line} ${word}`) > width) {
      lines.push(line);
      line = '';
    }
    line += line === '' ? word : ` ${word}`;
  }
  return [...lines, line];
}
