/** Detects the width of the terminal and whether it supports colours, and colours text for it. */
import { styleText } from 'node:util';

/** The members of an output stream, such as `process.stdout`, that commands need for printing. */
export interface TextOutputStream {
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
  write(text: string): unknown;
}

/**
 * Whether output to a stream may be coloured: the stream is a terminal, `TERM` is not `dumb`, and `NO_COLOR` is unset or empty.
 * SOURCE: https://no-color.org
 */
export function supportsColour(
  { isTTY }: Pick<TextOutputStream, 'isTTY'>,
  env: Readonly<Partial<Record<string, string>>>,
): boolean {
  return isTTY === true && (env['NO_COLOR'] ?? '') === '' && env['TERM'] !== 'dumb';
}

/**
 * LIMIT: this many columns are assumed if the output is not a terminal, because output in a pipe or a log is mostly read in a window that
 * is at least so wide.
 */
const usualWidth = 100;

/** Returns how many characters a line of output may have: the terminal's width, or 100 if the stream is not a terminal. */
export function terminalWidthOrDefault({ columns = 0 }: Pick<TextOutputStream, 'columns'>): number {
  return columns > 0 ? columns : usualWidth;
}

/**
 * Returns the terminal's width, or Infinity for a pipe or a file. It is used for tables that people search with grep, whose cells must not
 * be shortened there.
 */
export function terminalWidthOrInfinity(stream: Pick<TextOutputStream, 'columns'>): number {
  return stream.columns === undefined ? Infinity : terminalWidthOrDefault(stream);
}

export type TerminalTextStyle = 'green' | 'yellow' | 'red' | 'gray' | 'bold' | 'dim';

export type TextStyler = (style: TerminalTextStyle, text: string) => string;

/** Returns a function that colours text with terminal escape codes, or leaves the text unchanged if `colour` is false. */
export function createTextStyler(colour: boolean): TextStyler {
  return (style, text) => (colour ? styleText(style, text, { validateStream: false }) : text);
}
