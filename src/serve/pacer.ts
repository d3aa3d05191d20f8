/** Cuts a long pass over all locks into slices, so that reviews are answered in between. */
import type { MonotonicClock, Sleep } from '../api-server/ports.ts';

/** LIMIT: the longest that a pass keeps a review waiting. */
const sliceMs = 5;
/** LIMIT: a pass that has computed for this long goes on with a fifth of the replica's time. */
const unhurriedAfterMs = 1_000;
const unhurriedPauseMs = 4 * sliceMs;

/** Paces one pass, which begins with the constructor. */
export class Pacer {
  readonly #clock: MonotonicClock;
  readonly #sleep: Sleep;
  readonly #signal: AbortSignal;
  #earlierSlicesMs = 0;
  #sliceStartedAt: number;

  constructor(
    { clock, sleep }: { readonly clock: MonotonicClock; readonly sleep: Sleep },
    signal: AbortSignal,
  ) {
    this.#clock = clock;
    this.#sleep = sleep;
    this.#signal = signal;
    this.#sliceStartedAt = clock.monotonicMs();
  }

  /** The time that the pass has computed, without its waits. */
  get workMs(): number {
    return this.#earlierSlicesMs + this.#clock.monotonicMs() - this.#sliceStartedAt;
  }

  get isSliceOver(): boolean {
    return this.#clock.monotonicMs() - this.#sliceStartedAt > sliceMs;
  }

  async forEach<Item>(items: Iterable<Item>, visit: (item: Item) => void): Promise<void> {
    for (const item of items) {
      visit(item);
      if (this.isSliceOver) await this.pause();
    }
  }

  pause(): Promise<void> {
    return this.waitFor(this.#sleep(this.workMs < unhurriedAfterMs ? 0 : unhurriedPauseMs, this.#signal));
  }

  /** Ends the slice. The next one begins when `waiting` has settled. */
  async waitFor(waiting: Promise<unknown>): Promise<void> {
    this.#earlierSlicesMs = this.workMs;
    try {
      await waiting;
    } finally {
      this.#sliceStartedAt = this.#clock.monotonicMs();
    }
  }
}
