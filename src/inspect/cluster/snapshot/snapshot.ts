/**
 * All that a command has read from a cluster: each object, or why it could not be read. Pure functions compute the output from it. Maps of
 * locks are keyed by `KIND/NAMESPACE/NAME`.
 */
import type { KubeError } from '../../../kube-client/errors.ts';
import type { LockKind, Requester, LockRef } from '../../../core/lock.ts';
import type { DurationlessLock } from '../../../core/locks/durationless-holders.ts';
import type { HolderProcessState, PodProcessStatus } from '../../../core/holder/process.ts';
import type { MonotonicMs } from '../../../core/time/time.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import type { LockFinding } from '../../locks/finding-codes.ts';
import type { LockHistoryStore } from '../../locks/lock-store.ts';
import { healthOf, type LockwardenHealth } from './health/health.ts';
import { distinctUnreadData, type UnreadData } from './limits.ts';
import type { PodIndex } from './pods/pod-index.ts';
import type { HealthObjects } from './own-objects.ts';
import type { LoadedPolicies } from './loaded-policies.ts';
import type { ExplainedLoss } from '../../../symptoms/loss.ts';
import type { FailoverForecast } from '../../../policy/dead-holder.ts';

export interface ClusterSnapshot {
  readonly ownNamespace: string;
  readonly locks: LockHistoryStore;
  /** Up to when all writes were seen. Expiry is evaluated as of then. */
  readonly seenAt: Readonly<Record<LockKind, MonotonicMs>>;
  readonly lockList: LockList;
  /** Set if the question is about one team's namespace, and not about the cluster. */
  readonly team?: Team;
  readonly pods: PodIndex;
  /** False while the watch of pods is interrupted. */
  readonly arePodsCurrent: boolean;
  readonly context: LockContext;
  readonly findings: FindingEvidence;
  /** lockwarden's own objects. `own` is the health that follows from them. */
  readonly objects: HealthObjects;
  readonly own: LockwardenHealth;
  /** The warnings about locks that could not be listed or watched. The other parts have their own. */
  readonly lockLimits: readonly UnreadData[];
}

/** Whether all locks were listed, in all namespaces that were asked for. If not, the locks of `kinds` may be missing. */
export type LockList =
  | { readonly kind: 'complete' }
  | {
      readonly kind: 'incomplete';
      readonly kinds: readonly LockKind[];
      readonly cause: 'denied' | 'failed' | 'too many';
    };

interface Team {
  readonly namespace: string;
  /** Absent if the user may read lockwarden's own objects, which say more. */
  readonly trials?: Trials;
}

/** What a team's dry runs have shown. */
export interface Trials {
  /** `works`: lockwarden is called, and not suspended. `idle`: it is not called, or is suspended. */
  readonly webhook: 'works' | 'idle' | 'untried';
  readonly takeovers: ReadonlyMap<string, TakeoverTrial>;
}

/**
 * The outcome of an early takeover as a dry run.
 * - `unanswered`: the API server has rejected it in lockwarden's place.
 * - `vacant`: the lock has no live lease to take.
 * - `denied`: the user may not write the lock.
 * - `unclear`: the answer was about something else, such as the user's exemption.
 */
export type TakeoverTrial =
  | { readonly kind: 'rejected' | 'unanswered' | 'warned' | 'passed' | 'vacant' }
  | { readonly kind: 'denied' | 'unclear'; readonly answer: string };

/** What is read besides the locks to tell their protection: policies, fences, and facts about holders. */
export interface LockContext {
  readonly policies: LoadedPolicies;
  /** Whether the shared facts could be read. Without them, lockwarden would wrongly seem to know no holder's pod. */
  readonly hasFacts: boolean;
  /** Null if fences could not be read. */
  readonly fences: ReadonlyMap<string, readonly string[]> | null;
  /** Absent if LockFences were not read, as for a command about one lock. */
  readonly invalidFences?: readonly InvalidFence[];
  readonly durationless: ReadonlyMap<string, DurationlessLock>;
  /** The user that each lock's holder writes as. Read only where it matters, as for an exemption. */
  readonly accounts: ReadonlyMap<string, Requester>;
  readonly forecastOf: FailoverForecasts;
  /** The state of the holders' processes. Absent for a lock whose holder's pod is listed, unless the command is about that lock. */
  readonly holderDetails?: ReadonlyMap<string, HolderDetails>;
  readonly limits: readonly UnreadData[];
}

/** Says what would happen if a lock's holder died now. Null if that is not known, or if nobody holds the lock. */
export type FailoverForecasts = (snapshot: ClusterSnapshot, lock: LockRef) => FailoverForecast | null;

export const noForecasts: FailoverForecasts = () => null;

export interface HolderDetails {
  /** The holder's pod, if it was read. */
  readonly report?: PodProcessStatus | null;
  /** The kind of a same-named lock that the holder holds too, if one is known. */
  readonly olderKind?: LockKind | null;
  /** `unread` if the command could not read the pod. With `unknown`, the replicas cannot tell either. */
  readonly process: HolderProcessState | 'unread';
}

/** What Events, pods and other webhooks show about the problems of each lock. */
export interface FindingEvidence {
  readonly diagnosed: ReadonlyMap<string, LockDiagnosis>;
  /** Why each lock seems abandoned, such as a deleted workload. */
  readonly abandoned: ReadonlyMap<string, string>;
  readonly hazards: ReadonlyMap<string, readonly LockFinding[]>;
  /** Clauses about the risks that the API does not reveal, such as webhooks loaded from files. */
  readonly blindSpots: readonly string[];
  readonly limits: readonly UnreadData[];
}

export interface LockDiagnosis {
  /** The losses after which no new leader has taken over. */
  readonly open: readonly ExplainedLoss[];
  readonly restarts: string | null;
}

export const noFindingEvidence: FindingEvidence = {
  diagnosed: new Map(),
  abandoned: new Map(),
  hazards: new Map(),
  blindSpots: [],
  limits: [],
};

export function emptyLockContext(store: PolicyStore): LockContext {
  const none = new Map<string, never>();
  const byLock = { fences: none, durationless: none, accounts: none, forecastOf: noForecasts };
  return { ...byLock, policies: { store, statuses: [], errors: [] }, hasFacts: true, limits: [] };
}

export function unreadDataOf({
  lockLimits,
  context,
  findings,
  objects,
}: ClusterSnapshot): readonly UnreadData[] {
  return distinctUnreadData([...lockLimits, ...context.limits, ...findings.limits, ...objects.limits]);
}

/** Puts lockwarden's objects into a snapshot, and derives the health again, so that it always agrees with them. */
export function withHealth(
  snapshot: Omit<ClusterSnapshot, 'objects' | 'own'>,
  objects: HealthObjects,
): ClusterSnapshot {
  return { ...snapshot, objects, own: healthOf(objects, snapshot.context.policies) };
}

/** The first failed read of the policies or lockwarden's own objects, apart from RBAC denials. */
export function firstReadFailure({ objects, context }: ClusterSnapshot): KubeError | null {
  const errors = [...objects.limits.map(({ error }) => error), ...context.policies.errors];
  return errors.find((error) => error !== null && error.kind !== 'forbidden') ?? null;
}

/** Whether dry runs answer in place of lockwarden's objects, which the user may not read. */
export function hasTrials({ team }: ClusterSnapshot): boolean {
  return team?.trials !== undefined;
}

export interface InvalidFence {
  readonly fence: string;
  readonly message: string;
}
