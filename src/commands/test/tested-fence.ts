import type { LockRef } from '../../core/lock.ts';
import type { TestedFence } from './seams.ts';

/** The fence that a `write` step tries: the first one of the test's lock. */
export function fenceTriedFor(lock: LockRef, fences: readonly TestedFence[]): TestedFence | undefined {
  if (lock.kind !== 'Lease') return undefined;
  return fences.find((fence) => fence.lock === lock.name && fence.namespace === lock.namespace);
}
