/** Recognises locks of other programs in lockwarden's namespace. lockwarden checks no lock there, so their owners must be told. */
import { canaryLeaseName } from './canary.ts';
import type { LockRef } from './lock.ts';

/** lockwarden's own Leases: its election, the canary and the heartbeat. */
const ownLeases: readonly string[] = ['lockwarden', canaryLeaseName, 'lockwarden-guard'];

export function isForeignLockInOwnNamespace(
  { kind, namespace, name }: LockRef,
  ownNamespace: string,
): boolean {
  return namespace === ownNamespace && !(kind === 'Lease' && ownLeases.includes(name));
}

export const lockInOwnNamespaceAdvice =
  'all locks in lockwarden’s namespace are excluded: move the program to another one, or give lockwarden a namespace of its own';

/** Whether a lock is one of lockwarden's own. */
export function isLockwardensOwnLock(lock: LockRef, ownNamespace: string): boolean {
  return lock.namespace === ownNamespace && !isForeignLockInOwnNamespace(lock, ownNamespace);
}
