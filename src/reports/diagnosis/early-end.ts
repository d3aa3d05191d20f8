/**
 * Finds the stored writes that ended a live lease. It does not ask whether the rules would have rejected, so a mistake in the rules cannot
 * hide a write from it. Pure.
 */
import {
  isDeletionOfLease,
  mergeEndedLeaseWithSharedFact,
  type EndedLeaseWithSharedFacts,
} from '../../core/ending.ts';
import type { LockMemory } from '../../core/lock-memory.ts';
import type { LockState } from '../../core/lock.ts';
import { isByAnotherFieldManager, lockRecordOf } from '../../core/stamps.ts';
import type { ObservedStoredLock } from '../../core/stored.ts';
import { lockWriteKindOf } from '../../core/transition.ts';
import type { LeaseEndingWriteKind } from '../records/bypass.ts';
import { classifyNonHolderFieldManager } from '../history/event.ts';
import {
  remainingLeaseAtWrite,
  managedFieldsTimeOfWrite,
  type WatchEventArrivalTime,
} from './watched-write.ts';

export interface EarlyLeaseEnd {
  readonly change: LeaseEndingWriteKind;
  /** The holder whose lease was live. */
  readonly holder: string;
  /** How much longer that lease would have lasted. */
  readonly leftMs: number;
  /** When the write was made, in the API server's time. */
  readonly atMs: number;
  /** Whether the write is known not to be the holder's. False if a holder that steps down would leave the same stored versions. */
  readonly isForeign: boolean;
}

/** One watch event: the lock before and after it. Null means that there is no object. */
export interface LockBeforeAndAfterWrite {
  readonly before: ObservedStoredLock | null;
  readonly after: LockState | null;
  /** The last lease and who ended it early, if `before` no longer shows that lease. */
  readonly ending: EndedLeaseWithSharedFacts | null;
}

/** The early end of a lease that this replica's watch has shown. The facts that replicas share may tell who caused it. */
export function earlyLeaseEndSeenByWatch(
  { ending, known: { deleted } }: LockMemory,
  { at }: WatchEventArrivalTime,
): EndedLeaseWithSharedFacts | null {
  return (
    ending &&
    mergeEndedLeaseWithSharedFact(
      ending,
      deleted && isDeletionOfLease(deleted, ending.promise.state) ? deleted : null,
      at,
    )
  );
}

export function detectEarlyLeaseEnd(
  stored: LockBeforeAndAfterWrite,
  arrival: WatchEventArrivalTime,
): EarlyLeaseEnd | null {
  const { before, after, ending } = stored;
  const change = ending === null ? changeOf(stored) : secondStepOf(stored, ending);
  const promise = ending?.promise ?? before;
  if (change === null || promise?.holder == null) return null;
  const stamp = managedFieldsTimeOfWrite(before?.state ?? null, after);
  const { isLive, leftMs } = remainingLeaseAtWrite(promise, after, stamp, arrival);
  if (!isLive) return null;
  const isForeign =
    change === 'takeover' || ending?.by === 'other' || isWriteByForeignFieldManager(promise.state, after);
  const atMs = Math.floor(Math.max(0, Math.min(stamp ?? Infinity, arrival.serverMs)));
  return { change, holder: promise.holder, leftMs, atMs, isForeign };
}

/** How the write has ended the lease in `before`. Null if it leaves that lease intact, or if there is none. */
function changeOf({ before, after }: LockBeforeAndAfterWrite): LeaseEndingWriteKind | null {
  // With a finalizer, the deletion was checked when it began, perhaps by a replica that has gone since.
  if (before === null || (after === null && before.state.terminating)) return null;
  if (lockRecordOf(after) === null) return 'delete';
  const transition = lockWriteKindOf({ operation: 'UPDATE', before: before.state, after });
  switch (transition) {
    case 'takeover':
    case 'release':
    case 'shorten':
    case 'strip-timing':
      return transition;
    default:
      return null;
  }
}

/**
 * The second step of a theft: a write that takes a lock whose live lease was ended before, as by a deletion. Null if the holder itself had
 * ended the lease, or if it takes the lock back. A deletion that is attributed to `system` is no excuse, because a faster replica
 * publishes that attribution as soon as it has seen this very write.
 */
function secondStepOf(
  { before, after }: LockBeforeAndAfterWrite,
  { promise, by }: EndedLeaseWithSharedFacts,
): LeaseEndingWriteKind | null {
  const record = lockRecordOf(after);
  if (record === null || record.holder === promise.holder || by === 'holder') return null;
  if (lockRecordOf(before?.state ?? null) === null) return 'create';
  return by === 'other' && record.holder !== null ? 'takeover' : null;
}

/**
 * Whether a field manager other than the holder's made the write. lockwarden's own early releases do not count, because they are handovers.
 */
export function isWriteByForeignFieldManager(promised: LockState, after: LockState | null): boolean {
  const isOwnRelease = after?.stamps.entries.some(
    ({ manager, ownsHolder }) => ownsHolder && classifyNonHolderFieldManager(manager) === 'lockwarden',
  );
  return isOwnRelease !== true && isByAnotherFieldManager(promised, after);
}
