/**
 * Estimates the offset of a holder's clock from the API server's. The holder reads its clock for the renew time shortly before the
 * API server stamps the write (in whole seconds) or logs the request. So one renewal bounds the offset to about a second, and
 * several consistent renewals narrow it further.
 */
import type { ClientWrittenTime } from '../../core/lock.ts';
import { enclosingInterval, intersect, type Interval } from '../../core/time.ts';

/** Times in annotations have no fraction, which adds a second of uncertainty. */
const wholeSecondMs = 1_000;

/**
 * Bounds on the holder's clock minus the API server's, in milliseconds, from one renewal. Null if the renew time cannot be parsed.
 *
 * @param readAt bounds on the API server's time at which the holder read its clock
 */
export function clockOffsetFromOneRenewal(renewTime: ClientWrittenTime, readAt: Interval): Interval | null {
  if (renewTime.at === null) return null;
  const roundingMs = /[.,]\d/.test(renewTime.raw) ? 0 : wholeSecondMs;
  return { min: renewTime.at - readAt.max, max: renewTime.at + roundingMs - readAt.min };
}

/** Combines the offset samples from the renewals of one holder. */
export class HolderClockOffsetEstimator {
  #holder: string | null = null;
  #known: Interval | null = null;
  /** A sample that contradicts `#known`, because a request was slow or the clock was set. The next renewal shows which. */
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

  /** Bounds in milliseconds, positive if the holder's clock is ahead; null before the first renewal. */
  bounds(): Interval | null {
    if (this.#known === null) return null;
    return this.#outlier === null ? this.#known : enclosingInterval(this.#known, this.#outlier);
  }
}
