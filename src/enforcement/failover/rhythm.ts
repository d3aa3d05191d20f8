/** How often a holder renews its lock, and so when its next renewal is late. Pure. */
import { serverTimeOfLastRenewal, lockRecordOf } from '../../core/stamps.ts';
import type { ObservedStoredLock } from '../../core/stored.ts';
import { serverTimestampResolutionMs } from '../../core/time.ts';

/** One renewal. */
export interface WatchedRenewal {
  /** When the watch showed the renewal, on the monotonic clock. It was stored no later. */
  readonly shownAt: number;
  /** The API server's stamp of the renewal, in whole seconds. */
  readonly stampedAt: number | null;
  /** The renew time that the holder wrote. */
  readonly writtenAt: number | null;
}

export interface RecentRenewalIntervals {
  readonly last: WatchedRenewal;
  /** The times between the latest renewals, oldest first. */
  readonly gapsMs: readonly number[];
}

/** LIMIT: a minute of client-go's renewals. One slow renewal makes lockwarden more patient for that long. */
const gapsMax = 32;
/**
 * LIMIT: client-go renews every two seconds to within milliseconds, and a busy API server stores a renewal some 100 ms later than the one
 * before. Of 56 renewals that were late by this threshold, four still arrived.
 */
const lateFactor = 1.25;
const lateMarginMs = 300;
/** LIMIT: client-go's defaults renew five times in a lease (15 s, 10 s, 2 s: at least every 3 s). */
const renewalsInLease = 5;
/** LIMIT: the recorded clients renew within 220 ms of acquiring, or after a good part of their interval. */
const atOnceMs = 250;
/** LIMIT: fewer gaps, or gaps that span less time, may be a burst of writes at the start of a term. */
const gapsMin = 3;
const spanMinMs = 5_000;
/** LIMIT: with fewer gaps, a holder's jitter may not have shown yet. */
const gapsSettled = 8;
/** The pods of holders that renew less often are always watched. Waiting for a late renewal would waste most of the time to be saved. */
const rareMs = 10_000;

export function watchedRenewalOf({ state, since }: ObservedStoredLock): WatchedRenewal {
  return {
    shownAt: since.max,
    stampedAt: serverTimeOfLastRenewal(state),
    writtenAt: lockRecordOf(state)?.renewTime?.at ?? null,
  };
}

/** Adds a renewal. `before` is null for a new holder. */
export function intervalsAfterRenewal(
  before: RecentRenewalIntervals | null,
  last: WatchedRenewal,
): RecentRenewalIntervals {
  if (before === null) return { last, gapsMs: [] };
  const gapMs = gapBetween(before.last, last);
  return { last, gapsMs: gapMs === null ? [] : [...before.gapsMs.slice(1 - gapsMax), gapMs] };
}

/**
 * The time between two stored renewals. Events arrive in bursts after a pause, so their arrival says nothing. The holder's own times are
 * exact, whatever its time zone, but count only as far as the stamps confirm them.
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

/** The longest of the last three gaps between renewals. Null if the holder has renewed only right after acquiring. */
function recentMs({ gapsMs }: RecentRenewalIntervals): number | null {
  const longestMs = Math.max(0, ...gapsMs.slice(-3));
  return longestMs > atOnceMs ? longestMs : null;
}

/** Whether the holder renews so rarely that its pod is watched all the time. Until it has renewed, a long lease suggests that. */
export function renewsRarely(rhythm: RecentRenewalIntervals, leaseMs: number): boolean {
  return expectedGapMs(rhythm, leaseMs) > rareMs;
}

function expectedGapMs(rhythm: RecentRenewalIntervals, leaseMs: number): number {
  return recentMs(rhythm) ?? leaseMs / renewalsInLease;
}

/** When to start watching the holder's pod. This is a guess, since looking too early does no harm. */
export function holderPodWatchStartsAt(rhythm: RecentRenewalIntervals, leaseMs: number): number {
  const { shownAt } = rhythm.last;
  return renewsRarely(rhythm, leaseMs) ? shownAt : shownAt + overdueMs(expectedGapMs(rhythm, leaseMs));
}

function overdueMs(gapMs: number): number {
  return gapMs * lateFactor + lateMarginMs;
}

/** The forecast of the next renewal from a known rhythm. Times are on the monotonic clock. */
export interface MissedRenewalDeadlines {
  /** A holder that is on time renews at least once in any period of this length. */
  readonly periodMs: number;
  /** From this time on, one renewal is missing. */
  readonly lateAt: number;
  /** From this time on, at least two renewals are missing, even if the holder has more jitter than it has shown. */
  readonly silentAt: number;
}

/** When the holder's next renewals count as missing. Null while its rhythm is unknown. */
export function missedRenewalDeadlinesOf(
  { last, gapsMs }: RecentRenewalIntervals,
  leaseMs: number,
): MissedRenewalDeadlines | null {
  const longestMs = Math.max(0, ...gapsMs);
  // A much shorter gap is an extra write, such as the renewal right after acquiring.
  const regular = gapsMs.filter((each) => each >= longestMs / 4);
  const spanMs = gapsMs.reduce((sum, each) => sum + each, 0);
  if (regular.length < gapsMin || spanMs < Math.min(spanMinMs, leaseMs / 2)) return null;
  const periodMs = overdueMs(longestMs);
  const jitterMs = longestMs - Math.min(...regular);
  const patienceMs = (regular.length < gapsSettled ? 2 : 1) * longestMs + 3 * jitterMs;
  const silentMs = Math.max(periodMs + patienceMs, leaseMs / renewalsInLease);
  return { periodMs, lateAt: last.shownAt + periodMs, silentAt: last.shownAt + silentMs };
}
