/**
 * Detects a lock that changes hands too often. Each change interrupts the work, and with
 * constant changes no candidate gets any done. Only observed changes count, because clients may write anything into
 * `leaseTransitions`.
 */
import type { MonotonicMs } from './time.ts';

/** The window in which changes are counted. LIMIT: the duration of a slow rollout of a few replicas. */
export const flappingWindowMs = 600_000;
/** This many changes in the window count as flapping. LIMIT: replacing three replicas one by one moves a lock at most three times. */
export const flappingHolderChangesMin = 4;

/** A lock's last holder (even if it is free now), and the times of the latest changes of holder, oldest first. */
export interface HolderChanges {
  readonly last: string;
  readonly changedAt: readonly MonotonicMs[];
}

/** Adds the observation that `holder` holds the lock at `at`. The same holder again, after a release, is no change. */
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
