/**
 * Estimates a holder's *offset*: its clock minus the API server's, in milliseconds. The holder reads its clock for `renewTime` shortly
 * before the API server dates the write in managedFields (in whole seconds) or in the audit log. So one renewal bounds the offset to about
 * a second, and several narrow it further. That assumes a prompt write: a slow one makes the clock look behind.
 */
import type { ClientWrittenTime } from '../../core/lock.ts';
import { enclosingInterval, intersect, type Interval } from '../../core/time/time.ts';

/** The extra uncertainty of a renew time in whole seconds, as in a leader annotation. */
const wholeSecondMs = 1_000;

/**
 * Bounds the holder's offset from one renewal. `readAt` is when the holder read its clock, by the API server's. Null if `renewTime` cannot
 * be parsed.
 */
export function clockOffsetOf(renewTime: ClientWrittenTime, readAt: Interval): Interval | null {
  if (renewTime.at === null) return null;
  const roundingMs = /[.,]\d/.test(renewTime.raw) ? 0 : wholeSecondMs;
  return { min: renewTime.at - readAt.max, max: renewTime.at + roundingMs - readAt.min };
}

export class ClockOffsetEstimator {
  #holder: string | null = null;
  #known: Interval | null = null;
  /** A sample that contradicts the earlier ones. The next renewal shows whether a request was slow or the clock was set. */
  #outlier: Interval | null = null;
  #lastWrittenMs = -Infinity;
  #ceilingMs = Infinity;

  /** Adds a renewal. `writtenMs` is the earliest time at which `sample` assumes that the holder read its clock. */
  renewed(holder: string, sample: Interval, writtenMs: number): void {
    if (holder !== this.#holder) {
      this.#holder = holder;
      this.#known = null;
      this.#outlier = null;
      this.#lastWrittenMs = -Infinity;
      this.#ceilingMs = Infinity;
    }
    this.#lowerCeiling(sample, writtenMs);
    const agreed = this.#known === null ? sample : intersect(this.#known, sample);
    const confirmed = this.#outlier === null ? null : intersect(this.#outlier, sample);
    this.#known = agreed ?? confirmed ?? this.#known;
    this.#outlier = agreed === null && confirmed === null ? sample : null;
  }

  /** The range in which the offset lies. Null before the first renewal. */
  bounds(): Interval | null {
    if (this.#known === null) return null;
    return this.#outlier === null ? this.#known : enclosingInterval(this.#known, this.#outlier);
  }

  /** The most that the offset can be, however slow the writes were. Infinity before the second renewal. */
  get ceilingMs(): number {
    return this.#ceilingMs;
  }

  /** Updates `ceilingMs`. A holder sends one renewal at a time, so it read its clock no earlier than its previous renewal was written. */
  #lowerCeiling(sample: Interval, writtenMs: number): void {
    const ceilingMs = sample.max + (writtenMs - this.#lastWrittenMs);
    const wasSetForward = sample.min > this.#ceilingMs;
    this.#ceilingMs = wasSetForward ? ceilingMs : Math.min(this.#ceilingMs, ceilingMs);
    this.#lastWrittenMs = writtenMs;
  }
}
