/** Asks the API server whether the object of a lock exists, for a review that cannot rely on the watch. */
import type { LockRef } from '../core/lock.ts';
import { listAt } from '../core/locks/json.ts';
import type { KubeClient } from './client.ts';
import { lookupDeadlineMs } from './holder-processes.ts';
import { collectionOfLocks, lockResources, pathOfLock } from './lock-resources.ts';
import { acceptFor } from './resource.ts';

/** False if the object is missing, or if there is no answer in time. */
export async function lockExists(client: KubeClient, lock: LockRef): Promise<boolean> {
  const read = { method: 'GET', timeoutMs: lookupDeadlineMs, isRepeated: false } as const;
  try {
    if (lock.kind === 'Lease') {
      await client.request({ ...read, path: pathOfLock(lock) });
      return true;
    }
    // Replicas may only list the other kinds.
    const { body } = await client.request({
      ...read,
      path: collectionOfLocks(lock.kind, lock.namespace),
      query: { fieldSelector: `metadata.name=${lock.name}` },
      accept: acceptFor(lockResources[lock.kind], 'list'),
    });
    return listAt(body, 'items').length > 0;
  } catch {
    return false;
  }
}
