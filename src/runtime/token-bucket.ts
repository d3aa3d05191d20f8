/** A token bucket for rate limiting. The caller passes in the current time, so the bucket reads no clock. */
import type { MonotonicMs } from '../core/time/time.ts';
import { setInLruMap } from '../general/lru.ts';

/** Allows up to `burst` events at once after an idle period, and `perSecond` events in the long run. */
export interface RateLimit {
  readonly burst: number;
  readonly perSecond: number;
}

export class TokenBucket {
  readonly #limit: RateLimit;
  #tokens: number;
  #filledAt: MonotonicMs | null = null;

  constructor(limit: RateLimit) {
    this.#limit = limit;
    this.#tokens = limit.burst;
  }

  /** Takes `amount` tokens, and returns whether that succeeded. It takes none if the bucket has fewer. */
  take(now: MonotonicMs, amount = 1): boolean {
    const { burst, perSecond } = this.#limit;
    const passedMs = this.#filledAt === null ? 0 : Math.max(0, now - this.#filledAt);
    this.#tokens = Math.min(burst, this.#tokens + (passedMs / 1000) * perSecond);
    this.#filledAt = now;
    if (this.#tokens < amount) return false;
    this.#tokens -= amount;
    return true;
  }
}

/**
 * The most keys that have a bucket of their own.
 * LIMIT: a key that was forgotten starts with a full bucket, and a total still limits it.
 */
const keysMax = 10_000;

/** A limit for each key, and optionally one for all together. A key that is over its own limit takes nothing from the total. */
export class KeyedBuckets {
  readonly #perKey: RateLimit;
  readonly #byKey = new Map<string, TokenBucket>();
  readonly #total: TokenBucket | undefined;

  constructor(perKey: RateLimit, total?: RateLimit) {
    this.#perKey = perKey;
    this.#total = total && new TokenBucket(total);
  }

  take(key: string, now: MonotonicMs): boolean {
    const bucket = this.#byKey.get(key) ?? new TokenBucket(this.#perKey);
    setInLruMap(this.#byKey, key, bucket, keysMax);
    return bucket.take(now) && (this.#total?.take(now) ?? true);
  }

  /** Allows the key a full burst again. */
  refill(key: string): void {
    this.#byKey.delete(key);
  }
}
