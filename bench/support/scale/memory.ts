/** The memory that a replica is given, and the part of its use that the steps cannot show. */
import { assertionsMax } from '../../../src/core/shared-facts.ts';
import { monotonicMs } from '../../../src/core/time.ts';
import { LockMemories, locksThatFit } from '../../../src/enforcement/judge/lock-memories.ts';
import { readLease } from '../../../src/core/locks/lease.ts';
import { microTime } from '../../../test/unit/api-server/support/cluster.ts';
import { heapKeptBy } from '../../../test/support/heap.ts';
import { heapMiBOf, memoryLimitMiB } from '../production.ts';
import { recordOf } from '../writes.ts';

/** The limit of the manifests in MiB, doubled until a replica remembers `locks` or as many as it ever does. */
export function limitFor(locks: number): number {
  const wanted = Math.min(locks, locksThatFit(Infinity));
  let limitMiB = memoryLimitMiB();
  while (locksThatFit(heapMiBOf(limitMiB) * 1_024 ** 2) < wanted) limitMiB *= 2;
  return limitMiB;
}

/** LIMIT: they take several MiB, which is far more than the heap varies by itself. */
const sampled = 5_000;

/**
 * The heap that a lock's latest renewals take. This is measured in the benchmark's own process, because the API server would need half an
 * hour to renew 100,000 locks that often.
 */
export function renewalsBytes(): number {
  const memories = new LockMemories();
  const renewAll = (round: number): LockMemories => {
    const renewTime = microTime(round * 2_000);
    for (let index = 0; index < sampled; index += 1) {
      const name = `elector-${index}`;
      const event = JSON.stringify({ spec: { ...recordOf(name.padEnd(64, '0'), 15, 0), renewTime } });
      const lock = { kind: 'Lease', namespace: 'bench', name } as const;
      memories.stored(lock, readLease(JSON.parse(event)), monotonicMs(round), true);
    }
    return memories;
  };
  renewAll(0);
  const { bytes } = heapKeptBy(() =>
    Array.from({ length: assertionsMax }, (_, round) => renewAll(round + 1)),
  );
  return bytes / sampled;
}
