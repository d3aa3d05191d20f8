/**
 * Rate-limits the early releases of each lock. Otherwise an object that crashes every leader that reconciles it would crash all candidates
 * within seconds. The count starts again when another lockwarden replica becomes leader.
 */
import type { MonotonicMs } from '../../core/time/time.ts';

/** LIMIT: three crashes of a lock's holders in ten minutes can be chance; more suggest a fault that will also hit the next holder. */
const releasesMax = 3;
const windowMs = 600_000;

export class ReleaseLimiter {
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
