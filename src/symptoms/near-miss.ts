/** Detects a near miss: a leader kept its lock, but one interval between its renewals took more than half of its lease. Pure. */
import type { LockState } from '../core/lock.ts';
import { formatSeconds } from '../core/message.ts';
import { lastRenewalStamp, lockRecordOf } from '../core/time/stamps.ts';
import { stampResolutionMs } from '../core/time/time.ts';

export const nearMissReason = 'LockNearlyLost';

/** The interval between two renewals. `leaseMs` is the duration that the first of them set. */
export interface RenewalGap {
  readonly gapMs: number;
  readonly leaseMs: number;
}

/** LIMIT: one missed renewal doubles the usual interval, whereas client-go's jitter of 120 % makes it at most 1.4 times as long. */
const unusualFactor = 1.75;
/** LIMIT: one or two short intervals may come from an extra write, so they do not show the usual one. */
export const usualGapSamplesMin = 3;

/**
 * Measures the interval between two renewals. Null if `after` is no renewal, or the interval cannot be measured.
 *
 * A watch may lag, so arrival times are unreliable. The holder's renewTime is exact, but is trusted only as far as the timestamps in
 * managedFields confirm it. `observedMs` stands in for missing timestamps.
 */
export function measureRenewalGap(
  before: LockState,
  after: LockState,
  observedMs: number | null = null,
): RenewalGap | null {
  const first = lockRecordOf(before);
  const second = lockRecordOf(after);
  if (first?.holder == null || first.leaseDurationMs === null || second?.holder !== first.holder) return null;
  // Some clients release a lock by shortening its lease.
  if (before.uid !== after.uid || (second.leaseDurationMs ?? 0) < first.leaseDurationMs) return null;
  if (first.renewTime?.at == null || second.renewTime?.at == null) return null;
  const writtenMs = second.renewTime.at - first.renewTime.at;
  const from = lastRenewalStamp(before);
  const to = lastRenewalStamp(after);
  const serverMs = from === null || to === null ? observedMs : to - from;
  if (serverMs === null || writtenMs === 0) return null;
  const isExact =
    hasSubsecondPrecision(second.renewTime.at) && Math.abs(writtenMs - serverMs) <= stampResolutionMs;
  const gapMs = Math.max(0, isExact ? writtenMs : serverMs - stampResolutionMs);
  return { gapMs, leaseMs: first.leaseDurationMs };
}

/** Whether a time has a fraction of a second. The leader annotation of a ConfigMap or Endpoints lock has only whole seconds. */
export function hasSubsecondPrecision(ms: number): boolean {
  return ms % 1_000 !== 0;
}

/** Whether the interval took more than half of the lease, but not all of it. An expired lock is reported separately. */
export function tookMostOfLease({ gapMs, leaseMs }: RenewalGap): boolean {
  return gapMs > leaseMs / 2 && gapMs < leaseMs;
}

/** Whether the interval is much longer than the holder's usual one. Some clients always renew late, which is no trouble. */
export function isUnusualGap({ gapMs }: RenewalGap, usualMs: number): boolean {
  return gapMs >= unusualFactor * usualMs;
}

export function describeNearMiss({ gapMs, leaseMs }: RenewalGap, usualMs: number): string {
  return `its holder kept it, but once did not renew for ${formatSeconds(gapMs)} of its lease of ${formatSeconds(leaseMs)}; it usually renews every ${formatSeconds(usualMs)}`;
}

export const nearMissAdvice =
  'If other locks had a gap then too, check etcd and the API servers; otherwise the pod’s CPU limit and restarts. A longer lease and renew deadline outlast such a pause.';
