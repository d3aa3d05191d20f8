/** How often a holder renews. */
import { stampResolutionMs } from '../../core/time.ts';

/** LIMIT: the median of the last 128 gaps reflects the current holder, regardless of earlier ones. */
const gapsMax = 128;

/** Counts renewals, and measures the gaps between them. Gaps that may contain unseen writes are left out. */
export class Cadence {
  renewals = 0;
  longestMs: number | null = null;
  readonly #gapsMs: number[] = [];
  #gapStartMs: number | null = null;

  /** The median gap; null before the first gap has ended. */
  get typicalMs(): number | null {
    return this.#gapsMs.toSorted((a, b) => a - b)[Math.floor(this.#gapsMs.length / 2)] ?? null;
  }

  /** Discards the current gap. The next one starts at `atMs`, or else with the next renewal. */
  restart(atMs: number | null = null): void {
    this.#gapStartMs = atMs;
  }

  /** @param storedGapMs the gap according to the stored objects, in whole seconds, if `atMs` is only the arrival of a watch's event */
  renewed(atMs: number, storedGapMs: number | null = null): void {
    this.renewals += 1;
    if (this.#gapStartMs !== null) {
      const seenMs = atMs - this.#gapStartMs;
      // A watch that was interrupted shows one renewal late, and the next ones at once. That is not the holder's fault.
      const isDelayed = storedGapMs !== null && Math.abs(seenMs - storedGapMs) > stampResolutionMs;
      const gapMs = Math.max(0, isDelayed ? storedGapMs : seenMs);
      this.#gapsMs.push(gapMs);
      if (this.#gapsMs.length > gapsMax) this.#gapsMs.shift();
      this.longestMs = Math.max(this.longestMs ?? 0, gapMs);
    }
    this.#gapStartMs = atMs;
  }
}
