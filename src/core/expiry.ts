/**
 * Decides whether the holder's lease has expired, although any clock involved may be wrong.
 *
 * By storing a (holder, renew time) pair, a holder makes a "promise" to renew within its lease duration. Comparing the recorded renew time
 * with a clock fails in three ways: the holder's clock may be fast (a dead leader looks alive) or slow (a live leader looks dead), and
 * lockwarden's clock may be off by an hour or jump. So the recorded time is not trusted. Instead, the API server's stamps and this
 * replica's monotonic clock each give an interval for the promise's age. The intervals are intersected. If they contradict each other by
 * more than a write's latency explains (a suspended machine), their hull is used.
 *
 * - observed: this replica saw the write in admission (maximum age) and stored (minimum age), or saw the stamp of that write.
 * - stamped: the managedFields entry that owns the renew time gives a minimum age. It gives a maximum age only if the recorded
 *   renew time agrees with the stamp, because the same manager may have written another field later. The promise is also
 *   younger than the last one that the watch has shown.
 * - recorded: there is only the holder's own claim, which gives no bound.
 *
 * The verdicts `live` and `expired` are proven. Anything else is `doubt`, which never causes a rejection. Every candidate gets the same
 * tolerance: clients that use the recorded time take over with a margin of about zero, and their clocks are only accurate to some
 * milliseconds (docs/decisions/0002-tolerance.md).
 */
import type { RenewalObservation } from './facts.ts';
import { protectedLeaseDurationMaxMs, type LockState } from './lock.ts';
import type { ApiServerTimeBounds } from './server-clock.ts';
import { lockRecordOf, startOfLease } from './stamps.ts';
import {
  enclosingInterval,
  intersect,
  oneSecondIntervalFrom,
  serverTimestampResolutionMs,
  type Interval,
  type ServerMs,
} from './time.ts';

/** The kind of evidence for the time since a lease was last renewed. */
export type RenewalTimeSource = 'observed' | 'stamped' | 'recorded';

/**
 * The state of a lock's lease. `untimed`: held, but without a duration or a time to count it from, so nothing can be checked.
 * `free`: nobody holds it. Ages and durations in milliseconds.
 */
export type Expiry = { readonly verdict: 'free' | 'untimed' } | HeldLeaseExpiry;

/** The verdict on a held lock that has a duration, and a renew time or a stamped acquire time. */
export interface HeldLeaseExpiry {
  readonly verdict: 'live' | 'expired' | 'doubt';
  readonly holder: string;
  /** The lease duration, capped at `protectedLeaseMsMax`. */
  readonly leaseDurationMs: number;
  /** Bounds on the time since the last renewal was stored. `max` is Infinity if there is no upper bound. */
  readonly ageMs: Interval;
  readonly source: RenewalTimeSource;
}

export function isLeaseWithDurationAndTime(expiry: Expiry): expiry is HeldLeaseExpiry {
  return expiry.verdict !== 'free' && expiry.verdict !== 'untimed';
}

export function leaseMayBeLive(expiry: Expiry): expiry is HeldLeaseExpiry & { verdict: 'live' | 'doubt' } {
  return expiry.verdict === 'live' || expiry.verdict === 'doubt';
}

/** LIMIT: API server clocks in one cluster agree within seconds. A stamp further ahead was forged, to hold the lock until then. */
const stampAheadMaxMs = 10_000;

const unboundedAge: Interval = { min: 0, max: Infinity };

/**
 * Decides whether the lease in `state` is live, has expired, or is in doubt.
 *
 * @param now bounds on the API server's time of the write that is judged, in Unix milliseconds, or null when unknown
 * @param toleranceMs how early a write may be without being rejected, in milliseconds, at least 0
 */
