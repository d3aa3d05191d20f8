/** Wraps the text of `--help` to the width of the terminal. */
import { Help } from 'commander';
import { wrapWords } from './wrap-words.ts';

/** LIMIT: help text is wrapped at this width even in a wider terminal, because longer lines are hard to read. */
const helpWidthMax = 100;

export class TerminalWidthHelp extends Help {
  /** The fewest columns in which commander still wraps a description. It is low, so that a narrow terminal gets wrapped text too. */
  override minWidthToWrap = 10;

  /** Sets the width of the help. Commander passes one only if the output is a terminal. */
  override prepareContext({ helpWidth = helpWidthMax }: { helpWidth?: number }): void {
    this.helpWidth = Math.min(helpWidth, helpWidthMax);
  }
}

/** Wraps each paragraph of a help text at `helpWidthMax`. Paragraphs with indented lines are examples or lists, and stay as they are. */
export function wrapHelpParagraphs(text: string): string {
  return text
    .split('\n\n')
    .map((part) => (/^ /m.test(part) ? part : wrapParagraph(part)))
    .join('\n\n');
}

/** The help has no wide characters, so the length of a line is its width. That spares every command the loading of `width.ts`. */
function wrapParagraph(text: string): string {
  return wrapWords(text.replaceAll('\n', ' '), helpWidthMax, (line) => line.length).join('\n');
}
