/** Lets a standby learn of the leader's renewals from a watch, so that it makes no requests while the leader is well. */
import { isOlderResourceVersion } from '../api-server/resource.ts';
import type { ElectionLock } from './lease-lock.ts';
import { leaseRecordFromSpec, type LeaseObject } from './record.ts';

/**
 * Wraps a lock, so that a watch can answer a standby's reads.
 * INVARIANT: the watch answers a read only with a later renewal by the holder of the last read. That makes the standby
 * wait, so every takeover still follows a read from etcd. A watch that hangs or lags has no such renewal.
 */
export function lockWithWatchCachedReads(
  lock: ElectionLock,
  watched: () => LeaseObject | null,
): ElectionLock {
  const versionOf = (object: LeaseObject): string => object.metadata?.resourceVersion ?? '';
  let last: Awaited<ReturnType<ElectionLock['read']>> = null;
  return {
    ...lock,
    read: async (patience) => {
      const object = watched() ?? {};
      const record = leaseRecordFromSpec(object.spec);
      const isRenewal =
        last?.record.holder === record.holder &&
        ![lock.identity, ''].includes(record.holder) &&
        last.record.renewTime !== record.renewTime &&
        isOlderResourceVersion(versionOf(last.object), versionOf(object));
      last = isRenewal ? { record, object } : await lock.read(patience);
      return last;
    },
  };
}
