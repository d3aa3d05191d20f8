/**
 * Bounds the reads that strangers cause, without changing a verdict. A quota would not do: once a stranger had used it up, the API server's
 * calls without the key would be rejected for lack of a read. So a call that follows another waits a moment, and shares the next read.
 */
import type { MonotonicClock, Sleep } from '../../runtime/ports.ts';

/** LIMIT: the pause between two reads of one object. Only calls that come in quick succession notice it. */
const readGapMs = 100;

export class PacedReads {
  readonly #clock: MonotonicClock;
  readonly #sleep: Sleep;
  /** The running pauses, by object. */
  readonly #pauses = new Map<string, Promise<unknown>>();

  constructor(clock: MonotonicClock, sleep: Sleep) {
    this.#clock = clock;
    this.#sleep = sleep;
  }

  /**
   * Calls `read` after the object's pause, with what is left of `deadlineMs`. All who have waited call it at once, so it must let
   * concurrent callers share a request.
   */
  async inTurn<T>(key: string, deadlineMs: number, read: (leftMs: number) => Promise<T>): Promise<T> {
    const dueAt = this.#clock.monotonicMs() + deadlineMs;
    if (deadlineMs > readGapMs) await this.#pauses.get(key);
    if (!this.#pauses.has(key)) this.#pauses.set(key, this.#pause(key));
    return await read(Math.max(1, dueAt - this.#clock.monotonicMs()));
  }

  async #pause(key: string): Promise<void> {
    await this.#sleep(readGapMs, new AbortController().signal);
    this.#pauses.delete(key);
  }
}
