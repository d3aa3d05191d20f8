/**
 * Dates a lease by its stamp, the time in `managedFields`, if its renew time is wrong. A replica counts a lease from the write that it saw,
 * whatever renew time that stored, but `explain` has seen no write. Pure.
 */
import type { RenewalObservation } from '../../core/facts.ts';
import type { LockState } from '../../core/lock.ts';
import { unstampedRenewalSince } from '../../core/memory/unstamped.ts';
import { expiryOf } from '../../core/time/expiry.ts';
import { lastRenewalStamp, lockRecordOf } from '../../core/time/stamps.ts';
import { monotonicMs, stampResolutionMs, type Interval } from '../../core/time/time.ts';

interface Circumstances {
  readonly now: Interval;
  readonly toleranceMs: number;
  /** When lockwarden was installed. No replica has seen an earlier write. */
  readonly installedAtMs: number | undefined;
}

/**
 * Copies the lock with the stamp of its last renewal as the renew time. Null if that is not needed, because the written renew time is
 * neither ahead of the stamp nor leaves the lease's age without an upper bound. Also null if the copy's lease is not live.
 */
export function datedByWrite(
  state: LockState,
  { now, toleranceMs, installedAtMs = 0 }: Circumstances,
): LockState | null {
  const record = lockRecordOf(state);
  const at = lastRenewalStamp(state);
  if (record?.renewTime == null || at === null || at < installedAtMs) return null;
  // If somebody else has set the time back, that may have been no renewal (E12 in docs/development/evidence.md).
  if (!state.stamps.entries.some((each) => each.ownsRenewTime && each.ownsHolder)) return null;
  const expiry = expiryOf(state, null, now, toleranceMs);
  const isAhead = (record.renewTime.at ?? 0) > at + stampResolutionMs + toleranceMs;
  const isAgeUnbounded = expiry.verdict === 'doubt' && expiry.ageMs.max === Infinity;
  if (!isAhead && !isAgeUnbounded) return null;
  const renewTime = { ...record.renewTime, at };
  const dated: LockState = { ...state, reading: { kind: 'record', record: { ...record, renewTime } } };
  return expiryOf(dated, null, now, toleranceMs).verdict === 'live' ? dated : null;
}

/** What a replica that started now would know of a lock without stamps: only that its renewal is no older than its renew time. */
export function observedAtStart(state: LockState, now: Interval): RenewalObservation | null {
  const at = monotonicMs(0);
  const since = unstampedRenewalSince({ state, source: 'list', at, serverNow: now });
  if (since === -Infinity) return null;
  return { ageMs: { min: 0, max: at - since }, stampedAt: null, isOfEarlierRenewal: true };
}
