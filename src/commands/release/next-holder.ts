/** Finds out who acquires a lock after `lockwarden release`. An old leader that hangs but still renews is often the first. */
import { setTimeout as sleep } from 'node:timers/promises';
import { lockLocation } from '../../kube-client/lock-resources.ts';
import { get } from '../../kube-client/requests.ts';
import { storedRecordOf } from '../../core/locks/lock-object.ts';
import type { ReleaseRequest } from './write.ts';

/** LIMIT: a released lock is polled for longer than the two seconds between the renewals of a client-go leader. */
const reads = 12;
const pauseMs = 250;

/** Polls the lock for three seconds, and returns its next holder. Null if there is none. @throws KubeError */
export async function pollForNextHolder({ scope, lock }: ReleaseRequest): Promise<string | null> {
  for (let read = 0; read < reads; read += 1) {
    await sleep(pauseMs);
    const object = await get(scope.client, lockLocation(lock));
    const holder = (object && storedRecordOf(lock.kind, object))?.holder ?? '';
    if (holder !== '') return holder;
  }
  return null;
}
