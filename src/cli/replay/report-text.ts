/** The parts that the tables of `replay` and `preflight` have in common. */
import { counted, instant } from '../../print/words.ts';

/** Joins the paragraphs that are not empty, with a final newline. */
export function paragraphs(texts: readonly string[]): string {
  return texts.flatMap((text) => (text === '' ? [] : `${text.trimEnd()}\n`)).join('\n');
}

export function limitsParagraph(limits: readonly string[]): string {
  return limits.length === 0 ? '' : ['Bear in mind:', ...limits.map((limit) => `  * ${limit}.`)].join('\n');
}

interface LogExtent {
  readonly lines: number;
  readonly from: number | string | null;
  readonly to: number | string | null;
}

export function seenInLog(name: string, { lines, from, to }: LogExtent): string {
  const period = from === null || to === null ? '' : `, from ${wholeSeconds(from)} to ${wholeSeconds(to)}`;
  return `Seen in ${counted(lines, 'line')} of ${name}${period}`;
}

export function wholeSeconds(time: number | string): string {
  return instant(new Date(time).getTime());
}
