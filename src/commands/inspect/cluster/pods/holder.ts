/** The knowledge about a holder from which its pod is found. Pure. */
import { expiryOf } from '../../../../core/expiry.ts';
import type { PodRef } from '../../../../core/facts.ts';
import { isIdentityOfOnePod } from '../../../../core/identity.ts';
import type { LockMemory } from '../../../../core/lock-memory.ts';
import type { LockRef, LockState } from '../../../../core/lock.ts';
import { holderAcquireAndRenewTimesOf } from '../../../../core/process.ts';
import { holderPodOf } from '../../../../core/stored.ts';
import type { Interval } from '../../../../core/time.ts';
import { isNodeOrApiServerLease } from '../../../../reports/diagnosis/elections.ts';
import type { LockHistoryStore } from '../../../history/lock-store.ts';

export interface HolderPodClues {
  readonly lock: LockRef;
  readonly identity: string;
  /** The field managers that renew the lock. They are usually named after the program. */
  readonly managers: readonly string[];
  /** A time at which the identity held the lock. A pod that was created later on the same node cannot be the holder. */
  readonly heldMs: number | null;
  readonly isLive: boolean;
  /** The pod that lockwarden's replicas have seen take the lock, or have found for this identity. */
  readonly judged: {
    readonly pod: PodRef;
    readonly state: LockState;
    readonly isWrittenSince: boolean;
  } | null;
}

/** A lock as a command has read it. */
export interface LockRefWithMemory {
  readonly lock: LockRef;
  readonly memory: LockMemory;
}

/** The present holder of a lock; null if the lock is free. */
export function currentHolderOfLock(
  { lock, memory }: LockRefWithMemory,
  now: Interval | null,
): HolderPodClues | null {
  const { stored, known } = memory;
  const tenancy = stored && holderAcquireAndRenewTimesOf(stored.state);
  if (stored === null || tenancy === null) return null;
  const { state } = stored;
  const pod = holderPodOf(stored, known.asserted);
  return {
    lock,
    identity: tenancy.holder,
    managers: managersOf(memory),
    heldMs: tenancy.renewedAt,
    isLive: expiryOf(state, null, now, 0).verdict !== 'expired',
    judged: pod && { pod, state, isWrittenSince: known.asserted.at(-1)?.version !== state.version },
  };
}

/** The holder that had `identity` at `heldMs`. It may be the present one. */
export function holderOfLockAtTime(
  read: LockRefWithMemory,
  identity: string,
  heldMs: number,
  now: Interval | null,
): HolderPodClues {
  const present = currentHolderOfLock(read, now);
  if (present?.identity !== identity)
    return {
      lock: read.lock,
      identity,
      managers: managersOf(read.memory),
      heldMs,
      isLive: false,
      judged: null,
    };
  const { judged } = present;
  // Another pod may have had an earlier term under the name of the same node.
  const isSamePod =
    judged !== null &&
    (isIdentityOfOnePod(identity, judged.pod) ||
      heldMs >= (holderAcquireAndRenewTimesOf(judged.state)?.acquiredAt ?? Infinity));
  return { ...present, heldMs, judged: isSamePod ? judged : null };
}

/** The present holders, without those of heartbeats, which are nodes and API servers. */
export function currentHoldersOfLocks(
  locks: LockHistoryStore,
  now: Interval | null,
): readonly HolderPodClues[] {
  return [...locks.all()].flatMap(
    (each) => (isNodeOrApiServerLease(each.lock) ? null : currentHolderOfLock(each, now)) ?? [],
  );
}

function managersOf({ stored }: LockMemory): readonly string[] {
  return stored?.state.stamps.entries.filter((each) => each.ownsRenewTime).map((each) => each.manager) ?? [];
}
