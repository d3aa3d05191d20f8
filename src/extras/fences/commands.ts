/** Adds `fence`, and fences to `lint`, `test` and `explain`. */
import { commandAdders, fenceLinters } from '../../commands/cli/seams.ts';
import { fenceReaders } from '../../commands/test/seams.ts';
import { fenceFaultReaders } from '../../inspect/cluster/reading/seams.ts';
import { addFenceCommands } from './command/flags.ts';

export function plugIn(): void {
  commandAdders.push(addFenceCommands);
  fenceLinters.add(() => import('./lint.ts'));
  fenceReaders.add(async () => (await import('./command/tested-fences.ts')).fenceReader);
  fenceFaultReaders.add(() => import('./command/lock-faults.ts'));
}
