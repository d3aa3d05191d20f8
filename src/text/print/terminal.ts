/** Colours for terminal output. */
import { styleText } from 'node:util';

/** The parts of an output stream that printing uses. */
export interface TextOutputStream {
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
  write(text: string): unknown;
}

/** Whether output to this stream may be coloured. SOURCE: https://no-color.org */
export function supportsColour(
  { isTTY }: Pick<TextOutputStream, 'isTTY'>,
  env: Readonly<Partial<Record<string, string>>>,
): boolean {
  return isTTY === true && (env['NO_COLOR'] ?? '') === '' && env['TERM'] !== 'dumb';
}

/** LIMIT: output in a pipe or a log is mostly read in a window of at least this width. */
const usualWidth = 100;

/** How many characters a line of a table may have. */
export function terminalWidthOrDefault({ columns = 0 }: Pick<TextOutputStream, 'columns'>): number {
  return columns > 0 ? columns : usualWidth;
}

/** Like `lineWidthOf`, for tables that people search with grep: a pipe or a file has no limit. */
export function terminalWidthOrInfinity(stream: Pick<TextOutputStream, 'columns'>): number {
  return stream.columns === undefined ? Infinity : terminalWidthOrDefault(stream);
}

export type TerminalTextStyle = 'green' | 'yellow' | 'red' | 'gray' | 'bold' | 'dim';

export type TextStyler = (style: TerminalTextStyle, text: string) => string;

/** Returns a function that styles text, or leaves it unchanged if `colour` is false. */
export function createTextStyler(colour: boolean): TextStyler {
  return (style, text) => (colour ? styleText(style, text, { validateStream: false }) : text);
}
