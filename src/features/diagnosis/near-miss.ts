/**
 * Detects a near miss: a leader kept its lock, but one interval between its renewals took more than half of its lease. Both the replicas
 * and the CLI use this file. Pure.
 */
import type { LockState } from '../../core/lock.ts';
import { formatDurationInSeconds } from '../../core/message.ts';
import { serverTimeOfLastRenewal, lockRecordOf } from '../../core/stamps.ts';
import { serverTimestampResolutionMs } from '../../core/time.ts';

export const lockNearlyLostEventReason = 'LockNearlyLost';

/** The interval between two renewals by one holder, and the lease duration that the first of the two renewals set. */
export interface IntervalBetweenRenewals {
  readonly gapMs: number;
  readonly leaseMs: number;
}

/**
 * LIMIT: a renewal interval counts as unusually long from 1.75 times the holder's usual interval. One missed renewal doubles the interval,
 * whereas client-go's jitter of 120 % makes it at most 1.4 times the usual interval.
 */
const unusualFactor = 1.75;
/** LIMIT: one or two short intervals may come from an extra write, so they do not show the holder's usual interval. */
export const minSamplesForUsualRenewalInterval = 3;

/**
 * Measures the interval between the renewals in two successive versions of a lock. Null if the second version is no renewal, or if the
 * interval cannot be measured.
 *
 * The arrival times of watch events are unreliable, because a watch may lag. The holder's renewTime values are exact, but are trusted only
 * as far as the API server's managedFields timestamps confirm them. For a lock without such timestamps, `observedMs` is used in their
 * place.
 */
export function measureIntervalBetweenRenewals(
  before: LockState,
  after: LockState,
  observedMs: number | null = null,
): IntervalBetweenRenewals | null {
  const [first, second] = [lockRecordOf(before), lockRecordOf(after)];
  if (first?.holder == null || first.leaseDurationMs === null || second?.holder !== first.holder) return null;
  // A write that shortens the lease is not counted as a renewal, because some clients release a lock that way.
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

/**
 * Whether a timestamp has a fraction of a second. Timestamps in the leader annotation of a ConfigMap or Endpoints lock have only whole
 * seconds.
 */
export function hasSubsecondPrecision(ms: number): boolean {
  return ms % 1_000 !== 0;
}

/** Whether a renewal took more than half of the lease, but less than all of it. An expired lock is reported separately. */
export function didRenewalTakeMostOfLease({ gapMs, leaseMs }: IntervalBetweenRenewals): boolean {
  return gapMs > leaseMs / 2 && gapMs < leaseMs;
}

/** Whether a renewal interval is much longer than the holder's usual one. Some clients always renew late, which is no trouble. */
export function isUnusuallyLongRenewalInterval({ gapMs }: IntervalBetweenRenewals, usualMs: number): boolean {
  return gapMs >= unusualFactor * usualMs;
}

export function describeNearlyLostLock({ gapMs, leaseMs }: IntervalBetweenRenewals, usualMs: number): string {
  return `its holder kept it, but once did not renew for ${formatDurationInSeconds(gapMs)} of its lease of ${formatDurationInSeconds(leaseMs)}; it usually renews every ${formatDurationInSeconds(usualMs)}`;
}

export const nearlyLostLockAdvice =
  'If other locks had a gap then too, check etcd and the API servers; otherwise the pod’s CPU limit and restarts. A longer lease and renew deadline outlast such a pause.';
