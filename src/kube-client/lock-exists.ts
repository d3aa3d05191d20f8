/** Asks the API server whether a lock's object exists, for admission requests that cannot rely on the watch cache. */
import { describeLock, type LockRef } from '../core/lock.ts';
import type { KubeClient } from './client.ts';
import { lookupDeadlineMs } from './holder-processes.ts';
import { lockLocation, lockResources, type LockObject } from './lock-resources.ts';
import { listWithoutPaging } from './list.ts';
import { getOrThrow } from './requests.ts';

/** Creates a function that says whether a lock's object exists. Concurrent calls for one lock share a request. */
export function createExistenceCheck(client: KubeClient): (lock: LockRef) => Promise<boolean> {
  const inFlight = new Map<string, Promise<boolean>>();
  return (lock) =>
    inFlight.getOrInsertComputed(describeLock(lock), (key) =>
      lockExists(client, lock).finally(() => inFlight.delete(key)),
    );
}

/** Whether the lock's object exists. Also false if the request fails or times out. */
async function lockExists(client: KubeClient, lock: LockRef): Promise<boolean> {
  const read = { timeoutMs: lookupDeadlineMs, retriesThrottled: false };
  try {
    if (lock.kind === 'Lease') {
      await getOrThrow(client, lockLocation(lock), read);
      return true;
    }
    // lockwarden may `list` but not `get` ConfigMaps and Endpoints.
    const { kind, namespace, name } = lock;
    const named = { ...lockResources[kind], namespace, fieldSelector: `metadata.name=${name}` };
    return (await listWithoutPaging<LockObject>(client, named, read)).length > 0;
  } catch {
    return false;
  }
}
