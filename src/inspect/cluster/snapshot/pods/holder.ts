/** Collects the clues from which the pod of a lock's holder can be found, such as its identity and field managers. Pure. */
import { expiryOf } from '../../../../core/time/expiry.ts';
import type { PodRef } from '../../../../core/facts.ts';
import { isIdentityOfOnePod } from '../../../../core/holder/identity.ts';
import type { LockMemory } from '../../../../core/memory/lock-memory.ts';
import type { LockRef, LockState } from '../../../../core/lock.ts';
import { holderTermOf } from '../../../../core/holder/process.ts';
import { holderPodOf } from '../../../../core/memory/stored.ts';
import { lockRecordOf } from '../../../../core/time/stamps.ts';
import type { Interval } from '../../../../core/time/time.ts';
import type { LockHistoryStore } from '../../../locks/lock-store.ts';
import { isSystemLease } from '../../../../policy/election-locks.ts';

export interface HolderPodClues {
  readonly lock: LockRef;
  readonly identity: string;
  /** The field managers that own the renew time. They are usually named after the holder's program. */
  readonly managers: readonly string[];
  /** A time at which this holder had the lock. If the identity names a node, a pod created there later cannot be the holder. */
  readonly heldMs: number | null;
  readonly isLive: boolean;
  /** Whether the lock has a lease that has not expired, so that its holder seems to renew it. */
  readonly isRenewed?: boolean;
  /** The pod that replicas saw acquire the lock, or have matched to the identity. */
  readonly judged: {
    readonly pod: PodRef;
    readonly state: LockState;
    /** Whether the lock has been written since replicas last recorded a holder's pod. */
    readonly isWrittenSince: boolean;
  } | null;
}

interface RememberedLock {
  readonly lock: LockRef;
  readonly memory: LockMemory;
}

/** The clues to the pod of a lock's present holder. Null if the lock is free. */
export function currentHolderOf(
  { lock, memory }: RememberedLock,
  now: Interval | null,
): HolderPodClues | null {
  const { stored, known } = memory;
  const holderTerm = stored && holderTermOf(stored.state);
  if (stored === null || holderTerm === null) return null;
  const { state } = stored;
  const pod = holderPodOf(stored, known.holderPodFacts);
  const isLive = expiryOf(state, null, now, 0).verdict !== 'expired';
  return {
    lock,
    identity: holderTerm.holder,
    managers: managersOf(memory),
    heldMs: holderTerm.renewedAt,
    isLive,
    isRenewed: isLive && lockRecordOf(state)?.leaseDurationMs != null,
    judged: pod && { pod, state, isWrittenSince: known.holderPodFacts.at(-1)?.version !== state.version },
  };
}

/** The clues to the pod that held a lock under `identity` at `heldMs`. */
export function holderAtTime(
  read: RememberedLock,
  identity: string,
  heldMs: number,
  now: Interval | null,
): HolderPodClues {
  const present = currentHolderOf(read, now);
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
  // An identity that names a node may have been another pod's earlier, so the present holder's pod counts only since it acquired the lock.
  const isSamePod =
    judged !== null &&
    (isIdentityOfOnePod(identity, judged.pod) ||
      heldMs >= (holderTermOf(judged.state)?.acquiredAt ?? Infinity));
  return { ...present, heldMs, judged: isSamePod ? judged : null };
}

/** The clues for the holders of all held locks. It skips the Leases of nodes and API servers, whose holders are not pods. */
export function currentHoldersOf(locks: LockHistoryStore, now: Interval | null): readonly HolderPodClues[] {
  return [...locks.all()].flatMap(
    (each) => (isSystemLease(each.lock) ? null : currentHolderOf(each, now)) ?? [],
  );
}

function managersOf({ stored }: LockMemory): readonly string[] {
  return stored?.state.stamps.entries.filter((each) => each.ownsRenewTime).map((each) => each.manager) ?? [];
}
