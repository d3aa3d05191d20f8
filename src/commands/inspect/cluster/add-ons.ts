/** Decides for `status` and `locks` which locks are advised the policy for add-ons. Pure. */
import type { LockRef } from '../../../core/lock.ts';
import { isCamel } from '../../history/client-form.ts';
import { isAddOnLock } from '../../../policy/add-ons.ts';
import type { ClusterView } from './cluster-view.ts';

/** No policy covers lockwarden's own namespace, and a plain one would refuse the takeovers that Camel makes by design. */
export function isProtectableAddOn(
  lock: LockRef,
  { locks, ownNamespace }: Pick<ClusterView, 'locks' | 'ownNamespace'>,
): boolean {
  return isAddOnLock(lock) && lock.namespace !== ownNamespace && !isCamel(locks.get(lock)?.last?.object);
}
