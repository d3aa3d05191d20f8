/** Adds `diagnose`, findings to `status`, `locks` and `explain`, and the causes of losses to `review`. */
import { commandAdders } from '../../commands/cli/seams.ts';
import { findingReaders } from '../../inspect/cluster/reading/seams.ts';
import { lossExplainers } from '../../inspect/logs/seams.ts';
import { addDiagnoseCommand } from './command/flags.ts';

export function plugIn(): void {
  commandAdders.push(addDiagnoseCommand);
  findingReaders.add(() => import('./findings/read-findings.ts'));
  lossExplainers.add(async () => (await import('./command/timeline-losses.ts')).lossExplainer);
}
