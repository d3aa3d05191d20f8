/** Adds early releases to `test`, and their forecast to `locks` and `explain`. */
import { earlyReleaseModels } from '../../commands/test/seams.ts';
import { forecastReaders } from '../../inspect/cluster/reading/seams.ts';

export function plugIn(): void {
  earlyReleaseModels.add(async () => (await import('./offline-release.ts')).OfflineEarlyRelease);
  forecastReaders.add(() => import('./forecasts.ts'));
}
