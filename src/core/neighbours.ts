/**
 * Recognises locks of other programs in lockwarden's namespace. lockwarden protects no lock in its own namespace, so the owners of such
 * locks must be warned.
 */
import { canaryLeaseName } from './canary.ts';
import type { LockRef } from './lock.ts';

/**
 * The names of lockwarden's own Leases: for its leader election, for the dry runs that test the webhook (the canary), and for telling the
 * stand-in that the webhook works (the heartbeat).
 */
const ownLeases: readonly string[] = ['lockwarden', canaryLeaseName, 'lockwarden-guard'];

export function isForeignLockInOwnNamespace(
  { kind, namespace, name }: LockRef,
  ownNamespace: string,
): boolean {
  return namespace === ownNamespace && !(kind === 'Lease' && ownLeases.includes(name));
}

export const lockInOwnNamespaceAdvice =
  'all locks in lockwarden’s namespace are excluded: move the program to another one, or give lockwarden a namespace of its own';

/** Whether a lock is one of the three Leases that lockwarden itself keeps in its namespace. */
export function isLockwardensOwnLock(lock: LockRef, ownNamespace: string): boolean {
  return lock.namespace === ownNamespace && !isForeignLockInOwnNamespace(lock, ownNamespace);
}
