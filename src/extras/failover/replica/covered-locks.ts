/** Follows the renewals of the Leases that a policy lets lockwarden release early. */
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { isSameRenewal, type ObservedStoredLock } from '../../../core/memory/stored.ts';
import { nextPace, type CoveredLock } from './investigation.ts';

export class CoveredLocks {
  /** When the watch last showed a write to any Lease, on the monotonic clock. That proves that etcd accepts writes. */
  lastWriteAt = -Infinity;
  readonly #locks = new Map<string, CoveredLock>();
  readonly #isCovered: (lock: LockRef) => boolean;

  constructor(isCovered: (lock: LockRef) => boolean) {
    this.#isCovered = isCovered;
  }

  get(lock: LockRef): CoveredLock | undefined {
    return this.#locks.size === 0 ? undefined : this.#locks.get(describeLock(lock));
  }

  all(): Iterable<CoveredLock> {
    return this.#locks.values();
  }

  /** Takes in a change that the watch shows. Returns the lock if it is covered, or has been. */
  shown(
    lock: LockRef,
    before: ObservedStoredLock | null,
    after: ObservedStoredLock | null,
  ): CoveredLock | undefined {
    if (lock.kind !== 'Lease') return undefined;
    let covered = this.get(lock);
    if (covered) covered.latest = after;
    if (before !== null && after !== null) {
      if (isSameRenewal(before, after)) return covered;
      this.lastWriteAt = after.since.max;
    }
    if (after?.holder != null && this.#isCovered(lock)) {
      if (!covered) {
        covered = { lock, latest: after, pace: null, investigation: null, declaration: null };
        this.#locks.set(describeLock(lock), covered);
      }
      covered.pace = nextPace(covered.pace, before, after);
    } else if (covered) {
      covered.pace = null;
      // A released lock stays, because a later write of the holder that was declared dead must be noticed.
      if (after === null) this.#locks.delete(describeLock(lock));
    }
    return covered;
  }
}
