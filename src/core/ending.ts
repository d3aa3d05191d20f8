/**
 * A lease that the lock object no longer shows, because the lock was deleted, released or shortened. Unless the holder did that itself, no
 * other candidate may take the lock until the lease has expired. A replica learns of it from its own watch, from another replica, or from
 * both.
 */
import type { LeaseEndedByOrSuspected } from './decision.ts';
import type { PodRef } from './facts.ts';
import type { LockRecord, LockState } from './lock.ts';
import { lockStateFromDeletionFact, leastSuspiciousDeleter, type LockDeletionFact } from './shared-facts.ts';
import { lockRecordOf, startOfLease } from './stamps.ts';
import type { ObservedStoredLock } from './stored.ts';
import type { MonotonicMs, ServerMs } from './time.ts';

export interface DeletedOrReleasedLease {
  /** The last stored state of the lock that showed the lease. */
  readonly promise: ObservedStoredLock;
  /** Who deleted, released or shortened the lock. Null if this replica did not review that write. */
  readonly by: LeaseEndedByOrSuspected | null;
  /** The object stayed: the lock was released, or its lease was shortened. */
  readonly isEmptying: boolean;
}

/** A lease whose lock was deleted, released or shortened, with what other replicas have shared about it. */
export interface EndedLeaseWithSharedFacts {
  readonly promise: ObservedStoredLock;
  readonly by: LeaseEndedByOrSuspected;
  readonly holderPod: PodRef | null;
  /** When the lease has expired at the latest. Null if no replica has said so. */
  readonly spentBy: ServerMs | null;
}

/** Whether a lease needs no more protection: its holder has released it or has ended, or a policy permits what was done. */
export function isEndedByHolderOrSystem(by: LeaseEndedByOrSuspected | null): by is 'holder' | 'system' {
  return by === 'holder' || by === 'system';
}

/**
 * Chooses between two successive endings of a lease. A later write by an unknown author, such as the deletion of a shortened Lease, does
 * not replace an earlier write by somebody other than the holder.
 */
export function endedLeaseToRemember(
  earlier: DeletedOrReleasedLease | null,
  later: DeletedOrReleasedLease,
): DeletedOrReleasedLease {
  const isByStranger = earlier?.by === 'other' || earlier?.by === 'suspected';
  return isByStranger && (later.by === null || later.by === 'unknown') ? earlier : later;
}

/**
 * Merges what this replica saw of a lease's end with the fact that another replica shared. The result does not depend on which came first.
 */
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
  // Holders release their locks all the time, and replicas share no fact about that. So a release counts as the holder's until a replica
  // reports otherwise.
  const isSilent = own === null || (own.isEmptying && own.by === null);
  if (fact !== null && (isSilent || fact.version > own.promise.version)) return toldEnding(fact, at);
  return isSilent ? null : { promise: own.promise, by: own.by ?? 'unknown', holderPod: null, spentBy: null };
}

/** Whether a shared deletion is about the lease in `state`. */
export function isDeletionOfLease(fact: LockDeletionFact, state: LockState): boolean {
  const { holder, leaseDurationMs } = lockRecordOf(state) ?? {};
  return (
    fact.uid === state.uid &&
    fact.holder === holder &&
    fact.renewTime.raw === startOfLease(state).time?.raw &&
    fact.leaseDurationMs <= (leaseDurationMs ?? 0)
  );
}

/** Whether `after` shortens the lease of the same holder. That does not count as a renewal. */
export function isLeaseShortened(before: LockState, after: LockState): boolean {
  const [then, now] = [lockRecordOf(before), lockRecordOf(after)];
  if (then === null || now === null || before.uid !== after.uid || then.holder !== now.holder) return false;
  return (now.leaseDurationMs ?? Infinity) < (then.leaseDurationMs ?? 0);
}

/** Whether a lock shows no trace of a holder. */
export function wasLockNeverHeld(record: LockRecord | null): boolean {
  if (record === null) return true;
  const { holder, renewTime, acquireTime, transitions } = record;
  return holder === null && renewTime === null && acquireTime === null && (transitions ?? 0) === 0;
}

/** Rebuilds an ending from a shared fact alone. The replica then knows only that the last renewal was stored before `at`. */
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
