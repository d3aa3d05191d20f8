/** A word or a command in backticks is never split, so that users can copy it. */
export function wrapText(text: string, width: number): readonly string[] {
  const lines: string[] = [];
  let [line, word] = ['', ''];
  let isQuoted = false;
  const parts = text.split(' ');
  for (const [index, part] of parts.entries()) {
    word += word === '' ? part : ` ${part}`;
    if (part.split('`').length % 2 === 0) isQuoted = !isQuoted;
    if (isQuoted && index < parts.length - 1) continue;
    if (line !== '' && line.length + 1 + word.length > width) {
      lines.push(line);
      line = '';
    }
    line += line === '' ? word : ` ${word}`;
    word = '';
  }
  return [...lines, line];
}
