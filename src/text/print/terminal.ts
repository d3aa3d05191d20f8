/** Detects the width of the terminal and whether it supports colours, and colours text for it. */
import { styleText } from 'node:util';

export interface TextOutputStream {
  readonly fd?: number;
  readonly isTTY?: boolean | undefined;
  readonly columns?: number | undefined;
  write(text: string): unknown;
}

/** SOURCE: https://no-color.org */
export function supportsColour(
  { isTTY }: Pick<TextOutputStream, 'isTTY'>,
  env: Readonly<Partial<Record<string, string>>>,
): boolean {
  return isTTY === true && (env['NO_COLOR'] ?? '') === '' && env['TERM'] !== 'dumb';
}

/** LIMIT: a pipe or a log is mostly read in a window that is at least so wide. */
const usualWidth = 100;

export function terminalWidth({ columns = 0 }: Pick<TextOutputStream, 'columns'>): number {
  return columns > 0 ? columns : usualWidth;
}

export interface TerminalLook {
  readonly colour: boolean;
  readonly width: number;
}

export function terminalLook(stdout: TextOutputStream, env: NodeJS.ProcessEnv): TerminalLook {
  return { colour: supportsColour(stdout, env), width: terminalWidth(stdout) };
}

/** The terminal's width, or Infinity for a pipe or a file. It is for tables that people search with grep, whose cells must stay whole. */
export function terminalWidthOrInfinity(stream: Pick<TextOutputStream, 'columns'>): number {
  return stream.columns === undefined ? Infinity : terminalWidth(stream);
}

export type TextStyle = 'green' | 'yellow' | 'red' | 'gray' | 'bold' | 'dim';

export type TextStyler = (style: TextStyle, text: string) => string;

export function createTextStyler(colour: boolean): TextStyler {
  return (style, text) => (colour ? styleText(style, text, { validateStream: false }) : text);
}
