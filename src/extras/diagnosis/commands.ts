/** Adds `diagnose`, findings to `status`, `locks` and `explain`, and the causes of losses to `review`. */
import { commandAdders } from '../../commands/cli/seams.ts';
import { findingReaders } from '../../inspect/cluster/reading/seams.ts';
import { lossExplainers } from '../../inspect/logs/seams.ts';
import { addDiagnoseCommand } from '../../commands/diagnose/flags.ts';

export function plugIn(): void {
  commandAdders.push(addDiagnoseCommand);
  findingReaders.add(() => import('../../inspect/cluster/reading/findings/read-findings.ts'));
  lossExplainers.add(async () => (await import('./timeline-losses.ts')).lossExplainer);
}
