/**
 * Detects a lock whose holder changes too often. Each change interrupts the leader's work, and with constant changes no candidate gets any
 * done. Only changes that lockwarden has observed count, because clients may write anything into `leaseTransitions`.
 */
import type { MonotonicMs } from './time.ts';

/**
 * The time window in which a lock's changes of holder are counted to detect flapping. LIMIT: about the duration of a slow rollout of a few
 * replicas.
 */
export const flappingWindowMs = 600_000;
/**
 * A lock counts as flapping after this many changes of holder within the time window. LIMIT: a rollout that replaces three replicas one by
 * one changes the holder at most three times.
 */
export const flappingHolderChangesMin = 4;

/** A lock's most recent holder, even if that holder has released the lock, and the times of the latest changes of holder, oldest first. */
export interface HolderChanges {
  readonly last: string;
  readonly changedAt: readonly MonotonicMs[];
}

/**
 * Records that a holder was seen holding the lock at the given time. If the same holder takes the lock again after a release, that does not
 * count as a change of holder.
 */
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
