/**
 * Estimates how far a holder's clock is off from the API server's. The holder reads its clock for `renewTime` shortly before the API server
 * dates the write in managedFields (in whole seconds) or in the audit log. So one renewal bounds the offset to about a second, and several
 * consistent renewals narrow it further.
 */
import type { ClientWrittenTime } from '../../core/lock.ts';
import { enclosingInterval, intersect, type Interval } from '../../core/time.ts';

/** The extra uncertainty of a renew time in whole seconds, as in the leader annotation of ConfigMap and Endpoints locks. */
const wholeSecondMs = 1_000;

/**
 * Computes from one renewal the lower and upper bound of the holder's clock minus the API server's clock, in milliseconds. Null if
 * `renewTime` cannot be parsed.
 *
 * @param readAt the earliest and latest time, by the API server's clock, at which the holder read its own clock
 */
export function clockOffsetFromOneRenewal(renewTime: ClientWrittenTime, readAt: Interval): Interval | null {
  if (renewTime.at === null) return null;
  const roundingMs = /[.,]\d/.test(renewTime.raw) ? 0 : wholeSecondMs;
  return { min: renewTime.at - readAt.max, max: renewTime.at + roundingMs - readAt.min };
}

/** Narrows down how far a holder's clock is off from the API server's, by intersecting the bounds from each of its renewals. */
export class HolderClockOffsetEstimator {
  #holder: string | null = null;
  #known: Interval | null = null;
  /** A measured clock offset that contradicts the earlier ones. The next renewal shows whether a request was slow or the clock was set. */
  #outlier: Interval | null = null;

  renewed(holder: string, sample: Interval): void {
    if (holder !== this.#holder) {
      this.#holder = holder;
      this.#known = null;
      this.#outlier = null;
    }
    const agreed = this.#known === null ? sample : intersect(this.#known, sample);
    const confirmed = this.#outlier === null ? null : intersect(this.#outlier, sample);
    this.#known = agreed ?? confirmed ?? this.#known;
    this.#outlier = agreed === null && confirmed === null ? sample : null;
  }

  /** The bounds of the holder's clock offset in milliseconds, positive if it is ahead of the API server. Null before the first renewal. */
  bounds(): Interval | null {
    if (this.#known === null) return null;
    return this.#outlier === null ? this.#known : enclosingInterval(this.#known, this.#outlier);
  }
}
