import type { Replica } from '../../../webhook/feature.ts';
import { LeaderConfigMap } from '../../../webhook/replica/leader-config-map.ts';
import { enforcedConfigMapName } from '../../../webhook/replica/names.ts';
import { DropReporter } from './drop-reporter.ts';
import { knownModeOf } from './known-mode.ts';

/** The ConfigMap counts by existing. Its text is for whoever finds it. */
const data = {
  note: 'This cluster has enforced. If it is audit-only on purpose now, delete this ConfigMap to end the alert LockwardenEnforcementDropped.',
};

/** Reports a cluster that has enforced, and no longer does. The leader notes the first in a ConfigMap, which no manifest replaces. */
export function addMode({ context, store, events, add, lead, guard }: Replica): void {
  const readMode = guard(() => knownModeOf(store, context), null);
  const onConfigMapChange = (): void => writer.wake();
  const reporter = add('background', new DropReporter({ ...context, events, readMode, onConfigMapChange }));
  const dataIfLacking = () => (reporter.lacksConfigMap ? data : null);
  const writer = new LeaderConfigMap(context, { name: enforcedConfigMapName, data: dataIfLacking });
  lead(writer);
}
