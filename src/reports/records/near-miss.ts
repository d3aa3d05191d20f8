/** A near miss: a leader kept its lock, but one gap between its renewals took most of its lease. Replicas and commands share this. Pure. */
import type { LockState } from '../../core/lock.ts';
import { formatDurationInSeconds } from '../../core/message.ts';
import { serverTimeOfLastRenewal, lockRecordOf } from '../../core/stamps.ts';
import { serverTimestampResolutionMs } from '../../core/time.ts';

/** The reason of the Event that a replica records on the lock. */
export const lockNearlyLostEventReason = 'LockNearlyLost';

/** The time between two renewals of one holder, and the lease that the first one promised. */
export interface IntervalBetweenRenewals {
  readonly gapMs: number;
  readonly leaseMs: number;
}

/** LIMIT: one missed renewal doubles a gap. With client-go's jitter of 120 %, the longest gap is 1.4 times the usual one. */
const unusualFactor = 1.75;
/** LIMIT: one or two short gaps may come from an extra write. Three show the holder's rhythm. */
export const minSamplesForUsualRenewalInterval = 3;

/**
 * The gap between two successive states. Null if the second is no renewal, or if the gap cannot be measured.
 *
 * The arrival of events says nothing, because a watch may lag. The holder's own times are exact, but count only as far as the API server's
 * stamps confirm them. `observedMs` replaces the stamps of a lock that has none.
 */
export function measureIntervalBetweenRenewals(
  before: LockState,
  after: LockState,
  observedMs: number | null = null,
): IntervalBetweenRenewals | null {
  const [first, second] = [lockRecordOf(before), lockRecordOf(after)];
  if (first?.holder == null || first.leaseDurationMs === null || second?.holder !== first.holder) return null;
  // A shorter lease is how some clients release.
  if (before.uid !== after.uid || (second.leaseDurationMs ?? 0) < first.leaseDurationMs) return null;
  if (first.renewTime?.at == null || second.renewTime?.at == null) return null;
  const writtenMs = second.renewTime.at - first.renewTime.at;
  const [from, to] = [serverTimeOfLastRenewal(before), serverTimeOfLastRenewal(after)];
  const serverMs = from === null || to === null ? observedMs : to - from;
  if (serverMs === null || writtenMs === 0) return null;
  const isExact =
    hasSubsecondPrecision(second.renewTime.at) &&
    Math.abs(writtenMs - serverMs) <= serverTimestampResolutionMs;
  const gapMs = Math.max(0, isExact ? writtenMs : serverMs - serverTimestampResolutionMs);
  return { gapMs, leaseMs: first.leaseDurationMs };
}

/** Whether a time has a fraction of a second. The times of locks in annotations have none. */
export function hasSubsecondPrecision(ms: number): boolean {
  return ms % 1_000 !== 0;
}

/** A gap that outlasts the lease is no near miss: the lock has expired, and is reported as such. */
export function didRenewalTakeMostOfLease({ gapMs, leaseMs }: IntervalBetweenRenewals): boolean {
  return gapMs > leaseMs / 2 && gapMs < leaseMs;
}

/** Whether a gap is much longer than the holder's usual one. Some clients always renew late in their lease, which is no sign of trouble. */
export function isUnusuallyLongRenewalInterval({ gapMs }: IntervalBetweenRenewals, usualMs: number): boolean {
  return gapMs >= unusualFactor * usualMs;
}

export function describeNearlyLostLock({ gapMs, leaseMs }: IntervalBetweenRenewals, usualMs: number): string {
  return `its holder kept it, but once did not renew for ${formatDurationInSeconds(gapMs)} of its lease of ${formatDurationInSeconds(leaseMs)}; it usually renews every ${formatDurationInSeconds(usualMs)}`;
}

export const nearlyLostLockAdvice =
  'If other locks had a gap then too, check etcd and the API servers; otherwise the pod’s CPU limit and restarts. A longer lease and renew deadline outlast such a pause.';
