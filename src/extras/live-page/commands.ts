/** Adds `ui`. */
import { commandAdders } from '../../commands/cli/seams.ts';
import { addUiCommand } from './flags.ts';

export function plugIn(): void {
  commandAdders.push(addUiCommand);
}
