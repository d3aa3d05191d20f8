/** A value that the live page reads again and again, and whose age it knows. */
import type { MonotonicMs } from '../../core/time/time.ts';
import type { Clock } from '../../runtime/clock.ts';

export interface PollResult<Value> {
  readonly value: Value;
  /** False if a request has failed. The value is then shown, but keeps the age of the one before. */
  readonly isFresh: boolean;
}

export class Polled<Value> {
  readonly #clock: Clock;
  readonly #read: (last: Value) => Promise<PollResult<Value>>;
  #value: Value;
  #readAt: MonotonicMs;
  #triedAt: MonotonicMs;
  #running: Promise<void> | null = null;

  constructor(
    clock: Clock,
    first: { readonly value: Value; readonly readAt: MonotonicMs },
    read: (last: Value) => Promise<PollResult<Value>>,
  ) {
    this.#clock = clock;
    this.#read = read;
    this.#value = first.value;
    this.#readAt = first.readAt;
    this.#triedAt = first.readAt;
  }

  get value(): Value {
    return this.#value;
  }

  /** When the last successful read began. An answer may be as old as its request, so its arrival does not count. */
  get readAt(): MonotonicMs {
    return this.#readAt;
  }

  /** Reads again if the last read began at least `everyMs` ago. */
  refreshEvery(everyMs: number): Promise<void> {
    return this.refreshIf((at) => at - this.#triedAt >= everyMs);
  }

  /** Reads again if that is due. Callers share a running read, so that requests do not pile up if the API server hangs. */
  async refreshIf(isDue: (at: MonotonicMs) => boolean): Promise<void> {
    const at = this.#clock.monotonicMs();
    if (this.#running === null && isDue(at))
      this.#running = this.#readAgain(at).finally(() => (this.#running = null));
    await this.#running;
  }

  async #readAgain(at: MonotonicMs): Promise<void> {
    this.#triedAt = at;
    const { value, isFresh } = await this.#read(this.#value);
    this.#value = value;
    if (isFresh) this.#readAt = at;
  }
}
