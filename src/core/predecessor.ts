/** Finds the promise that still guards a lock's name. The watch may lag, and another webhook may refuse a write that was allowed here. */
import { attributed, neverHeld, restored, type DeletedLock } from './deleted-lock.ts';
import type { LockState, LockWrite } from './lock.ts';
import type { ResourceVersion } from './resource-version.ts';
import { deletedState, type LockFacts } from './shared-facts.ts';
import { recordOf } from './stamps.ts';
import { samePair, type Stored } from './stored.ts';
import type { Interval, MonotonicMs } from './time.ts';

/** LIMIT: the creation time is up to a second early, and a watch that works shows an object within milliseconds. */
const shownWithinMs = 2_000;

/** A part of `LockMemory`. */
interface Known {
  readonly stored: Stored | null;
  readonly pending: readonly { readonly renews: boolean; readonly at: MonotonicMs }[];
  readonly allowedDeletion: DeletedLock | null;
  readonly deletedLock: DeletedLock | null;
  readonly heldAt: ResourceVersion;
  readonly known: LockFacts;
}

/** The lock that a write would replace, if that was deleted, or was emptied by a requester under suspicion. */
export function predecessorOf(
  memory: Known,
  write: LockWrite,
  at: MonotonicMs,
  serverNow: Interval | null,
): DeletedLock | null {
  const ended = deletedLockFor(memory, write, at);
  return ended === null || mayBeTakenAgain(memory, ended, write.before, serverNow) ? null : ended;
}

function deletedLockFor(memory: Known, write: LockWrite, at: MonotonicMs): DeletedLock | null {
  const { deletedLock, stored, known, heldAt } = memory;
  // If the lock was renewed since, the write was not stored. The renewal may have come during a lookup, before the write was admitted.
  const ended = memory.allowedDeletion?.stored;
  const allowedDeletion =
    heldAt > (ended?.state.version ?? ended?.version ?? 0) ? null : memory.allowedDeletion;
  // The name is free, or belongs to another object: the deletion took place, though the watch has not shown it yet. A request
  // to create the name proves nothing: it arrives here before the API server reports that the object exists.
  const isReplaced = (uid: string): boolean => write.operation === 'CREATE' || write.before?.uid !== uid;
  if (allowedDeletion !== null && isReplaced(allowedDeletion.stored.state.uid))
    return attributed(allowedDeletion, known.deleted);
  if (allowedDeletion?.isEmptying === true && isEmptied(write.before, allowedDeletion.stored.state))
    return attributed(allowedDeletion, known.deleted);
  const fact = known.deleted;
  if (fact !== null && isEmptied(write.before, deletedState(fact)))
    return { ...restored(fact, at), seen: true };
  if (fact === null || stored?.state.uid !== fact.uid || !isReplaced(fact.uid)) return deletedLock;
  const replaced = { ...restored(fact, at), seen: true };
  return samePair(stored, replaced.stored) ? { ...replaced, stored } : replaced;
}

/**
 * Whether the lock may have had a holder since it was deleted, by a write that the watch has yet to show. The record cannot tell: a thief
 * can make up the traces of a holder, and some releases leave none. So the watch must certainly be behind, or the write admitted here.
 */
function mayBeTakenAgain(
  { pending, stored: shown }: Known,
  { stored }: DeletedLock,
  now: LockState | null,
  serverNow: Interval | null,
): boolean {
  if (now === null || now.uid === stored.state.uid) return false;
  const existsMs = (serverNow?.min ?? -Infinity) - (now.createdAt ?? Infinity);
  if (shown?.state.uid !== now.uid && existsMs > shownWithinMs) return true;
  return !neverHeld(recordOf(now)) && pending.some((each) => !each.renews && each.at > stored.since.max);
}

/** Whether `now` is a later version of the same object, in which the lock is released or its lease is shortened. */
function isEmptied(now: LockState | null, then: LockState): boolean {
  if (now?.uid !== then.uid || (now.version ?? 0) <= (then.version ?? 0)) return false;
  return recordOf(now)?.holder == null || isCutShort(then, now);
}

/** Whether `after` shortens the lease of the same holder. That does not count as a renewal. */
export function isCutShort(before: LockState | undefined, after: LockState): boolean {
  const [then, now] = [recordOf(before ?? null), recordOf(after)];
  if (then === null || now === null || before?.uid !== after.uid || then.holder !== now.holder) return false;
  return (now.leaseDurationMs ?? Infinity) < (then.leaseDurationMs ?? 0);
}
