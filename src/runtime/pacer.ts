/** Cuts long computations into time slices that yield to the event loop, so that admission requests are answered in between. */
import type { MonotonicClock, Sleep } from './ports.ts';

interface Pace {
  /** How long a computation may run before it yields to the event loop, and so how long it may keep an admission request waiting. */
  readonly sliceMs: number;
  /** After this much total computing time, a long computation is throttled to a fifth of the process's time. */
  readonly unhurriedAfterMs: number;
}

/** LIMIT: background work yields often and is throttled, because a pass over all locks can wait and an admission request cannot. */
const inBackground: Pace = { sliceMs: 5, unhurriedAfterMs: 1_000 };
/**
 * LIMIT: urgent work, such as handling watch events, is never throttled. Yielding takes up to a millisecond, so shorter time slices would
 * much reduce the rate of events that a watch can handle.
 */
export const urgentWorkTimeSlices: Pace = { sliceMs: 10, unhurriedAfterMs: Infinity };

/** Splits one long computation into time slices, and yields to the event loop between them. The constructor starts the first slice. */
export class WorkTimeSlicer {
  readonly #clock: MonotonicClock;
  readonly #sleep: Sleep;
  readonly #signal: AbortSignal;
  readonly #pace: Pace;
  #earlierSlicesMs = 0;
  /** The computing time that earlier batches of items have already used of the current time slice. */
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

  /** The total computing time of all time slices so far, without the pauses between them. */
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

  /**
   * Processes one batch of items, and yields to the event loop whenever the time slice is used up. A slice continues across batches, and
   * the wait for the next batch does not count as computing time.
   */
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

  /** Ends the time slice and awaits the promise. The next slice begins afterwards, so the wait does not count as computing time. */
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
