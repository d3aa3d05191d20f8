/** Makes help fit a terminal. */
import { Help } from 'commander';
import { wrapText } from './shared/wrap.ts';

/** LIMIT: longer lines are hard to read, also in a wider window. */
const helpWidthMax = 100;

export class TerminalWidthHelp extends Help {
  /** Commander does not wrap at all if a long flag leaves fewer columns than this for the descriptions. */
  override minWidthToWrap = 10;

  /** Commander passes a width only if the output is a terminal. */
  override prepareContext({ helpWidth = helpWidthMax }: { helpWidth?: number }): void {
    this.helpWidth = Math.min(helpWidth, helpWidthMax);
  }
}

/** Wraps the paragraphs of `text`. Those with indented lines are examples or lists, and stay as they are. */
export function wrapHelpParagraphs(text: string): string {
  return text
    .split('\n\n')
    .map((part) => (/^ /m.test(part) ? part : wrapText(part.replaceAll('\n', ' '), helpWidthMax).join('\n')))
    .join('\n\n');
}
