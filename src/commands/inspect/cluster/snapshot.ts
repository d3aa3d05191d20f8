/** All that a command has read from a cluster: each object, or the reason why it could not be read. Pure functions decide from it. */
import type { KubeError } from '../../../api-server/errors.ts';
import type { LockKind, Requester } from '../../../core/lock.ts';
import type { DurationlessLock } from '../../../core/locks/leaseless-holders.ts';
import type { HolderProcessState } from '../../../core/process.ts';
import type { MonotonicMs } from '../../../core/time.ts';
import type { FailoverForecastInput } from '../../../enforcement/failover/outlook.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import type { LockLossIncident } from '../../../reports/diagnosis/incident.ts';
import type { ElectionRiskMessages } from '../../history/lock-findings.ts';
import type { LockHistoryStore } from '../../history/lock-store.ts';
import type { LockwardenHealthObjects } from './guard-objects.ts';
import { lockwardenHealthOf, type LockwardenHealth } from './guard.ts';
import { distinctUnreadData, type UnreadData } from './limits.ts';
import type { PodIndex } from './pods/pod-index.ts';
import type { LoadedPolicies } from './policies.ts';

export interface ClusterSnapshot {
  readonly ownNamespace: string;
  readonly locks: LockHistoryStore;
  /** For each kind, the moment as of which its locks are judged. */
  readonly seenAt: Readonly<Record<LockKind, MonotonicMs>>;
  /** Whether all kinds of lock were listed, in all namespaces that the command is about. */
  readonly hasAllLocks: boolean;
  readonly pods: PodIndex;
  /** False while the watch of pods is interrupted. */
  readonly arePodsCurrent: boolean;
  readonly context: PoliciesFencesAndHolders;
  readonly findings: EvidenceForLockFindings;
  readonly objects: LockwardenHealthObjects;
  /** The state of lockwarden, as it follows from `objects`. */
  readonly own: LockwardenHealth;
  /** What the lists and watches of locks could not read. `limitsOf` adds the same for the other parts. */
  readonly lockLimits: readonly UnreadData[];
}

/** The inputs of the rows of locks, besides the locks themselves. The maps are by `describeLock`. */
export interface PoliciesFencesAndHolders {
  readonly policies: LoadedPolicies;
  /** Whether the facts that replicas share were read. Without them, the pod of every holder seems to be unknown to lockwarden. */
  readonly hasFacts: boolean;
  /** The fences of each lock. Null if they could not be read. */
  readonly fences: ReadonlyMap<string, readonly string[]> | null;
  readonly leaseless: ReadonlyMap<string, DurationlessLock>;
  /** The users that holders write as, where that matters. */
  readonly accounts: ReadonlyMap<string, Requester>;
  /** By namespace, why early releases are stopped, or null. A namespace is absent if that was not read. */
  readonly releaseStops: ReadonlyMap<string, string | null>;
  /** The state of each holder's process. Only `explain` reads it, because each lock takes several requests. */
  readonly holderDetails?: ReadonlyMap<string, HolderProcessDetails>;
  readonly limits: readonly UnreadData[];
}

export interface HolderProcessDetails extends Pick<
  FailoverForecastInput,
  'report' | 'fencing' | 'olderKind'
> {
  readonly process: HolderProcessState;
}

/** The evidence from Events, pods and other webhooks. The maps are by `describeLock`. */
export interface EvidenceForLockFindings {
  readonly diagnosed: ReadonlyMap<string, LockDiagnosis>;
  /** Why nobody needs a lock any more. */
  readonly abandoned: ReadonlyMap<string, string>;
  readonly hazards: ReadonlyMap<string, ElectionRiskMessages>;
  readonly sharedIdentities: ReadonlyMap<string, string>;
  /** The risks that no request can reveal, as clauses of a sentence. */
  readonly blindSpots: readonly string[];
  readonly limits: readonly UnreadData[];
}

export interface LockDiagnosis {
  /** The incidents after which nobody has led. */
  readonly open: readonly LockLossIncident[];
  readonly restarts: string | null;
}

export const noEvidenceForLockFindings: EvidenceForLockFindings = {
  diagnosed: new Map(),
  abandoned: new Map(),
  hazards: new Map(),
  sharedIdentities: new Map(),
  blindSpots: [],
  limits: [],
};

export function emptyPoliciesFencesAndHolders(store: PolicyStore): PoliciesFencesAndHolders {
  const none = new Map<string, never>();
  const byLock = { fences: none, leaseless: none, accounts: none, releaseStops: none };
  return { ...byLock, policies: { store, statuses: [], errors: [] }, hasFacts: true, limits: [] };
}

export function unreadDataOfSnapshot({
  lockLimits,
  context,
  findings,
  objects,
}: ClusterSnapshot): readonly UnreadData[] {
  return distinctUnreadData([...lockLimits, ...context.limits, ...findings.limits, ...objects.limits]);
}

/** The state of lockwarden always follows from its objects, so both change together. */
export function snapshotWithHealthObjects(
  snapshot: Omit<ClusterSnapshot, 'objects' | 'own'>,
  objects: LockwardenHealthObjects,
): ClusterSnapshot {
  return { ...snapshot, objects, own: lockwardenHealthOf(objects, snapshot.context.policies) };
}

/** The first request for a policy or an object of lockwarden that has failed although RBAC allows it. */
export function firstNonRbacReadError({ objects, context }: ClusterSnapshot): KubeError | null {
  const errors = [...objects.limits.map(({ error }) => error), ...context.policies.errors];
  return errors.find((error) => error !== null && error.kind !== 'forbidden') ?? null;
}
