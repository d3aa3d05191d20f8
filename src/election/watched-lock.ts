/** Lets a standby learn of renewals from a watch of the Lease, so that it sends no requests while the leader keeps renewing. */
import { isOlderVersion } from '../kube-client/resource.ts';
import type { ElectionLock } from './lease-lock.ts';
import { leaseRecordFromSpec, type LeaseObject } from './record.ts';

/**
 * Wraps a lock so that its reads use the watched Lease where that is safe.
 * INVARIANT: the watch is used only if it shows a newer renewal by the same other holder as the previous read. That only makes the standby
 * wait longer, so every takeover still follows a consistent read. If the watch hangs or lags, it shows no newer renewal, and the read goes
 * to the API server.
 */
export function withWatchedReads(lock: ElectionLock, watched: () => LeaseObject | null): ElectionLock {
  const versionOf = (object: LeaseObject): string => object.metadata?.resourceVersion ?? '';
  let last: Awaited<ReturnType<ElectionLock['read']>> = null;
  return {
    ...lock,
    read: async (patience) => {
      const object = watched() ?? {};
      const record = leaseRecordFromSpec(object.spec);
      const isHeldByAnother = record.holder !== lock.identity && record.holder !== '';
      const isRenewal =
        isHeldByAnother &&
        last?.record.holder === record.holder &&
        last.record.renewTime !== record.renewTime &&
        isOlderVersion(versionOf(last.object), versionOf(object));
      last = isRenewal ? { record, object } : await lock.read(patience);
      return last;
    },
  };
}
