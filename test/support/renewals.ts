import type { LockMemories } from '../../src/enforcement/judge/lock-memories.ts';
import { RenewalTracker, type RenewalTrackerOptions } from '../../src/replica/serve/renewal-tracker.ts';
import type { TrackedLock } from '../../src/replica/serve/tracked-lock.ts';

/** A tracker that follows `memories`, as in a replica. By default no lock is released early. */
export function trackerOf(
  memories: LockMemories<TrackedLock>,
  options: Partial<RenewalTrackerOptions>,
): RenewalTracker {
  const defaults = { ownNamespace: 'own', nowMs: () => 0, memories, isCovered: () => false };
  const tracker = new RenewalTracker({ ...defaults, ...options });
  memories.onShown((lock, before, after) => tracker.shown(lock, before, after));
  return tracker;
}
