import '../../tools/with-extras.ts';
import type { LockRef } from '../../src/core/lock.ts';
import { addFeatures } from '../../src/commands/serve/features.ts';
import type { Replica } from '../../src/webhook/feature.ts';
import type { ObservedLock } from '../../src/webhook/judge/lock-table.ts';
import { replicaPlugIns } from '../../src/commands/serve/seams.ts';

export interface TestFeatures extends ReturnType<typeof addFeatures> {
  /** What the replica's watch has shown of a lock. */
  readonly shown: (lock: LockRef) => ObservedLock | null;
}

const extras = await replicaPlugIns.load();

/** Adds the features and extras that `serve` has. */
export function addAllFeatures(replica: Replica): ReturnType<typeof addFeatures> {
  return addFeatures(replica, extras);
}

export function addTestFeatures(replica: Replica): TestFeatures {
  const { memories, clock } = replica.context;
  return { ...addAllFeatures(replica), shown: (lock) => memories.shown(lock, clock.monotonicMs()) };
}
