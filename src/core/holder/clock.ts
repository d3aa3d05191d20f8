/** Tells from a stored lock how far its holder's clock is behind the API server's. */
import {
  isSameAcquireTime,
  releasedLeaseDurationMs,
  type ClientWrittenTime,
  type LockState,
} from '../lock.ts';
import type { ObservedStoredLock } from '../memory/stored.ts';
import { lockRecordOf, renewTimeStampOf, startOfLease } from '../time/stamps.ts';
import { stampResolutionMs, type ServerMs } from '../time/time.ts';
import { isKubectl } from './running-election.ts';

/**
 * How far the holder's clock was at least behind at its last write. 0 if the lock does not show that. `renewedAt` is the stamp of the last
 * renewal, if a watch has shown it.
 */
export function holderClockBehindMs(state: LockState | null, renewedAt: ServerMs | null = null): number {
  if (state === null || (renewedAt === null && mayHaveStampOfOtherWrite(state))) return 0;
  return behindAtMs(state, renewedAt ?? stampOfTime(state));
}

/** How far the holder's clock is behind if its last write has set the time. That is a suspicion, which only a renewal can confirm. */
export function suspectedClockBehindMs(state: LockState): number {
  return behindAtMs(state, stampOfTime(state));
}

/** Whether a later state has a new time from the same holder. */
export function isRenewalOf(before: LockState, after: LockState): boolean {
  const isSameHolder = lockRecordOf(before)?.holder === lockRecordOf(after)?.holder;
  return isSameHolder && lastWrittenTime(before)?.raw !== lastWrittenTime(after)?.raw;
}

/**
 * Whether the lock's stamp may be from a write that did not set the time. A field manager has one stamp for all its fields, so a program
 * that has abandoned a lock moves the stamp whenever it changes the object's labels or data.
 */
export function mayHaveStampOfOtherWrite(state: LockState): boolean {
  const stamp = stampOfTime(state);
  if (stamp === null || stamp <= (state.createdAt ?? -Infinity)) return false;
  const owners = state.stamps.entries.filter((each) => each.ownsRenewTime || each.ownsHolder);
  return owners.some(({ at, ownsMetadata, ownsContent }) => at === stamp && (ownsMetadata ?? ownsContent));
}

function stampOfTime(state: LockState): ServerMs | null {
  return renewTimeStampOf(state.stamps) ?? startOfLease(state).stamp;
}

function behindAtMs(state: LockState, stamp: ServerMs | null): number {
  if (!showsHoldersClock(state)) return 0;
  const time = lastWrittenTime(state);
  if (time?.at == null || stamp === null || mayBeRestored(state, stamp)) return 0;
  const roundingMs = /[.,]\d/.test(time.raw) ? 0 : stampResolutionMs;
  return Math.max(0, stamp - time.at - roundingMs);
}

/**
 * Like `holderClockBehindMs`, for a lock that a replica watches. `stampedAt` dates the last write that changed the holder or the renew time.
 * It is ignored if another write has set the time: the holder renews only its acquire time, or another field manager changed only the holder.
 */
export function observedClockBehindMs({ state, stampedAt, term }: ObservedStoredLock): number {
  const acquireTime = lockRecordOf(state)?.acquireTime ?? null;
  const hasMoved = !isSameAcquireTime(term.acquireTime, acquireTime?.raw ?? null);
  const usesAcquireTime = lastWrittenTime(state) === acquireTime;
  const isOfOtherWrite = usesAcquireTime ? hasMoved : (stampedAt ?? 0) > (stampOfTime(state) ?? Infinity);
  return holderClockBehindMs(state, isOfOtherWrite ? null : stampedAt);
}

/** False if a person has written the time, or if the holder may have released the lock by shortening its lease. */
function showsHoldersClock(state: LockState): boolean {
  const isByPerson = state.stamps.entries.some((each) => each.ownsRenewTime && isKubectl(each.manager));
  return !isByPerson && lockRecordOf(state)?.leaseDurationMs !== releasedLeaseDurationMs;
}

/** The renew time, unless that may be the last holder's: some clients take a lock with only a new acquire time. */
function lastWrittenTime(state: LockState): ClientWrittenTime | null {
  const { renewTime = null, acquireTime = null, leaseDurationMs = null } = lockRecordOf(state) ?? {};
  if (renewTime?.at == null || acquireTime?.at == null) return renewTime ?? acquireTime;
  const isOlderThanLock = renewTime.at + (leaseDurationMs ?? 0) < (state.createdAt ?? -Infinity);
  return acquireTime.at > renewTime.at && !isOlderThanLock ? acquireTime : renewTime;
}

/** Whether the lock was created with the record of an earlier renewal, as from a backup, and has not been renewed since. */
function mayBeRestored(state: LockState, stamp: ServerMs): boolean {
  const { renewTime = null, acquireTime = null } = lockRecordOf(state) ?? {};
  const showsRenewal = (renewTime?.at ?? -Infinity) > (acquireTime?.at ?? Infinity);
  return showsRenewal && state.createdAt !== null && stamp <= state.createdAt;
}
