/** Adds `preflight` and `replay`, which try policies on the writes of the past. */
import { commandAdders } from '../../commands/cli/seams.ts';
import { addPreflightCommand } from './preflight/flags.ts';
import { addReplayCommand } from './replay/flags.ts';

export function plugIn(): void {
  commandAdders.push(addPreflightCommand, addReplayCommand);
}
