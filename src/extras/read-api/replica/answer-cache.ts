import type { Clock } from '../../../runtime/clock.ts';
import { setInLruMap } from '../../../general/lru.ts';

/** A bounded cache with expiry. Concurrent lookups of a key share one request. */
export class AnswerCache<T> {
  readonly #max: number;
  readonly #clock: Clock;
  readonly #cached = new Map<string, { readonly value: T; readonly expiresAt: number }>();
  readonly #pending = new Map<string, Promise<T>>();

  constructor(max: number, clock: Clock) {
    this.#max = max;
    this.#clock = clock;
  }

  peek(key: string): T | undefined {
    const entry = this.#cached.get(key);
    return entry !== undefined && this.#clock.monotonicMs() < entry.expiresAt ? entry.value : undefined;
  }

  /** Returns the cached value, or loads it. An error goes to all waiting callers, and is not cached. */
  async get(key: string, load: () => Promise<T>, timeToLiveMs: (value: T) => number): Promise<T> {
    const cached = this.peek(key);
    if (cached !== undefined) return cached;
    const pending = this.#pending.get(key);
    if (pending !== undefined) return pending;

    // INVARIANT: the time to live starts before the request, because the response may reflect any moment after that.
    const startedAt = this.#clock.monotonicMs();
    const loading = load();
    this.#pending.set(key, loading);
    try {
      const value = await loading;
      setInLruMap(this.#cached, key, { value, expiresAt: startedAt + timeToLiveMs(value) }, this.#max);
      return value;
    } finally {
      this.#pending.delete(key);
    }
  }
}
