/** Cuts long work into slices, so that admission reviews are answered in between. */
import type { MonotonicClock, Sleep } from './ports.ts';

interface Pace {
  /** The length of a slice, which is the longest that the work keeps an admission review waiting. */
  readonly sliceMs: number;
  /** Once the work has computed for this long, it slows down to a fifth of the replica's time. */
  readonly unhurriedAfterMs: number;
}

/** LIMIT: background work has short slices, because a pass over all locks can wait and an admission review cannot. */
const inBackground: Pace = { sliceMs: 5, unhurriedAfterMs: 1_000 };
/**
 * LIMIT: urgent work never slows down. A pause takes up to a millisecond, so shorter slices would much reduce the
 * highest rate of events that a watch can handle.
 */
export const urgentWorkTimeSlices: Pace = { sliceMs: 10, unhurriedAfterMs: Infinity };

/** Paces one piece of work, which begins with the constructor. */
export class WorkTimeSlicer {
  readonly #clock: MonotonicClock;
  readonly #sleep: Sleep;
  readonly #signal: AbortSignal;
  readonly #pace: Pace;
  #earlierSlicesMs = 0;
  /** The time that the current slice had used before `#resumedAt`. */
  #carriedMs = 0;
  #resumedAt: number;

  constructor(
    { clock, sleep }: { readonly clock: MonotonicClock; readonly sleep: Sleep },
    signal: AbortSignal,
    pace = inBackground,
  ) {
    this.#clock = clock;
    this.#sleep = sleep;
    this.#signal = signal;
    this.#pace = pace;
    this.#resumedAt = clock.monotonicMs();
  }

  /** The time that the work has computed, without its waits. */
  get workMs(): number {
    return this.#earlierSlicesMs + this.#sliceMs;
  }

  get isSliceOver(): boolean {
    return this.#sliceMs > this.#pace.sliceMs;
  }

  get #sliceMs(): number {
    return this.#carriedMs + this.#clock.monotonicMs() - this.#resumedAt;
  }

  async forEach<Item>(items: Iterable<Item>, visit: (item: Item) => void): Promise<void> {
    for (const item of items) {
      visit(item);
      if (this.isSliceOver) await this.pause();
    }
  }

  /** Visits items that arrive in batches. Batches share a slice, and the wait between them does not count as work. */
  async forEachOfBatch<Item>(items: Iterable<Item>, visit: (item: Item) => void): Promise<void> {
    this.#resumedAt = this.#clock.monotonicMs();
    await this.forEach(items, visit);
    const now = this.#clock.monotonicMs();
    this.#carriedMs += now - this.#resumedAt;
    this.#resumedAt = now;
  }

  pause(): Promise<void> {
    const { sliceMs, unhurriedAfterMs } = this.#pace;
    return this.waitFor(this.#sleep(this.workMs < unhurriedAfterMs ? 0 : 4 * sliceMs, this.#signal));
  }

  /** Ends the slice. The next one begins when `waiting` has settled. */
  async waitFor(waiting: Promise<unknown>): Promise<void> {
    this.#earlierSlicesMs = this.workMs;
    try {
      await waiting;
    } finally {
      this.#carriedMs = 0;
      this.#resumedAt = this.#clock.monotonicMs();
    }
  }
}
