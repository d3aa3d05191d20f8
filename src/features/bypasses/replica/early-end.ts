/**
 * Detects stored writes that ended a holder's lease before it expired. The detection does not use the webhook's rules, so a mistake in
 * those rules cannot hide a theft from it. Pure.
 */
import { isDeletionOfLease, mergeTombstone, type MergedTombstone } from '../../../core/memory/tombstone.ts';
import type { LockMemory } from '../../../core/memory/lock-memory.ts';
import type { LockState } from '../../../core/lock.ts';
import { isByAnotherManager, lockRecordOf } from '../../../core/time/stamps.ts';
import type { ObservedStoredLock } from '../../../core/memory/stored.ts';
import { lockWriteKindOf } from '../../../core/transition.ts';
import type { LeaseEndingWriteKind } from '../bypass.ts';
import { classifyManager } from '../../../history/event.ts';
import { remainingLeaseAtWrite, writeStampOf, type WatchArrival } from '../../../history/watched-write.ts';

interface EarlyLeaseEnd {
  readonly change: LeaseEndingWriteKind;
  readonly holder: string;
  /** How much longer the lease would have lasted. */
  readonly leftMs: number;
  /** When the write was made, in Unix milliseconds by the API server's clock. */
  readonly atMs: number;
  /** Known to come from somebody other than the holder. False if a holder that steps down would have left the same versions. */
  readonly isForeign: boolean;
}

/** One watch event. A null state means that the object does not exist. */
interface StoredChange {
  readonly before: ObservedStoredLock | null;
  readonly after: LockState | null;
  /** Set if an earlier write, such as a deletion or a release, has already removed the lease from the object. */
  readonly tombstone: MergedTombstone | null;
}

/** The record of a lease that this replica's watch saw end early, if any. For a deletion, another replica may have shared who did it. */
export function watchedTombstoneOf(
  { tombstone, known: { deleted } }: LockMemory,
  { at }: WatchArrival,
): MergedTombstone | null {
  if (tombstone === null) return null;
  const isOfSameLease = deleted !== null && isDeletionOfLease(deleted, tombstone.promise.state);
  return mergeTombstone(tombstone, isOfSameLease ? deleted : null, at);
}

/** Describes how a stored write ended a live lease. Null if it did not. */
export function detectEarlyLeaseEnd(stored: StoredChange, arrival: WatchArrival): EarlyLeaseEnd | null {
  const { before, after, tombstone } = stored;
  const change = tombstone === null ? changeOf(stored) : secondStepOf(stored, tombstone);
  const lastHeld = tombstone?.promise ?? before;
  if (change === null || lastHeld?.holder == null) return null;
  const stamp = writeStampOf(before?.state ?? null, after);
  const { isLive, leftMs } = remainingLeaseAtWrite(lastHeld, after, stamp, arrival);
  if (!isLive) return null;
  const isForeign =
    change === 'takeover' || tombstone?.by === 'other' || isByForeignManager(lastHeld.state, after);
  const atMs = Math.floor(Math.max(0, Math.min(stamp ?? Infinity, arrival.serverMs)));
  return { change, holder: lastHeld.holder, leftMs, atMs, isForeign };
}

/** How a write ended the lease. Null if it leaves the lease intact, or if the lock did not exist. */
function changeOf({ before, after }: StoredChange): LeaseEndingWriteKind | null {
  // With a finalizer, the DELETE was checked when the deletion began, perhaps by a replica that no longer runs. So the final removal does
  // not count.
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
 * Detects a write that takes a lock after an earlier write ended the live lease. Null if the holder itself ended the lease, or takes the
 * lock back. A deletion attributed to `system` counts too, because a faster replica publishes that attribution as soon as it has seen this
 * very write.
 */
function secondStepOf(
  { before, after }: StoredChange,
  { promise, by }: MergedTombstone,
): LeaseEndingWriteKind | null {
  const record = lockRecordOf(after);
  if (record === null || record.holder === promise.holder || by === 'holder') return null;
  if (lockRecordOf(before?.state ?? null) === null) return 'create';
  return by === 'other' && record.holder !== null ? 'takeover' : null;
}

/**
 * Whether another field manager than the holder's made the write. False for lockwarden's own early release, which is an intended handover.
 */
export function isByForeignManager(before: LockState, after: LockState | null): boolean {
  const isOwnRelease = after?.stamps.entries.some(
    ({ manager, ownsHolder }) => ownsHolder && classifyManager(manager) === 'lockwarden',
  );
  return isOwnRelease !== true && isByAnotherManager(before, after);
}
