/**
 * The writes that a replica has allowed. Many are never stored: they lose a race, another webhook rejects them, or the API server has shown
 * an old object. So an admitted write counts only when the change that it would make is seen, on the object and version that it was made for.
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

/** LIMIT: writes to one lock come one at a time; eight of one sort are already a race among eight candidates. */
const eachSortMax = 8;
/** LIMIT: a watch that shows nothing for 150 s is replaced by a list. A write that has not shown after that was not stored. */
const keptMs = 180_000;

/** Adds an allowed write. Each kind of write has its own limit, so that a flood of failing creations cannot push out a deletion. */
export function withAdmittedWrite(admitted: Writes, write: AdmittedWrite): Writes {
  const isCreation = (each: AdmittedWrite): boolean => basisOf(each).replaces === 'nothing';
  const alike = admitted.filter((each) => each.kind === write.kind && isCreation(each) === isCreation(write));
  const oldest = alike.length < eachSortMax ? null : alike[0];
  return [...admitted.filter((each) => each !== oldest), write];
}

/**
 * The allowed writes that the API server may still store after `state`. Some audit logs have no resource versions, but show each write
 * before the next one.
 */
export function writesThatMayStillBeStored(admitted: Writes, state: LockState, at: MonotonicMs): Writes {
  const open = admitted.filter((write) => {
    const { uid, replaces } = basisOf(write);
    if (replaces === null || at - write.at > keptMs) return false;
    return replaces === 'nothing' ? uid !== '' && uid !== state.uid : replaces >= (state.version ?? Infinity);
  });
  return open.length === 0 ? noAdmittedWrites : open;
}

/** The allowed takeovers and renewals that name the holder in `state`, and may have been stored since `previous`. */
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
 * When this replica allowed the takeover or renewal that `state` shows. The earliest attempt counts, because a retried write may have been
 * stored the first time.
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

/** Whether the free lock in `state` results from a write that this replica allowed, and that found the lock free or created it free. */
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

/** Whether the free lock in `state` is the result of a forced release. */
export function isFreedByForcedRelease(
  admitted: Writes,
  previous: ObservedStoredLock | null,
  state: LockState,
): boolean {
  const releases = admitted.filter((write) => write.kind === 'vacant' && write.frees === true);
  return isFreeLockFromAdmittedWrite(releases, previous, state);
}

/** The renew time, acquire time and transition count of a free lock, as one text. A holder that came and went usually changes them. */
export function timesAndTransitionsKeyOf(state: LockState): string {
  return JSON.stringify([
    holderAndRenewTimeOf(state).renewTime,
    acquireTimeAndTransitionsOf(lockRecordOf(state)),
  ]);
}

/**
 * Who deleted, released or shortened the lock in its state `last`. Null if this replica allowed no such write. If it allowed several, any
 * may be the stored one, so the least suspicious author counts.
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

/** The newest lock state that one of the allowed deletions or releases in `ends` was reviewed on. Null if all are older than `shown`. */
export function newestLockStateBeforeEnding(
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

/** Whether a write was made for the object of `state`, and for a version from `previous` up to the one before `state`. */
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
