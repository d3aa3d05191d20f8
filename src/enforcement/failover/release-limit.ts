/**
 * Rate-limits early releases per lock, so that an object that crashes every leader cannot crash them all within seconds. The count starts
 * again when lockwarden's own leader changes.
 */
import type { MonotonicMs } from '../../core/time.ts';

/** LIMIT: three crashes in ten minutes can be chance. More suggest a fault that will also hit the next leader. */
const releasesMax = 3;
const windowMs = 600_000;

/** The early releases of the last ten minutes. */
export class EarlyReleaseRateLimiter {
  readonly #releasedAt = new Map<string, readonly MonotonicMs[]>();

  allows(lock: string, now: MonotonicMs): boolean {
    return this.#recent(lock, now).length < releasesMax;
  }

  released(lock: string, now: MonotonicMs): void {
    for (const key of this.#releasedAt.keys())
      if (this.#recent(key, now).length === 0) this.#releasedAt.delete(key);
    this.#releasedAt.set(lock, [...this.#recent(lock, now), now]);
  }

  #recent(lock: string, now: MonotonicMs): readonly MonotonicMs[] {
    return (this.#releasedAt.get(lock) ?? []).filter((at) => now - at < windowMs);
  }
}
