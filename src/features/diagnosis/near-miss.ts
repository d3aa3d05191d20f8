/** Detects a near miss: a leader kept its lock, but one interval between its renewals took more than half of its lease. Pure. */
import type { LockState } from '../../core/lock.ts';
import { formatDurationInSeconds } from '../../core/message.ts';
import { serverTimeOfLastRenewal, lockRecordOf } from '../../core/stamps.ts';
import { serverTimestampResolutionMs } from '../../core/time.ts';

export const lockNearlyLostEventReason = 'LockNearlyLost';

/** `leaseMs` is the duration that the first of the two renewals set. */
export interface IntervalBetweenRenewals {
  readonly gapMs: number;
  readonly leaseMs: number;
}

/** LIMIT: one missed renewal doubles the usual interval, whereas client-go's jitter of 120 % makes it at most 1.4 times as long. */
const unusualFactor = 1.75;
/** LIMIT: one or two short intervals may come from an extra write, so they do not show the usual one. */
export const minSamplesForUsualRenewalInterval = 3;

/**
 * Null if `after` is no renewal, or the interval cannot be measured.
 *
 * A watch may lag, so arrival times are unreliable. The holder's renewTime is exact, but is trusted only as far as the timestamps in
 * managedFields confirm it. `observedMs` stands in for missing timestamps.
 */
export function measureIntervalBetweenRenewals(
  before: LockState,
  after: LockState,
  observedMs: number | null = null,
): IntervalBetweenRenewals | null {
  const [first, second] = [lockRecordOf(before), lockRecordOf(after)];
  if (first?.holder == null || first.leaseDurationMs === null || second?.holder !== first.holder) return null;
  // Some clients release a lock by shortening its lease.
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

/** The leader annotation of a ConfigMap or Endpoints lock has only whole seconds. */
export function hasSubsecondPrecision(ms: number): boolean {
  return ms % 1_000 !== 0;
}

/** An expired lock is reported separately. */
export function didRenewalTakeMostOfLease({ gapMs, leaseMs }: IntervalBetweenRenewals): boolean {
  return gapMs > leaseMs / 2 && gapMs < leaseMs;
}

/** Some clients always renew late, which is no trouble. */
export function isUnusuallyLongRenewalInterval({ gapMs }: IntervalBetweenRenewals, usualMs: number): boolean {
  return gapMs >= unusualFactor * usualMs;
}

export function describeNearlyLostLock({ gapMs, leaseMs }: IntervalBetweenRenewals, usualMs: number): string {
  return `its holder kept it, but once did not renew for ${formatDurationInSeconds(gapMs)} of its lease of ${formatDurationInSeconds(leaseMs)}; it usually renews every ${formatDurationInSeconds(usualMs)}`;
}

export const nearlyLostLockAdvice =
  'If other locks had a gap then too, check etcd and the API servers; otherwise the pod’s CPU limit and restarts. A longer lease and renew deadline outlast such a pause.';
