/**
 * Detects a lock whose holder changes too often. Each change interrupts the leader's work, and with constant changes no candidate gets any
 * done. Only changes that lockwarden has observed count, because clients may write anything into `leaseTransitions`.
 */
import type { MonotonicMs } from './time.ts';

/** LIMIT: a lock's changes of holder are counted in this window, which is about as long as a slow rollout of a few replicas. */
export const flappingWindowMs = 600_000;
/** LIMIT: this many changes of holder in the window count as flapping. A rollout of three replicas causes at most three. */
export const flappingHolderChangesMin = 4;

/** A lock's last holder, even if it has released the lock, and the times of the latest changes of holder, oldest first. */
export interface HolderChanges {
  readonly last: string;
  readonly changedAt: readonly MonotonicMs[];
}

/** Records that the holder was seen in the lock. If the same holder takes the lock again after a release, that is no change. */
export function withObservedHolder(changes: HolderChanges, holder: string, at: MonotonicMs): HolderChanges {
  if (holder === changes.last) return changes;
  return { last: holder, changedAt: [...changes.changedAt, at].slice(-flappingHolderChangesMin) };
}

export function isFlapping({ changedAt }: Pick<HolderChanges, 'changedAt'>, at: MonotonicMs): boolean {
  const [oldest] = changedAt;
  return (
    changedAt.length >= flappingHolderChangesMin && oldest !== undefined && at - oldest < flappingWindowMs
  );
}
