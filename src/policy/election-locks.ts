/** Tells the locks of elections from Leases with another purpose. */
import type { LockRef } from '../core/lock.ts';
import { builtInSettings, isExcludedNamespace, nodeLeaseNamespace } from './built-in.ts';

/**
 * Whether a Lease is the heartbeat of a node or an API server.
 * SOURCE: https://kubernetes.io/docs/concepts/architecture/leases/
 */
export function isSystemLease({ namespace, name }: Pick<LockRef, 'namespace' | 'name'>): boolean {
  return (
    namespace === nodeLeaseNamespace || (namespace === 'kube-system' && /^(kube-)?apiserver-/.test(name))
  );
}

/**
 * Whether a lock may belong to an election that the reports cover. That includes the control plane's locks, whose writes lockwarden does
 * not check by default, but not lockwarden's own, which it reports separately.
 */
export function mayBeElectionLock(lock: LockRef, ownNamespace: string): boolean {
  if (isSystemLease(lock)) return false;
  return isExcludedNamespace(lock.namespace) || builtInSettings(lock, ownNamespace) !== null;
}
