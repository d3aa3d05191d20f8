/** Fits the tables of `lockwarden review` to the terminal. */
import { supportsColour, terminalWidthOrInfinity } from '../../text/print/terminal.ts';
import type { TableLayout } from '../output/rejection-table.ts';
import type { CommandIo } from '../cli/io.ts';

export function layoutOf(output: 'table' | 'wide', { stdout, env }: CommandIo): TableLayout {
  return {
    colour: supportsColour(stdout, env),
    width: output === 'wide' ? null : terminalWidthOrInfinity(stdout),
  };
}
