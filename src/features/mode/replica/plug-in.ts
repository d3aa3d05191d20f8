import type { Replica } from '../../../webhook/feature.ts';
import { LeaderConfigMap } from '../../../webhook/replica/leader-config-map.ts';
import { enforcedConfigMapName } from '../../../webhook/replica/names.ts';
import { DropReporter } from './drop-reporter.ts';
import { knownModeOf } from './known-mode.ts';

/** The ConfigMap counts by existing. Its text is for whoever finds it. */
const data = {
  note: 'This cluster has enforced. If it is audit-only on purpose now, delete this ConfigMap to end the alert LockwardenEnforcementDropped.',
};

/** LIMIT: how soon the ConfigMap is back if somebody deletes it while the cluster enforces. Every idle cluster pays for these writes. */
const rewriteMs = 600_000;

/** Reports a cluster that has enforced, and no longer does. The leader notes the first in a ConfigMap, which no manifest replaces. */
export function addMode({ context, store, events, add, lead, guard }: Replica): void {
  const readMode = guard(() => knownModeOf(store, context), null);
  const dataIfEnforcing = () => (readMode()?.enforcement === 'Deny' ? data : null);
  lead(new LeaderConfigMap(context, { name: enforcedConfigMapName, data: dataIfEnforcing, rewriteMs }));
  add('background', new DropReporter({ ...context, events, readMode }));
}
