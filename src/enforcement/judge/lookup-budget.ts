/** Limits the pod lookups that early takeovers cause, because a rejected client tries again in a loop. */
import type { MonotonicMs } from '../../core/time.ts';

/** LIMIT: a client that is rejected now and then always gets a fresh answer. One in a loop learns of a death three seconds late at most. */
const burst = 3;
const intervalMs = 3_000;
/** LIMIT: only locks with a recent early takeover have an entry. If the oldest is dropped, its lock gets another burst. */
const keysMax = 10_000;

export class PodLookupRateLimiter {
  /** For each key, the time at which its budget of lookups is full again. The key that was used last comes last. */
  readonly #fullAt = new Map<string, number>();

  /** Spends one lookup for `key`. False if none is left. */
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

  /** Restores the full budget of lookups for `key`. */
  refill(key: string): void {
    this.#fullAt.delete(key);
  }
}
