/** Rate-limits the lookups of a holder's pod that early takeovers cause, because a rejected client tries again in a loop. */
import type { MonotonicMs } from '../../core/time.ts';

/**
 * LIMIT: the burst and interval of lookups of a holder's pod. A client that is rejected now and then always gets a fresh answer, and one
 * that retries in a loop learns of the holder's death at most one interval late.
 */
const burst = 3;
const intervalMs = 3_000;
/**
 * LIMIT: the most locks whose pod lookups are counted. Only locks with a recent early takeover need a count, and a lock whose count is
 * dropped merely gets another burst of lookups.
 */
const keysMax = 10_000;

export class PodLookupRateLimiter {
  /**
   * For each pair of lock and holder pod, the time at which the rate limit allows a full burst of pod lookups again. The most recently used
   * key comes last.
   */
  readonly #fullAt = new Map<string, number>();

  /** Counts one pod lookup against the rate limit of `key`. Returns false if the limit allows none now. */
  spend(key: string, now: MonotonicMs): boolean {
    const fullAt = Math.max(now, this.#fullAt.get(key) ?? now) + intervalMs;
    if (fullAt > now + burst * intervalMs) return false;
    this.#fullAt.delete(key);
    this.#fullAt.set(key, fullAt);
    for (const [oldest, at] of this.#fullAt) {
      if (at > now && this.#fullAt.size <= keysMax) break;
      this.#fullAt.delete(oldest);
    }
    return true;
  }

  refill(key: string): void {
    this.#fullAt.delete(key);
  }
}
