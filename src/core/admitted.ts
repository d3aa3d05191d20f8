/**
 * Tracks the writes to a lock that this webhook replica has allowed. Many are never stored: they lose a race, another webhook rejects them,
 * or the admission request had an outdated old object. So an allowed write counts only once the replica sees its change stored, on the
 * object and resource version that the write was made for.
 */
import type { WriteTargetVersion, WriteEffectOnLockMemory, LeaseEndedByOrSuspected } from './decision.ts';
import type { LockState } from './lock.ts';
import { leastSuspiciousDeleter, acquireTimeAndTransitionsOf } from './shared-facts.ts';
import { lockRecordOf } from './stamps.ts';
import { holderAndRenewTimeOf, isSameRenewal, type ObservedStoredLock } from './stored.ts';
import type { MonotonicMs } from './time.ts';

export type AdmittedWrite = WriteEffectOnLockMemory & { readonly at: MonotonicMs };
export type AdmittedTakeoverOrRenewal = Extract<AdmittedWrite, { kind: 'asserted' }>;
export type AdmittedLeaseEndingWrite = Extract<AdmittedWrite, { kind: 'ended' }>;
type Writes = readonly AdmittedWrite[];

export const noAdmittedWrites: Writes = [];

/** LIMIT: at most this many allowed writes of each kind are kept per lock. Writes come one at a time, so only a race leaves several. */
const eachSortMax = 8;
/**
 * LIMIT: an allowed write is forgotten after this time. A watch that is silent for 150 s is replaced by a list, so a write that has not
 * appeared by then was never stored.
 */
const keptMs = 180_000;

/**
 * Adds a write to the list of writes that this replica has allowed. Each kind of write has its own size limit, so that a flood of failing
 * creations cannot push out a deletion.
 */
export function withAdmittedWrite(admitted: Writes, write: AdmittedWrite): Writes {
  const isCreation = (each: AdmittedWrite): boolean => basisOf(each).replaces === 'nothing';
  const alike = admitted.filter((each) => each.kind === write.kind && isCreation(each) === isCreation(write));
  const oldest = alike.length < eachSortMax ? null : alike[0];
  return [...admitted.filter((each) => each !== oldest), write];
}

/**
 * Keeps only the allowed writes that the API server may still store after the given lock state. Writes without a resource version are
 * dropped: they come from audit logs, which show the result of each write before the next write.
 */
export function writesThatMayStillBeStored(admitted: Writes, state: LockState, at: MonotonicMs): Writes {
  const open = admitted.filter((write) => {
    const { uid, replaces } = basisOf(write);
    if (replaces === null || at - write.at > keptMs) return false;
    return replaces === 'nothing' ? uid !== '' && uid !== state.uid : replaces >= (state.version ?? Infinity);
  });
  return open.length === 0 ? noAdmittedWrites : open;
}

/**
 * The writes that this replica has allowed which take or renew the lock for the holder in `state`, and which may have been stored since the
 * lock's `previous` state.
 */
export function admittedTakeoversAndRenewals(
  admitted: Writes,
  previous: ObservedStoredLock | null,
  state: LockState,
): AdmittedTakeoverOrRenewal[] {
  const claims = admitted.filter((write) => write.kind === 'asserted');
  return claims.filter(
    (write) => write.holder === lockRecordOf(state)?.holder && fits(write, previous, state),
  );
}

/**
 * When this replica allowed the takeover or renewal that the given lock state shows, or null if it allowed no such write. The earliest
 * attempt counts, because a retried write may have been stored the first time.
 */
export function renewalAdmittedAt(
  admitted: Writes,
  previous: ObservedStoredLock | null,
  state: LockState,
): MonotonicMs | null {
  if (admitted.length === 0) return null;
  return (
    admittedTakeoversAndRenewals(admitted, previous, state).find((write) =>
      isSameRenewal(write, holderAndRenewTimeOf(state)),
    )?.at ?? null
  );
}

/**
 * Whether a lock without a holder results from a write that this replica allowed, and that created the lock without a holder or updated an
 * already free lock. Such a state is no sign of a missed holder.
 */
export function isFreeLockFromAdmittedWrite(
  admitted: Writes,
  previous: ObservedStoredLock | null,
  state: LockState,
): boolean {
  const vacancies = admitted.filter((write) => write.kind === 'vacant');
  return vacancies.some(
    (write) => write.traces === timesAndTransitionsKeyOf(state) && fits(write, previous, state),
  );
}

/** Whether a lock without a holder results from a forced `lockwarden release` that this replica has allowed. */
export function isFreedByForcedRelease(
  admitted: Writes,
  previous: ObservedStoredLock | null,
  state: LockState,
): boolean {
  const releases = admitted.filter((write) => write.kind === 'vacant' && write.frees === true);
  return isFreeLockFromAdmittedWrite(releases, previous, state);
}

/** A free lock's times and transition count as one string. A holder that took and released the lock unnoticed usually changes it. */
export function timesAndTransitionsKeyOf(state: LockState): string {
  return JSON.stringify([
    holderAndRenewTimeOf(state).renewTime,
    acquireTimeAndTransitionsOf(lockRecordOf(state)),
  ]);
}

/**
 * Who deleted, released or shortened the lock in the given state, according to the writes that this replica has allowed; null if there is
 * no such write. Of several allowed writes any may be the stored one, so the least suspicious writer counts.
 */
export function whoEndedLease(
  admitted: Writes,
  last: LockState,
  how?: 'deleted' | 'emptied',
): LeaseEndedByOrSuspected | null {
  const enders = admittedLeaseEndingWrites(admitted)
    .filter(({ isEmptying }) => how === undefined || how === (isEmptying ? 'emptied' : 'deleted'))
    .filter(({ state }) => isSameLockVersion(state, last))
    .map(({ attribution }) => attribution);
  return enders.length === 0 ? null : enders.reduce(leastSuspiciousDeleter);
}

/**
 * The newest lock state that any of the given deletions and releases had as the old object of its admission request. Null if all of those
 * are older than `shown`, the lock's last watched state.
 */
export function newestOldObjectOfLeaseEndingWrites(
  ends: readonly AdmittedLeaseEndingWrite[],
  shown: LockState | null,
): LockState | null {
  let last: LockState | null = null;
  for (const { state } of ends)
    if ((state.version ?? Infinity) >= ((last ?? shown)?.version ?? 0)) last = state;
  return last;
}

export function admittedLeaseEndingWrites(admitted: Writes): AdmittedLeaseEndingWrite[] {
  return admitted.filter((write) => write.kind === 'ended');
}

export function isSameLockVersion(a: LockState, b: LockState): boolean {
  if (a.uid !== b.uid || !isSameRenewal(holderAndRenewTimeOf(a), holderAndRenewTimeOf(b))) return false;
  return a.version === null || b.version === null || a.version === b.version;
}

function basisOf(write: AdmittedWrite): WriteTargetVersion {
  return write.kind === 'ended' ? { uid: write.state.uid, replaces: write.state.version } : write;
}

/** Whether a write can have led from the previous to the current lock state, going by the uid and resource version that it replaces. */
function fits(
  { uid, replaces }: WriteTargetVersion,
  previous: ObservedStoredLock | null,
  state: LockState,
): boolean {
  if (uid !== '' && uid !== state.uid) return false;
  if (replaces === 'nothing') return previous?.state.uid !== state.uid;
  if (replaces === null || state.version === null) return true;
  return replaces >= (previous?.state.version ?? 0) && replaces < state.version;
}
