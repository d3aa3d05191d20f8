/** Measures a holder's *rhythm*, the gaps between its recent renewals, and derives when its next renewal is late. Pure. */
import { lastRenewalStamp, lockRecordOf } from '../../core/time/stamps.ts';
import type { ObservedStoredLock } from '../../core/memory/stored.ts';
import { stampResolutionMs } from '../../core/time/time.ts';

/** One renewal by three clocks: the replica's, the API server's and the holder's. */
export interface WatchedRenewal {
  /** When the watch showed it, on the monotonic clock. It was stored no later than that. */
  readonly shownAt: number;
  /** Its managedFields timestamp, in Unix milliseconds cut to whole seconds. */
  readonly stampedAt: number | null;
  /** The renew time that the holder wrote. */
  readonly writtenAt: number | null;
}

export interface RenewalRhythm {
  readonly last: WatchedRenewal;
  /** Oldest first. */
  readonly gapsMs: readonly number[];
}

/** LIMIT: about a minute with client-go's defaults. After one slow renewal, lockwarden waits longer until that gap is forgotten. */
export const gapsMax = 32;
/**
 * LIMIT: a renewal is late after the usual gap times this factor, plus the margin. client-go renews every two seconds to within
 * milliseconds, and a busy API server adds some 100 ms. Of 56 renewals that were late by this threshold, four still arrived.
 */
const lateFactor = 1.25;
const lateMarginMs = 300;
/** LIMIT: assumed while a holder's rhythm is unknown. With client-go's defaults (15 s, 10 s, 2 s), it renews at least every 3 s. */
const renewalsInLease = 5;
/**
 * LIMIT: a renewal this soon is the one that follows an acquisition, and does not show the rhythm. The clients that were recorded renew
 * within 220 ms of acquiring, or after a good part of their interval.
 */
const atOnceMs = 250;
/** LIMIT: the rhythm is known only after this many gaps that span the time below. Fewer may be a burst of writes at the start of a term. */
const gapsMin = 3;
const spanMinMs = 5_000;
/** LIMIT: with fewer gaps, a release for missed renewals waits one gap more, because the holder's jitter may not have shown yet. */
const gapsSettled = 8;
/**
 * If a holder's gaps are longer, its pod is watched all the time. Waiting for a late renewal first would waste most of the time that an
 * early release can save.
 */
const rareMs = 10_000;

export function watchedRenewalOf({ state, since }: ObservedStoredLock): WatchedRenewal {
  return {
    shownAt: since.max,
    stampedAt: lastRenewalStamp(state),
    writtenAt: lockRecordOf(state)?.renewTime?.at ?? null,
  };
}

/** Adds a renewal to a holder's rhythm. `before` is null for a new holder. */
export function nextRhythm(before: RenewalRhythm | null, last: WatchedRenewal): RenewalRhythm {
  if (before === null) return { last, gapsMs: [] };
  const gapMs = gapBetween(before.last, last);
  return { last, gapsMs: gapMs === null ? [] : [...before.gapsMs.slice(1 - gapsMax), gapMs] };
}

/**
 * The time between two renewals, or null if it is unknown. Arrival times are not used, because delayed events arrive in bursts. The
 * holder's own renew times are exact, whatever its time zone, but count only if the managedFields timestamps confirm them.
 */
function gapBetween(first: WatchedRenewal, second: WatchedRenewal): number | null {
  const between = (from: number | null, to: number | null) =>
    from === null || to === null ? null : to - from;
  const stampedMs = between(first.stampedAt, second.stampedAt);
  const writtenMs = between(first.writtenAt, second.writtenAt);
  if (stampedMs === null || stampedMs < 0) return null;
  const isConfirmed =
    writtenMs !== null && writtenMs >= 0 && Math.abs(writtenMs - stampedMs) <= stampResolutionMs;
  return isConfirmed ? writtenMs : stampedMs + stampResolutionMs;
}

/** The longest of the last three gaps. Null if the holder has renewed only right after acquiring the lock. */
function recentMs({ gapsMs }: RenewalRhythm): number | null {
  const longestMs = Math.max(0, ...gapsMs.slice(-3));
  return longestMs > atOnceMs ? longestMs : null;
}

export function renewsRarely(rhythm: RenewalRhythm, leaseMs: number): boolean {
  return expectedGapMs(rhythm, leaseMs) > rareMs;
}

function expectedGapMs(rhythm: RenewalRhythm, leaseMs: number): number {
  return recentMs(rhythm) ?? leaseMs / renewalsInLease;
}

/** When to start watching the holder's pod, on the monotonic clock. An estimate is enough, as watching early does no harm. */
export function podWatchStartsAt(rhythm: RenewalRhythm, leaseMs: number): number {
  const { shownAt } = rhythm.last;
  return renewsRarely(rhythm, leaseMs) ? shownAt : shownAt + overdueMs(expectedGapMs(rhythm, leaseMs));
}

function overdueMs(gapMs: number): number {
  return gapMs * lateFactor + lateMarginMs;
}

/** The least time from a renewal to `silentAt`, if one recent gap was this long. */
export function leastSilenceMs(gapMs: number): number {
  return overdueMs(gapMs) + gapMs;
}

/** When a holder counts as late, and as silent. Times are on the monotonic clock. */
export interface RenewalDeadlines {
  /** The longest gap of a holder that is on time, including a margin. */
  readonly periodMs: number;
  /** From when it has missed one renewal. */
  readonly lateAt: number;
  /** From when it has missed at least two, even if it has more jitter than it has shown so far. */
  readonly silentAt: number;
}

/** Derives a holder's deadlines from its rhythm. Null until enough gaps are measured. */
export function renewalDeadlinesOf(
  { last, gapsMs }: RenewalRhythm,
  leaseMs: number,
): RenewalDeadlines | null {
  const longestMs = Math.max(0, ...gapsMs);
  // A gap far shorter than the longest comes from an extra write, such as the renewal right after acquiring the lock.
  const regular = gapsMs.filter((each) => each >= longestMs / 4);
  const spanMs = gapsMs.reduce((sum, each) => sum + each, 0);
  if (regular.length < gapsMin || spanMs < Math.min(spanMinMs, leaseMs / 2)) return null;
  const periodMs = overdueMs(longestMs);
  const jitterMs = longestMs - Math.min(...regular);
  const patienceMs = (regular.length < gapsSettled ? 2 : 1) * longestMs + 3 * jitterMs;
  const silentMs = Math.max(periodMs + patienceMs, leaseMs / renewalsInLease);
  return { periodMs, lateAt: last.shownAt + periodMs, silentAt: last.shownAt + silentMs };
}
