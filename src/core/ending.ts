/**
 * Remembers a lease that the lock object does not show any more, because the lock was deleted, released or shortened. Unless the holder did
 * that itself, no other candidate may take the lock until the lease has expired. A webhook replica learns of such a lease from its own
 * watch, from another replica, or from both.
 */
import type { LeaseEndedByOrSuspected } from './decision.ts';
import type { PodRef } from './facts.ts';
import type { LockRecord, LockState } from './lock.ts';
import { lockStateFromDeletionFact, leastSuspiciousDeleter, type LockDeletionFact } from './shared-facts.ts';
import { lockRecordOf, startOfLease } from './stamps.ts';
import type { ObservedStoredLock } from './stored.ts';
import type { MonotonicMs, ServerMs } from './time.ts';

export interface DeletedOrReleasedLease {
  /** The last stored state of the lock before it was deleted, released or shortened. */
  readonly promise: ObservedStoredLock;
  /** Who deleted, released or shortened the lock. Null if this replica did not get the admission request for that write. */
  readonly by: LeaseEndedByOrSuspected | null;
  /** True if the lock was released or its lease was shortened, and false if the object was deleted. */
  readonly isEmptying: boolean;
}

/** The last lease of a deleted, released or shortened lock, from what this replica saw and what other replicas have shared. */
export interface EndedLeaseWithSharedFacts {
  readonly promise: ObservedStoredLock;
  readonly by: LeaseEndedByOrSuspected;
  readonly holderPod: PodRef | null;
  /**
   * The time by which the deleted or released lock's lease has certainly expired, on the API server's clock. Null if no replica has shared
   * a report of the deletion or release.
   */
  readonly spentBy: ServerMs | null;
}

/**
 * Whether a lock was deleted or released legitimately, so that its lease needs no more protection: the holder, the control plane or an
 * exempt user did it, or the holder's process had ended.
 */
export function isEndedByHolderOrSystem(by: LeaseEndedByOrSuspected | null): by is 'holder' | 'system' {
  return by === 'holder' || by === 'system';
}

/**
 * Chooses which write to remember when a lease is cut off twice, for example shortened and then deleted. The later write wins, unless its
 * writer is unknown and the earlier write came from somebody other than the holder.
 */
export function endedLeaseToRemember(
  earlier: DeletedOrReleasedLease | null,
  later: DeletedOrReleasedLease,
): DeletedOrReleasedLease {
  const isByStranger = earlier?.by === 'other' || earlier?.by === 'suspected';
  return isByStranger && (later.by === null || later.by === 'unknown') ? earlier : later;
}

/** Merges what this replica saw of a lock's deletion or release with another replica's report. The order of arrival does not matter. */
export function mergeEndedLeaseWithSharedFact(
  own: DeletedOrReleasedLease | null,
  fact: LockDeletionFact | null,
  at: MonotonicMs,
): EndedLeaseWithSharedFacts | null {
  if (fact !== null && own !== null && isDeletionOfLease(fact, own.promise.state)) {
    const { attribution, holderPod, spentBy } = fact;
    const by =
      own.by === null || own.by === 'suspected' ? attribution : leastSuspiciousDeleter(own.by, attribution);
    return { promise: own.promise, by, holderPod, spentBy };
  }
  // Holders release their locks all the time, and webhook replicas do not tell each other about that. So a release by an unknown writer
  // counts as the holder's own, until a replica reports otherwise.
  const isSilent = own === null || (own.isEmptying && own.by === null);
  if (fact !== null && (isSilent || fact.version > own.promise.version)) return toldEnding(fact, at);
  return isSilent ? null : { promise: own.promise, by: own.by ?? 'unknown', holderPod: null, spentBy: null };
}

/** Whether a shared report of a deletion or release is about the same object, holder and renewal as the given lock state. */
export function isDeletionOfLease(fact: LockDeletionFact, state: LockState): boolean {
  const { holder, leaseDurationMs } = lockRecordOf(state) ?? {};
  return (
    fact.uid === state.uid &&
    fact.holder === holder &&
    fact.renewTime.raw === startOfLease(state).time?.raw &&
    fact.leaseDurationMs <= (leaseDurationMs ?? 0)
  );
}

/** Whether an update keeps the lock's holder and reduces its lease duration. Such an update does not count as a renewal. */
export function isLeaseShortened(before: LockState, after: LockState): boolean {
  const [then, now] = [lockRecordOf(before), lockRecordOf(after)];
  if (then === null || now === null || before.uid !== after.uid || then.holder !== now.holder) return false;
  return (now.leaseDurationMs ?? Infinity) < (then.leaseDurationMs ?? 0);
}

export function wasLockNeverHeld(record: LockRecord | null): boolean {
  if (record === null) return true;
  const { holder, renewTime, acquireTime, transitions } = record;
  return holder === null && renewTime === null && acquireTime === null && (transitions ?? 0) === 0;
}

/**
 * Rebuilds the last lease of a deleted or released lock only from what another replica has shared. Of the last renewal, this replica has
 * then observed only that it was stored before the given time.
 */
function toldEnding(fact: LockDeletionFact, at: MonotonicMs): EndedLeaseWithSharedFacts {
  const { version, holder, renewTime, attribution, holderPod, spentBy } = fact;
  const promise: ObservedStoredLock = {
    state: lockStateFromDeletionFact(fact),
    holder,
    renewTime: renewTime.raw,
    version,
    since: { min: -Infinity, max: at },
    stampedAt: null,
    resumedAt: 0,
    term: { after: 0, heldFrom: 0, seenFrom: 0, shownAt: at, acquireTime: null, transitions: null },
  };
  return { promise, by: attribution, holderPod, spentBy };
}