export function expiryOf(
  state: LockState | null,
  observation: RenewalObservation | null,
  now: Interval | null,
  toleranceMs: number,
): Expiry {
  const record = lockRecordOf(state);
  if (state === null || record?.holder == null) return { verdict: 'free' };
  const { holder, renewTime } = record;
  const { time, stamp } = startOfLease(state);
  if (record.leaseDurationMs === null || time === null) return { verdict: 'untimed' };
  const leaseDurationMs = Math.min(record.leaseDurationMs, protectedLeaseDurationMaxMs);

  // An observation cannot tell a new holder without a renew time from an old one whose renew time was removed.
  const seen = renewTime === null ? null : observation;
  const isStamped = stamp !== null && now !== null;
  const isObserved = seen !== null && seen.isOfEarlierPair !== true;
  const source: RenewalTimeSource = isObserved ? 'observed' : isStamped ? 'stamped' : 'recorded';
  const bounds = seen !== null && source !== 'recorded' ? observedBounds(seen, now) : [];
  if (isStamped) bounds.push(stampedBounds(stamp, time.at, now, toleranceMs));

  const ageMs = narrow(bounds, toleranceMs);
  const dueMs = leaseDurationMs - toleranceMs;
  const verdict = ageMs.max <= dueMs ? 'live' : ageMs.min >= dueMs ? 'expired' : 'doubt';
  if (verdict === 'doubt' && renewTime === null) return { verdict: 'untimed' };
  return { verdict, holder, leaseDurationMs, ageMs, source };
}

/**
 * Bounds on the API server's time of a write: the write's stamp, narrowed or widened by the replica's own estimate.
 * Null when neither exists.
 */
export function serverTimeBoundsOfWrite(
  stamp: ServerMs | null,
  serverNow: ApiServerTimeBounds | null,
): Interval | null {
  if (stamp === null) return serverNow;
  const stamped = oneSecondIntervalFrom(stamp);
  if (serverNow === null) return stamped;
  // The API servers' clocks disagree, or the write was delayed. Neither interval is reliable by itself.
  if (serverNow.isSpread === true || intersect(stamped, serverNow) === null)
    return enclosingInterval(stamped, serverNow);
  return { min: stamp, max: Math.min(stamped.max, serverNow.max) };
}

function observedBounds(observation: RenewalObservation, now: Interval | null): Interval[] {
  const bounds = [observation.ageMs];
  if (observation.stampedAt !== null && now !== null) bounds.push(ageSince(observation.stampedAt, now));
  return observation.isOfEarlierPair === true ? bounds.map(({ max }) => ({ min: 0, max })) : bounds;
}

function stampedBounds(
  stamp: ServerMs,
  recorded: ServerMs | null,
  now: Interval,
  toleranceMs: number,
): Interval {
  const age = ageSince(stamp, now);
  const agrees =
    recorded !== null &&
    stamp <= now.max + stampAheadMaxMs &&
    recorded >= stamp - toleranceMs &&
    recorded <= stamp + serverTimestampResolutionMs + toleranceMs;
  // INVARIANT: the client's renew time may only increase the age here. It never makes a lease younger than the API server's stamp says.
  if (agrees) return { min: age.min, max: Math.max(age.max, now.max - recorded) };
  return { min: age.min, max: Infinity };
}

function ageSince(stamp: ServerMs, now: Interval): Interval {
  return {
    min: Math.max(0, now.min - stamp - serverTimestampResolutionMs),
    max: Math.max(0, now.max - stamp),
  };
}

/**
 * Intersects all bounds. If two miss each other by no more than the tolerance, the gap between them is used: a write is stamped before it
 * reaches the replica, and the clocks of API servers may differ.
 */
function narrow(bounds: readonly Interval[], toleranceMs: number): Interval {
  let narrowed = unboundedAge;
  for (const bound of bounds) {
    const both = intersect(narrowed, bound) ?? gap(narrowed, bound, toleranceMs);
    if (both === null) return bounds.reduce(enclosingInterval);
    narrowed = both;
  }
  return narrowed;
}

/** The gap between two disjoint intervals, or null if it is wider than `widthMax`. */
function gap(a: Interval, b: Interval, widthMax: number): Interval | null {
  const between = { min: Math.min(a.max, b.max), max: Math.max(a.min, b.min) };
  return between.max - between.min <= widthMax ? between : null;
}
