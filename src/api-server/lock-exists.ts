/** Asks the API server whether the object of a lock exists, for a review that cannot rely on the watch. */
import type { LockRef } from '../core/lock.ts';
import type { KubeClient } from './client.ts';
import { admissionLookupDeadlineMs } from './holder-processes.ts';
import { lockApiLocation, lockResources, type LockObject } from './lock-resources.ts';
import { listWithoutPaging } from './list.ts';
import { getOrThrow } from './requests.ts';

/** Whether the lock's object exists. Also false if there is no answer in time. */
export async function lockExists(client: KubeClient, lock: LockRef): Promise<boolean> {
  const read = { timeoutMs: admissionLookupDeadlineMs, isRepeated: false };
  try {
    if (lock.kind === 'Lease') {
      await getOrThrow(client, lockApiLocation(lock), read);
      return true;
    }
    // Replicas may list ConfigMaps and Endpoints, but not get them.
    const { kind, namespace, name } = lock;
    const named = { ...lockResources[kind], namespace, fieldSelector: `metadata.name=${name}` };
    return (await listWithoutPaging<LockObject>(client, named, read)).length > 0;
  } catch {
    return false;
  }
}
