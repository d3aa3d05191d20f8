import { createHash } from 'node:crypto';
import type { LockRef } from '../../core/lock.ts';
import { apiVersionOf } from '../../core/locks/lock-object.ts';
import type { EventContent } from '../../kube-client/event.ts';

/** What all Events that warn of a lock's history have in common. Replicas that pass the same `key` write only one Event. */
export function lockWarning(
  lock: LockRef,
  uid: string,
  key: string,
): Pick<EventContent, 'regarding' | 'type' | 'id'> {
  return {
    regarding: { apiVersion: apiVersionOf(lock.kind), ...lock, uid },
    type: 'Warning',
    id: createHash('sha256').update(key).digest('hex').slice(0, 16),
  };
}
