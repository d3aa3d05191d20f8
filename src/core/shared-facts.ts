/**
 * The facts about a lock that replicas share: which pod took or renewed it under which identity, and who deleted it. One replica reviewed
 * the write and then saw it stored; the others cannot know this by themselves.
 *
 * Facts arrive late, twice, in any order, or never. So they are values with a join that is commutative, associative and idempotent, and
 * they are ordered by the API server's own resource versions, never by a time that a client wrote. Conclusions depend on the whole set, not
 * on the order of arrival.
 */
import type { LeaseEndedBy, LeaseEndedByOrSuspected } from './decision.ts';
import type { PodRef } from './facts.ts';
import {
  protectedLeaseDurationMaxMs,
  keepsAcquireTime,
  syntheticManagedFieldsAt,
  type LockRecord,
  type LockState,
  type ClientWrittenTime,
} from './lock.ts';
import { identityContainsPodName } from './pod-names.ts';
import { compareVersions, type ResourceVersion } from './resource-version.ts';
import { lockRecordOf, startOfLease } from './stamps.ts';
import { serverMs, type Interval, type ServerMs } from './time.ts';

/** LIMIT: the pods of one election (rarely over five) and their recent predecessors. */
export const holderPodFactsMax = 16;

/** The optional fields that clients update on a change of holder. Different values mean a different term. */
export interface AcquireTimeAndTransitions {
  /** The acquire time, exactly as the client wrote it. */
  readonly acquireTime: string | null;
  readonly transitions: number | null;
}

/**
 * A shared fact that links a holder identity to a pod: the pod took the lock as `holder`, or renewed it after another pod had. If no
 * replica saw such a write, the pod was looked up by its name (`isFound`).
 */
export interface HolderPodFact extends AcquireTimeAndTransitions {
  /** The uid of the lock's object. */
  readonly uid: string;
  /** The resource version at which it was seen stored. */
  readonly version: ResourceVersion;
  readonly holder: string;
  /** The requester's pod. Null means that the token is bound to no pod, not that the pod is unknown. */
  readonly pod: PodRef | null;
}

/** The shared fact that a lock was deleted, released or shortened while its lease may have been live. */
export interface LockDeletionFact {
  readonly uid: string;
  /** The resource version of the deletion itself. */
  readonly version: ResourceVersion;
  readonly attribution: LeaseEndedBy;
  readonly holderPod: PodRef | null;
  /** This field and the next three are the lock's last lease and the API server's stamp of it. */
  readonly holder: string;
  readonly leaseDurationMs: number;
  readonly renewTime: ClientWrittenTime;
  readonly stampedAt: ServerMs | null;
  /** When the lease has expired at the latest, on the API server's clock. */
  readonly spentBy: ServerMs;
}

/** The shared facts about one lock. `asserted` is sorted by version, oldest first. */
export interface SharedLockFacts {
  readonly asserted: readonly HolderPodFact[];
  /** The latest deletion. */
  readonly deleted: LockDeletionFact | null;
}

export const noSharedLockFacts: SharedLockFacts = { asserted: [], deleted: null };

/** The possible authors of a deletion, from the most to the least suspicious. */
const bySuspicion: readonly LeaseEndedByOrSuspected[] = ['other', 'suspected', 'unknown', 'system', 'holder'];

/** Any of several attempts to delete an object may be the one that succeeded, so the least suspicious one counts. */
export function leastSuspiciousDeleter<T extends LeaseEndedByOrSuspected>(a: T, b: T): T {
  return bySuspicion.indexOf(a) > bySuspicion.indexOf(b) ? a : b;
}

/** Marks a deletion as harmless, so that it leaves no tombstone. Null if it is already harmless. */
export function asHarmlessDeletion(deleted: LockDeletionFact): LockDeletionFact | null {
  const attribution = leastSuspiciousDeleter<LeaseEndedBy>(deleted.attribution, 'system');
  return attribution === deleted.attribution ? null : { ...deleted, attribution };
}

/** Merges two sets of facts and keeps the latest `max` about holders' pods. Returns `a` itself if `b` adds nothing. */
export function mergeFacts(a: SharedLockFacts, b: SharedLockFacts, max = holderPodFactsMax): SharedLockFacts {
  if (b.asserted.length === 0 && b.deleted === null) return a;
  const known = new Set(a.asserted.map(identityOf));
  const added = b.asserted.filter((each) => !known.has(identityOf(each)));
  const asserted = added.length === 0 ? a.asserted : [...a.asserted, ...added].sort(byVersion).slice(-max);
  const deleted = laterDeletion(a.deleted, b.deleted);
  const isNew = deleted !== a.deleted || asserted.some((each) => !known.has(identityOf(each)));
  return isNew ? { asserted, deleted } : a;
}

/** The facts that remain valid after etcd was restored from a backup with the latest version `version`. */
export function factsUpToVersion(
  { asserted, deleted }: SharedLockFacts,
  version: ResourceVersion,
): SharedLockFacts {
  const isLeft = (fact: { readonly version: ResourceVersion }): boolean => fact.version <= version;
  return { asserted: asserted.filter(isLeft), deleted: deleted !== null && isLeft(deleted) ? deleted : null };
}

/** The range of a lock's versions that `holderPodFactsOfTerm` searches. */
export interface HolderTermVersionRange extends AcquireTimeAndTransitions {
  readonly uid: string;
  readonly holder: string;
  /** The holder took the lock after this resource version. */
  readonly after: ResourceVersion;
  readonly upTo: ResourceVersion;
  /** From this version on, a change of holder would have been seen. Before it, only the `TermMarks` can reveal one. */
  readonly seenFrom: ResourceVersion;
}

