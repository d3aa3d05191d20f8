import type { LockRef } from '../../src/core/lock.ts';
import { addFeatures } from '../../src/commands/serve/features.ts';
import type { Replica } from '../../src/webhook/feature.ts';
import type { ObservedLock } from '../../src/webhook/judge/lock-table.ts';

export interface TestFeatures extends ReturnType<typeof addFeatures> {
  /** What the replica's watch has shown of a lock. */
  readonly shown: (lock: LockRef) => ObservedLock | null;
}

export function addTestFeatures(replica: Replica): TestFeatures {
  const { memories, clock } = replica.context;
  return { ...addFeatures(replica), shown: (lock) => memories.shown(lock, clock.monotonicMs()) };
}
