import { createHash } from 'node:crypto';
import type { LockRef } from '../../core/lock.ts';
import { apiVersionOf } from '../../core/locks/lock-object.ts';
import type { EventContent } from '../../kube-client/event.ts';

/** Builds the common fields of a Warning Event on a lock. Replicas that pass the same `key` write only one Event between them. */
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
