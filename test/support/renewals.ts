import type { LockMemories } from '../../src/webhook/judge/lock-memories.ts';
import {
  RenewalTracker,
  type RenewalTrackerOptions,
} from '../../src/extras/diagnosis/replica/renewal-tracker.ts';

/** A tracker that follows `memories`, as in a replica. */
export function trackerOf(memories: LockMemories, options: Partial<RenewalTrackerOptions>): RenewalTracker {
  const defaults = { ownNamespace: 'own', nowMs: () => 0, memories };
  const tracker = new RenewalTracker({ ...defaults, ...options });
  memories.onShown((lock, before, after) => tracker.shown(lock, before, after));
  return tracker;
}
