import { annotationLockKinds, type LockRef } from '../../../core/lock.ts';
import type { Replica } from '../../../webhook/feature.ts';
import { lockDisplayStateOf } from '../../../webhook/judge/lock-view.ts';
import { LeaderConfigMap } from '../../../webhook/replica/leader-config-map.ts';
import { ReadApiMetrics } from './metrics.ts';
import { publishedCa } from './published-ca.ts';
import { ReadApi } from './read-api.ts';
import { savedViolationReader } from './saved-violations.ts';

/** Plugs the read API into a replica, if `--read-port` is set. Its metrics are registered either way. */
export function plugIn(replica: Replica): void {
  const { context, store, recent } = replica;
  const { config, memories, clock, logger } = context;
  const { readPort, bindAddress, replicaName } = config;
  const metrics = new ReadApiMetrics(context.metrics.registry);
  if (readPort === null) return;
  const viewOf = (lock: LockRef) => {
    const at = clock.monotonicMs();
    const stored = memories.shown(lock, at);
    const now = memories.serverTimeAt(at);
    return stored && lockDisplayStateOf({ lock, ...stored, effective: store.effectiveFor(lock) }, now);
  };
  const sources = {
    replica: replicaName,
    locks: () => memories.locks(),
    viewOf,
    saved: savedViolationReader(context.client, config.namespace, clock),
    ...(store.isLeasesOnly && { excludedKinds: annotationLockKinds }),
  };
  const api = new ReadApi({
    ...context,
    recent,
    sources,
    log: logger,
    metrics,
    connectionMetrics: context.metrics.webhook,
  });
  replica.serveTls(api);
  replica.lead(new LeaderConfigMap(context, publishedCa(replica)));
  replica.add('ports', {
    start: async () =>
      logger.info({ readPort: await api.listen(readPort, bindAddress) }, 'read API listening'),
  });
  replica.add('service', { stop: () => api.close() });
}
