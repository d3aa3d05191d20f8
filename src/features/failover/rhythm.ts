/** Measures how often a holder renews its lock, and derives when its next renewal is late. Pure. */
import { serverTimeOfLastRenewal, lockRecordOf } from '../../core/stamps.ts';
import type { ObservedStoredLock } from '../../core/stored.ts';
import { serverTimestampResolutionMs } from '../../core/time.ts';

/** One renewal of a lock, with its time by three clocks: the replica's, the API server's and the holder's. */
export interface WatchedRenewal {
  /** When the watch showed the renewal, on the monotonic clock. The renewal was stored no later than that. */
  readonly shownAt: number;
  /** The API server's managedFields timestamp of the renewal, in Unix milliseconds cut to whole seconds. */
  readonly stampedAt: number | null;
  /** The renew time that the holder wrote. */
  readonly writtenAt: number | null;
}

export interface RecentRenewalIntervals {
  readonly last: WatchedRenewal;
  /** The intervals between the holder's latest renewals, oldest first. */
  readonly gapsMs: readonly number[];
}

/**
 * LIMIT: this many renewal intervals are remembered, about a minute with client-go's defaults. After one slow renewal, lockwarden waits
 * longer for renewals until that interval is forgotten.
 */
const gapsMax = 32;
/**
 * LIMIT: a renewal counts as late after the usual interval times this factor, plus the margin below. client-go renews every two seconds to
 * within milliseconds, and a busy API server adds some 100 ms. Of 56 renewals that were late by this threshold, four still arrived.
 */
const lateFactor = 1.25;
const lateMarginMs = 300;
/**
 * LIMIT: a holder whose interval is unknown is assumed to renew this often within one lease. With client-go's defaults (15 s, 10 s, 2 s),
 * it renews at least every 3 s.
 */
const renewalsInLease = 5;
/**
 * LIMIT: a renewal this soon after the previous write is the one that follows an acquisition, and does not show the holder's interval. The
 * clients that were recorded renew within 220 ms of acquiring, or after a good part of their interval.
 */
const atOnceMs = 250;
/**
 * LIMIT: a holder's renewal interval counts as known only after this many intervals that span the time below. Fewer may be a burst of
 * writes at the start of a leadership term.
 */
const gapsMin = 3;
const spanMinMs = 5_000;
/**
 * LIMIT: until this many renewal intervals are measured, lockwarden waits one more interval before it releases a lock for missed renewals,
 * because the holder's jitter may not have shown yet.
 */
const gapsSettled = 8;
/**
 * If a holder's renewal interval is longer than this, its pod is watched all the time. Waiting for a late renewal first would waste most of
 * the time that an early release can save.
 */
const rareMs = 10_000;

export function watchedRenewalOf({ state, since }: ObservedStoredLock): WatchedRenewal {
  return {
    shownAt: since.max,
    stampedAt: serverTimeOfLastRenewal(state),
    writtenAt: lockRecordOf(state)?.renewTime?.at ?? null,
  };
}

/** Adds the interval before the renewal `last` to the holder's recent renewal intervals. `before` is null for a new holder. */
export function intervalsAfterRenewal(
  before: RecentRenewalIntervals | null,
  last: WatchedRenewal,
): RecentRenewalIntervals {
  if (before === null) return { last, gapsMs: [] };
  const gapMs = gapBetween(before.last, last);
  return { last, gapsMs: gapMs === null ? [] : [...before.gapsMs.slice(1 - gapsMax), gapMs] };
}

/**
 * The time between two stored renewals. The arrival times of watch events are not used, because delayed events arrive in bursts. The
 * holder's own renew times are exact, whatever its time zone, but are used only if the API server's managedFields timestamps confirm them.
 */
function gapBetween(first: WatchedRenewal, second: WatchedRenewal): number | null {
  const [stampedMs, writtenMs] = (['stampedAt', 'writtenAt'] as const).map((key) =>
    first[key] === null || second[key] === null ? null : second[key] - first[key],
  );
  if (stampedMs == null || stampedMs < 0) return null;
  const isConfirmed =
    writtenMs != null && writtenMs >= 0 && Math.abs(writtenMs - stampedMs) <= serverTimestampResolutionMs;
  return isConfirmed ? writtenMs : stampedMs + serverTimestampResolutionMs;
}

/** The longest of the last three renewal intervals. Null if the holder has renewed only right after acquiring the lock. */
function recentMs({ gapsMs }: RecentRenewalIntervals): number | null {
  const longestMs = Math.max(0, ...gapsMs.slice(-3));
  return longestMs > atOnceMs ? longestMs : null;
}

/**
 * Whether the holder renews so rarely that its pod is always watched. Until an interval between its renewals is measured, it is estimated
 * from the lease duration.
 */
export function renewsRarely(rhythm: RecentRenewalIntervals, leaseMs: number): boolean {
  return expectedGapMs(rhythm, leaseMs) > rareMs;
}

function expectedGapMs(rhythm: RecentRenewalIntervals, leaseMs: number): number {
  return recentMs(rhythm) ?? leaseMs / renewalsInLease;
}

/** When to start watching the holder's pod, on the monotonic clock. An estimate is enough, as watching early does no harm. */
export function holderPodWatchStartsAt(rhythm: RecentRenewalIntervals, leaseMs: number): number {
  const { shownAt } = rhythm.last;
  return renewsRarely(rhythm, leaseMs) ? shownAt : shownAt + overdueMs(expectedGapMs(rhythm, leaseMs));
}

function overdueMs(gapMs: number): number {
  return gapMs * lateFactor + lateMarginMs;
}

/** The times, on the monotonic clock, at which a holder's next renewals count as missed. */
export interface MissedRenewalDeadlines {
  /** The longest time between two renewals of a holder that is on time, including a margin. */
  readonly periodMs: number;
  /** The time from which the holder has missed one renewal. */
  readonly lateAt: number;
  /** The time from which the holder has missed at least two renewals, even if it has more jitter than it has shown so far. */
  readonly silentAt: number;
}

/** The times at which the holder's next renewals count as missed. Null until enough of its renewal intervals are measured. */
export function missedRenewalDeadlinesOf(
  { last, gapsMs }: RecentRenewalIntervals,
  leaseMs: number,
): MissedRenewalDeadlines | null {
  const longestMs = Math.max(0, ...gapsMs);
  // An interval far shorter than the longest comes from an extra write, such as the renewal right after acquiring the lock.
  const regular = gapsMs.filter((each) => each >= longestMs / 4);
  const spanMs = gapsMs.reduce((sum, each) => sum + each, 0);
  if (regular.length < gapsMin || spanMs < Math.min(spanMinMs, leaseMs / 2)) return null;
  const periodMs = overdueMs(longestMs);
  const jitterMs = longestMs - Math.min(...regular);
  const patienceMs = (regular.length < gapsSettled ? 2 : 1) * longestMs + 3 * jitterMs;
  const silentMs = Math.max(periodMs + patienceMs, leaseMs / renewalsInLease);
  return { periodMs, lateAt: last.shownAt + periodMs, silentAt: last.shownAt + silentMs };
}
