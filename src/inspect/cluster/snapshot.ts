/**
 * A snapshot of all that a command has read from a cluster: each object, or the reason why it could not be read. Pure functions compute the
 * command's output from the snapshot.
 */
import type { KubeError } from '../../kube-client/errors.ts';
import type { LockKind, Requester } from '../../core/lock.ts';
import type { DurationlessLock } from '../../core/locks/durationless-holders.ts';
import type { HolderProcessState } from '../../core/process.ts';
import type { MonotonicMs } from '../../core/time.ts';
import type { FailoverForecastInput } from '../../features/failover/outlook.ts';
import type { PolicyStore } from '../../policy/store.ts';
import type { LockLossIncident } from '../../features/diagnosis/incident.ts';
import type { LockFinding } from '../locks/finding-codes.ts';
import type { LockHistoryStore } from '../locks/lock-store.ts';
import type { LockwardenHealthObjects } from './health-objects.ts';
import { lockwardenHealthOf, type LockwardenHealth } from './health.ts';
import { distinctUnreadData, type UnreadData } from './limits.ts';
import type { PodIndex } from './pods/pod-index.ts';
import type { LoadedPolicies } from './policies.ts';

export interface ClusterSnapshot {
  readonly ownNamespace: string;
  readonly locks: LockHistoryStore;
  /** For each kind of lock, the moment up to which the snapshot has seen all writes. Expiry is evaluated as of that moment. */
  readonly seenAt: Readonly<Record<LockKind, MonotonicMs>>;
  /** Whether the command could list all kinds of lock, in all namespaces that it was asked about. */
  readonly hasAllLocks: boolean;
  readonly pods: PodIndex;
  /** Whether the snapshot's pods are up to date. False while the watch of pods is interrupted. */
  readonly arePodsCurrent: boolean;
  readonly context: PoliciesFencesAndHolders;
  readonly findings: EvidenceForLockFindings;
  readonly objects: LockwardenHealthObjects;
  readonly own: LockwardenHealth;
  /** Warnings about locks that could not be listed or watched. `unreadDataOfSnapshot` adds those of the snapshot's other parts. */
  readonly lockLimits: readonly UnreadData[];
}

/**
 * The data besides the lock objects that is needed to describe locks: policies, fences, and details of holders. Maps of locks are keyed by
 * `KIND/NAMESPACE/NAME`.
 */
export interface PoliciesFencesAndHolders {
  readonly policies: LoadedPolicies;
  /**
   * Whether the command could read the ConfigMaps in which replicas record which pod acquired which lock. Without them, lockwarden would
   * wrongly seem to know the pod of no holder.
   */
  readonly hasFacts: boolean;
  /** The names of the fences of each lock. Null if fences could not be read. */
  readonly fences: ReadonlyMap<string, readonly string[]> | null;
  readonly leaseless: ReadonlyMap<string, DurationlessLock>;
  /** For each lock, the Kubernetes user that its holder writes as. Read only where it matters, as for a policy's exemption. */
  readonly accounts: ReadonlyMap<string, Requester>;
  /**
   * For each namespace, why the early release of dead holders' locks has been stopped, or null if it has not. A namespace is absent if that
   * was not read.
   */
  readonly releaseStops: ReadonlyMap<string, string | null>;
  /** Whether a holder's process runs. Absent for a lock whose holder's pod is listed, unless the command is about that lock. */
  readonly holderDetails?: ReadonlyMap<string, HolderProcessDetails>;
  readonly limits: readonly UnreadData[];
}

export interface HolderProcessDetails extends Pick<
  FailoverForecastInput,
  'report' | 'fencing' | 'olderKind'
> {
  readonly process: HolderProcessState;
}

/** The problems of locks that were found in Events, pods and other webhooks. The maps are keyed by `KIND/NAMESPACE/NAME`. */
export interface EvidenceForLockFindings {
  readonly diagnosed: ReadonlyMap<string, LockDiagnosis>;
  /** For each lock that seems abandoned, the reason, such as a deleted workload. */
  readonly abandoned: ReadonlyMap<string, string>;
  readonly hazards: ReadonlyMap<string, readonly LockFinding[]>;
  /** The risks to elections that the API does not reveal, such as webhooks loaded from files, each as a clause of a sentence. */
  readonly blindSpots: readonly string[];
  readonly limits: readonly UnreadData[];
}

export interface LockDiagnosis {
  /** The diagnosed losses of this lock's leader after which no new leader has taken over. */
  readonly open: readonly LockLossIncident[];
  readonly restarts: string | null;
}

export const noEvidenceForLockFindings: EvidenceForLockFindings = {
  diagnosed: new Map(),
  abandoned: new Map(),
  hazards: new Map(),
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

/** Sets lockwarden's own objects in a snapshot, and derives its health from them again, so that the two always agree. */
export function snapshotWithHealthObjects(
  snapshot: Omit<ClusterSnapshot, 'objects' | 'own'>,
  objects: LockwardenHealthObjects,
): ClusterSnapshot {
  return { ...snapshot, objects, own: lockwardenHealthOf(objects, snapshot.context.policies) };
}

/** The first error other than an RBAC denial from reading the policies or lockwarden's own objects, or null. */
export function firstNonRbacReadError({ objects, context }: ClusterSnapshot): KubeError | null {
  const errors = [...objects.limits.map(({ error }) => error), ...context.policies.errors];
  return errors.find((error) => error !== null && error.kind !== 'forbidden') ?? null;
}
