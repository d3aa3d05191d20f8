/** Cuts long computations into time slices that yield to the event loop, so that admission requests are answered in between. */
import type { MonotonicClock, Sleep } from './ports.ts';

interface Pace {
  /** How long a computation may keep an admission request waiting. */
  readonly sliceMs: number;
  /** The computing time after which the work is throttled to a fifth of the process's time. */
  readonly throttledAfterMs: number;
}

/**
 * The pace of background work.
 * LIMIT: a pass over all locks can wait, and an admission request cannot.
 */
const inBackground: Pace = { sliceMs: 5, throttledAfterMs: 1_000 };
/**
 * LIMIT: urgent work, such as handling watch events, is never throttled. Yielding takes up to a millisecond, so shorter slices would much
 * reduce the rate of events that a watch can handle.
 */
export const urgentPace: Pace = { sliceMs: 10, throttledAfterMs: Infinity };

/** LIMIT: a computation that then rests 19 times as long uses a twentieth of the process's time, however often it is asked for. */
const restFactor = 19;
/** LIMIT: the longest rest, and so about how stale the result of a repeated computation can be. */
const restMsMax = 60_000;

/** Measures one long computation, and pauses it after each time slice. The constructor starts the first slice. */
export class TimeSlicer {
  readonly #clock: MonotonicClock;
  readonly #sleep: Sleep;
  readonly #signal: AbortSignal;
  readonly #pace: Pace;
  #earlierSlicesMs = 0;
  /** What earlier batches have already used of the current slice. */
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

  /** The computing time so far, without the pauses. */
  get workMs(): number {
    return this.#earlierSlicesMs + this.#sliceMs;
  }

  /** How long to rest before the whole computation is repeated. */
  get restMs(): number {
    return Math.min(restFactor * this.workMs, restMsMax);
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
   * Visits one batch of a stream of items. A slice continues across batches, and the wait for the next batch does not count as computing
   * time.
   */
  async forEachOfBatch<Item>(items: Iterable<Item>, visit: (item: Item) => void): Promise<void> {
    this.#resumedAt = this.#clock.monotonicMs();
    await this.forEach(items, visit);
    const now = this.#clock.monotonicMs();
    this.#carriedMs += now - this.#resumedAt;
    this.#resumedAt = now;
  }

  /** Ends the slice and yields to the event loop, for longer once the work is throttled. */
  pause(): Promise<void> {
    const { sliceMs, throttledAfterMs } = this.#pace;
    const pauseMs = this.workMs < throttledAfterMs ? 0 : 4 * sliceMs;
    return this.waitFor(this.#sleep(pauseMs, this.#signal));
  }

  /** Ends the slice. The next begins after `waiting`, so the wait does not count as computing time. */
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
