/**
 * Clients that migrate to Leases hold a ConfigMap or Endpoints lock of the same name too. Their candidates take two different holders for a
 * third one, and begin to wait again. So a release of the Lease alone would delay the failover. Pure.
 * SOURCE: https://github.com/kubernetes/client-go/blob/v0.26.15/tools/leaderelection/resourcelock/multilock.go
 */
import { annotationLockKinds, type LockKind, type LockRef, type LockState } from '../../core/lock.ts';
import { lockRecordOf } from '../../core/stamps.ts';

/**
 * The kind of the ConfigMap or Endpoints lock that the holder of a Lease holds too; null: none. `stateOf` returns null for a lock that is
 * not known.
 */
export function legacyLockKindAlsoHeld(
  lock: LockRef,
  stateOf: (lock: LockRef) => LockState | null,
): LockKind | null {
  const holderOf = (kind: LockKind): string | null =>
    lockRecordOf(stateOf({ ...lock, kind }))?.holder ?? null;
  const holder = lock.kind === 'Lease' ? holderOf('Lease') : null;
  return holder === null ? null : (annotationLockKinds.find((kind) => holderOf(kind) === holder) ?? null);
}

export function whyDualLockIsNotReleased(olderKind: LockKind): string {
  return `its holder also holds the ${olderKind} lock of the same name, and only Leases are released early`;
}
