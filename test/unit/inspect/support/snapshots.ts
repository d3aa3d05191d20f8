/** Snapshots of a cluster in which lockwarden runs and enforces, unless a test says otherwise. */
import type { LockHistoryStore } from '../../../../src/inspect/locks/lock-store.ts';
import { PodIndex } from '../../../../src/inspect/cluster/snapshot/pods/pod-index.ts';
import {
  emptyLockContext,
  noFindingEvidence,
  withHealth,
  type LockContext,
  type ClusterSnapshot,
  type FailoverForecasts,
} from '../../../../src/inspect/cluster/snapshot/snapshot.ts';
import { webhooksForPolicies } from '../../../../src/inspect/admission/webhooks.ts';
import { objectAt, type JsonObject } from '../../../../src/general/json.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import { t0 } from '../../../support/inspect/leases.ts';
import { ownNamespace, proof, standIn } from '../../../support/inspect/installed.ts';
import type { ObjectRead } from '../../../../src/inspect/cluster/snapshot/object-read.ts';
import type { HealthObjects } from '../../../../src/inspect/cluster/snapshot/own-objects.ts';
import { failoverIn, type ReleaseFacts } from '../../../../src/extras/failover/forecasts.ts';

export const found = (object: object): ObjectRead<JsonObject> => ({
  kind: 'found',
  object: objectAt(object),
});
export const missing: ObjectRead<never> = { kind: 'missing' };

export interface Given {
  readonly locks: LockHistoryStore;
  readonly store?: PolicyStore;
  readonly pods?: PodIndex;
  /** The monotonic time as of which the locks are checked. */
  readonly atMs?: number;
  readonly context?: Partial<LockContext>;
  readonly objects?: Partial<HealthObjects>;
}

const webhooks = webhooksForPolicies(new PolicyStore(ownNamespace), ownNamespace);

/** The forecasts, if these are the namespaces whose stops of early releases were read. */
export function forecastsWith(stops: ReleaseFacts['stops']): FailoverForecasts {
  return (snapshot, lock) => failoverIn(snapshot, lock, { stops, fencing: new Map() });
}

export function snapshotWith(given: Given): ClusterSnapshot {
  const { locks, store = new PolicyStore(ownNamespace), pods = new PodIndex(null) } = given;
  const at = monotonicMs(given.atMs ?? 0);
  const known = {
    ownNamespace,
    locks,
    seenAt: { Lease: at, ConfigMap: at, Endpoints: at },
    lockList: { kind: 'complete' } as const,
    pods,
    arePodsCurrent: true,
    context: { ...emptyLockContext(store), forecastOf: forecastsWith(new Map()), ...given.context },
    findings: noFindingEvidence,
    lockLimits: [],
  };
  return withHealth(known, {
    namespace: ownNamespace,
    nowMs: t0,
    namespaceObject: found({}),
    configuration: found({ webhooks }),
    suspension: missing,
    namespaceSuspensions: { kind: 'found', object: [] },
    standIn: standIn.map(found),
    roster: missing,
    lockouts: missing,
    bypasses: missing,
    heartbeat: found(proof(2)),
    installations: null,
    canary: null,
    canaryWarnings: [],
    apiServerCheck: null,
    foundFailures: [],
    limits: [],
    ...given.objects,
  });
}
