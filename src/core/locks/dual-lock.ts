/**
 * Detects clients that, while migrating to Leases, also hold a ConfigMap or Endpoints lock of the same name. If the two locks name
 * different holders, the candidates see an unknown leader and start their wait again, so releasing only the Lease delays the failover.
 * Pure.
 * SOURCE: client-go's MultiLock: https://github.com/kubernetes/client-go/blob/v0.26.15/tools/leaderelection/resourcelock/multilock.go
 */
import { annotationLockKinds, type LockKind, type LockRef, type LockState } from '../lock.ts';
import { lockRecordOf } from '../time/stamps.ts';

/** The kind of the same-named lock that the Lease's holder also holds, if any. `stateOf` returns null for a lock that is not known. */
export function dualLockKindOf(lock: LockRef, stateOf: (lock: LockRef) => LockState | null): LockKind | null {
  const holderOf = (kind: LockKind): string | null =>
    lockRecordOf(stateOf({ ...lock, kind }))?.holder ?? null;
  const holder = lock.kind === 'Lease' ? holderOf('Lease') : null;
  return holder === null ? null : (annotationLockKinds.find((kind) => holderOf(kind) === holder) ?? null);
}