/**
 * The facts about which pods wrote for the span's holder in its current term, oldest first. Empty if they are unknown. Another holder in
 * between, or a different acquire time or transition count, separate this term from earlier ones.
 */
export function holderPodFactsOfTerm(
  asserted: readonly HolderPodFact[],
  span: HolderTermVersionRange,
): readonly HolderPodFact[] {
  const within = asserted.filter(
    ({ uid, version }) => uid === span.uid && version > span.after && version <= span.upTo,
  );
  const before = within.findLastIndex((each) => each.holder !== span.holder || !continues(each, span));
  const all = within.slice(before + 1);
  const term = all.filter(({ pod }) => pod?.isFound !== true);
  // A pod that was looked up by its name counts only if no replica saw a pod write.
  if (term.length < 2) return term.length === 0 ? all.slice(-1) : term;
  // Each version is one write. If it has two authors, one of them lost a race with the same record, or sent a fake review.
  // Then only a pod that the identity names counts.
  const hasTwin = (each: HolderPodFact): boolean =>
    term.some((other) => other !== each && other.version === each.version);
  const likely = term.filter(
    (each) => !hasTwin(each) || identityContainsPodName(each.holder, each.pod?.name ?? ''),
  );
  const isSettled = term.every(
    ({ version }) => likely.filter((each) => each.version === version).length === 1,
  );
  return isSettled ? likely : [];
}

/** The holder identity that a pod last wrote into this lock, or null. */
export function lastIdentityOfPod(asserted: readonly HolderPodFact[], podUid: string | null): string | null {
  if (podUid === null) return null;
  return asserted.findLast(({ pod }) => pod?.uid === podUid)?.holder ?? null;
}

/**
 * Builds the shared fact for a deletion. Null if the lock has no lease with a duration and a time, or if its version or the server time is
 * unknown.
 *
 * @param serverNow bounds on the API server's time of the deletion
 */
export function deletionFactOf(
  state: LockState,
  attribution: LeaseEndedBy,
  holderPod: PodRef | null,
  serverNow: Interval | null,
): LockDeletionFact | null {
  const record = lockRecordOf(state);
  if (record?.holder == null || state.version === null || serverNow === null) return null;
  const { holder } = record;
  const { time: renewTime, stamp: stampedAt } = startOfLease(state);
  if (record.leaseDurationMs === null || renewTime === null) return null;
  const leaseDurationMs = Math.min(record.leaseDurationMs, protectedLeaseDurationMaxMs);
  return {
    uid: state.uid,
    version: state.version,
    attribution,
    holderPod,
    holder,
    leaseDurationMs,
    renewTime,
    stampedAt,
    spentBy: serverMs(Math.ceil(serverNow.max + leaseDurationMs)),
  };
}

/** Rebuilds enough of a deleted lock's last state to judge its expiry by the stamps. */
export function lockStateFromDeletionFact({
  uid,
  version,
  holder,
  leaseDurationMs,
  renewTime,
  stampedAt,
}: LockDeletionFact): LockState {
  const record: LockRecord = { holder, leaseDurationMs, renewTime, acquireTime: null, transitions: null };
  return {
    uid,
    version,
    reading: { kind: 'record', record },
    stamps: syntheticManagedFieldsAt(stampedAt),
    createdAt: null,
    terminating: false,
  };
}

export function acquireTimeAndTransitionsOf(record: LockRecord | null): AcquireTimeAndTransitions {
  return { acquireTime: record?.acquireTime?.raw ?? null, transitions: record?.transitions ?? null };
}

function continues(each: HolderPodFact, span: HolderTermVersionRange): boolean {
  if (each.version >= span.seenFrom) return true;
  return (
    agree(each.acquireTime, span.acquireTime, keepsAcquireTime) && agree(each.transitions, span.transitions)
  );
}

/** Many clients write neither an acquire time nor a transition count, so a missing value matches anything. */
function agree<T>(
  earlier: T | null,
  later: T | null,
  isSame: (earlier: T, later: T) => boolean = Object.is,
): boolean {
  return earlier === null || later === null || isSame(earlier, later);
}

function laterDeletion(a: LockDeletionFact | null, b: LockDeletionFact | null): LockDeletionFact | null {
  if (a === null || b === null) return a ?? b;
  if (a.version !== b.version) return a.version > b.version ? a : b;
  const attribution = leastSuspiciousDeleter(a.attribution, b.attribution);
  const holderPod = laterPod(a.holderPod, b.holderPod);
  const spentBy = serverMs(Math.max(a.spentBy, b.spentBy));
  const isNew = attribution !== a.attribution || holderPod !== a.holderPod || spentBy !== a.spentBy;
  return isNew ? { ...a, attribution, holderPod, spentBy } : a;
}

/** Picks one of two pods by uid. The order is arbitrary, but every replica must pick the same. */
function laterPod(a: PodRef | null, b: PodRef | null): PodRef | null {
  if (a === null || b === null) return a ?? b;
  return b.uid > a.uid ? b : a;
}

function identityOf({ version, uid, holder, pod }: HolderPodFact): string {
  return `${version} ${uid} ${pod?.uid ?? ''}${pod?.isFound === true ? '?' : ''} ${holder}`;
}

function byVersion(a: HolderPodFact, b: HolderPodFact): number {
  if (a.version !== b.version) return compareVersions(a.version, b.version);
  return identityOf(a) < identityOf(b) ? -1 : 1;
}
