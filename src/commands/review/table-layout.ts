/** Fits the tables of `lockwarden review` to the terminal. */
import { supportsColour, terminalWidth } from '../../text/print/terminal.ts';
import type { TableLayout } from '../output/rejection-table.ts';
import type { CommandIo } from '../cli/io.ts';

/** LIMIT: a table in a pipe or a file is read in a pager, a ticket or a CI log, which are about this wide. */
const pipeWidth = 120;

export function layoutOf(output: 'table' | 'wide', { stdout, env }: CommandIo): TableLayout {
  const width = terminalWidth({ columns: stdout.columns ?? pipeWidth });
  return { colour: supportsColour(stdout, env), width: output === 'wide' ? null : width };
}
