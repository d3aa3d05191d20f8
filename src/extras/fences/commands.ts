/** Adds `fence`, and fences to `lint`, `test` and `explain`. */
import { commandAdders, fenceLinters } from '../../commands/cli/seams.ts';
import { fenceReaders } from '../../commands/test/seams.ts';
import { fenceFaultReaders } from '../../inspect/cluster/reading/seams.ts';
import { addFenceCommands } from '../../commands/fence/flags.ts';

export function plugIn(): void {
  commandAdders.push(addFenceCommands);
  fenceLinters.add(() => import('../../features/fences/lint.ts'));
  fenceReaders.add(async () => (await import('./tested-fences.ts')).fenceReader);
  fenceFaultReaders.add(() => import('./lock-faults.ts'));
}
