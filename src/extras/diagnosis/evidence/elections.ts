/** Reads what a lock object reveals about its past holders. */
import { describeLock, type LockRef, type LockState } from '../../../core/lock.ts';
import { showsRenewal } from '../../../core/holder/running-election.ts';
import { lastRenewalStamp, lockRecordOf } from '../../../core/time/stamps.ts';
import { isKubectlOrLockwarden } from '../../../history/event.ts';
import { leaseExpiryToleranceMs } from '../../../history/term.ts';
import { truncatedIdentity, newLoss, type DiagnosisEvidence } from './evidence.ts';
import { guessHolderPod } from './pod-facts.ts';
import { roundingMs } from './timing.ts';

/** Adds the holder's acquisition, and a loss if the lock is free or has expired at `nowMs`. */
export function addLockEvidence(
  evidence: DiagnosisEvidence,
  ref: LockRef,
  state: LockState,
  nowMs: number,
): void {
  const record = lockRecordOf(state);
  const stamp = lastRenewalStamp(state);
  if (record === null || stamp === null) return;
  const { leaseDurationMs: leaseMs, transitions } = record;
  const holder = truncatedIdentity(record.holder);
  const lock = describeLock(ref);
  const acquiredMs = record.acquireTime?.at ?? null;
  const renewedMs = record.renewTime?.at ?? null;
  const isClockOff = renewedMs !== null && Math.abs(renewedMs - stamp) > 2 * roundingMs;
  const atMs = isClockOff ? stamp : (renewedMs ?? stamp);
  if (holder === null) {
    const byOutsider = state.stamps.entries.some(
      (each) => each.ownsRenewTime && isKubectlOrLockwarden(each.manager),
    );
    const ending = byOutsider ? 'freed' : 'released';
    if (acquiredMs !== null)
      evidence.losses.push(newLoss({ lock, ending, atMs, releasedMs: atMs, vacantMs: nowMs }));
    return;
  }
  if (leaseMs === null) return;
  const isElection = acquiredMs !== null && showsRenewal(record);
  const pod = guessHolderPod(lock, holder);
  if (isElection && !isClockOff) {
    evidence.acquisitions.push({
      lock,
      atMs: acquiredMs,
      untilMs: atMs,
      holder,
      pod,
      isElection,
      isLogged: false,
    });
    const replaced = { lock, atMs: acquiredMs, leaseMs, isElection, next: { holder, atMs: acquiredMs } };
    if ((transitions ?? 0) > 0) evidence.losses.push(newLoss({ ...replaced, ending: 'replaced' }));
  }
  if (nowMs - atMs <= leaseMs + leaseExpiryToleranceMs) return;
  const known = { lock, holder, leaseMs, atMs, heldMs: atMs, isElection, isClockOff };
  evidence.losses.push(newLoss({ ...known, ending: 'expired', isLastRenewal: true, vacantMs: nowMs }));
}
