/** Adds `start`. */
import { commandAdders } from '../../commands/cli/seams.ts';
import { addStartCommand, addCandidateCommand } from './flags.ts';

export function plugIn(): void {
  commandAdders.push(addStartCommand, addCandidateCommand);
}
