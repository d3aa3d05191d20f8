/** Wraps the text of `--help` to the width of the terminal. */
import { Help } from 'commander';
import { wrapText } from './wrap.ts';

/** LIMIT: help text is wrapped at this width even in a wider terminal, because longer lines are hard to read. */
const helpWidthMax = 100;

export class TerminalWidthHelp extends Help {
  /** Commander does not wrap the descriptions of flags at all if fewer columns than this are left for them, so the value is low. */
  override minWidthToWrap = 10;

  /** Commander passes a width only if the output is a terminal, so other output gets the help text at its maximum width. */
  override prepareContext({ helpWidth = helpWidthMax }: { helpWidth?: number }): void {
    this.helpWidth = Math.min(helpWidth, helpWidthMax);
  }
}

/** Wraps the paragraphs of a help text. Paragraphs with indented lines are examples or lists, and stay as they are. */
export function wrapHelpParagraphs(text: string): string {
  return text
    .split('\n\n')
    .map((part) => (/^ /m.test(part) ? part : wrapText(part.replaceAll('\n', ' '), helpWidthMax).join('\n')))
    .join('\n\n');
}
