/** How often a holder renews. */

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

  renewed(atMs: number): void {
    this.renewals += 1;
    if (this.#gapStartMs !== null) {
      const gapMs = Math.max(0, atMs - this.#gapStartMs);
      this.#gapsMs.push(gapMs);
      if (this.#gapsMs.length > gapsMax) this.#gapsMs.shift();
      this.longestMs = Math.max(this.longestMs ?? 0, gapMs);
    }
    this.#gapStartMs = atMs;
  }
}
