/**
 * A replica's estimate of the API server's clock: an interval for its offset from the monotonic clock.
 *
 * A response's `Date` header, with the send and receive times, bounds the offset on both sides. The latest samples are intersected. Stamps
 * in objects are not used, because writers can influence them. Skew between API servers makes samples contradict each other slightly; then
 * their hull is used. A larger contradiction means that the monotonic clock stopped (a suspended machine) or that the server's clock
 * jumped. All earlier measurements are then invalid, and `steppedAt` records that moment.
 */
import {
  enclosingInterval,
  intersect,
  serverTimestampResolutionMs,
  type Interval,
  type MonotonicMs,
  type ServerMs,
} from './time.ts';

/** LIMIT: eight samples span 80 seconds at most: a drift of 100 ppm moves the clocks by 8 ms in that time. */
const samplesMax = 8;
/** LIMIT: API servers of one cluster share an etcd, whose leases already require clocks within seconds of each other. */
const skewMaxMs = 5000;

export interface ApiServerClockEstimate {
  /** Offsets (server minus monotonic, in milliseconds), oldest first. */
  readonly samples: readonly Interval[];
  /** The offset that the samples give. */
  readonly offset: Interval | null;
  /** When the last step was noticed, or null. Nothing measured on the monotonic clock before it is comparable. */
  readonly steppedAt: MonotonicMs | null;
  /** The offsets of all API servers, while their clocks are known to differ. It then replaces the samples. */
  readonly spread?: Interval | null;
}

/** Bounds on the API server's time. `isSpread`: they span clocks that differ, so the stamp of one server cannot narrow them. */
export type ApiServerTimeBounds = Interval & { readonly isSpread?: true };

export const unknownApiServerClock: ApiServerClockEstimate = { samples: [], offset: null, steppedAt: null };

/** Adds a sample from a response's `Date` header, which has whole seconds. */
export function withDateHeaderSample(
  clock: ApiServerClockEstimate,
  sentAt: MonotonicMs,
  receivedAt: MonotonicMs,
  date: ServerMs,
): ApiServerClockEstimate {
  // Samples from API servers with different clocks would look like clock steps, and discard the observations that can still prove a lease
  // to be live.
  if (clock.spread) return clock;
  const sample = { min: date - receivedAt, max: date + serverTimestampResolutionMs - sentAt };
  if (clock.offset !== null && apart(clock.offset, sample) > skewMaxMs)
    return { samples: [sample], offset: sample, steppedAt: receivedAt };
  const samples = [...clock.samples.slice(1 - samplesMax), sample];
  return { ...clock, samples, offset: offsetOf(samples) };
}

/** Bounds on the API server's time at `at`, in Unix milliseconds, or null before the first two-sided sample. */
export function serverTimeAt(clock: ApiServerClockEstimate, at: MonotonicMs): ApiServerTimeBounds | null {
  if (clock.spread) return { min: at + clock.spread.min, max: at + clock.spread.max, isSpread: true };
  const { offset } = clock;
  return offset === null ? null : { min: at + offset.min, max: at + offset.max };
}

function offsetOf(samples: readonly Interval[]): Interval {
  let narrowed: Interval | null = { min: -Infinity, max: Infinity };
  for (const sample of samples) narrowed &&= intersect(narrowed, sample);
  return narrowed ?? samples.reduce(enclosingInterval);
}

function apart(a: Interval, b: Interval): number {
  return Math.max(a.min - b.max, b.min - a.max, 0);
}
