/** Maps Kubernetes kinds to lock kinds and their readers. */
import { hasRecordInAnnotation, lockKindApiInfo, lockKinds, type LockKind, type LockState } from '../lock.ts';
import { hasLeaderAnnotation, readAnnotatedLock } from './annotation.ts';
import { readLease } from './lease.ts';

/** Reads an object of the given kind, of any version that the API serves. The result shares what is equal with `known`. Never throws. */
export function readLock(kind: LockKind, object: unknown, known: LockState | null = null): LockState {
  return hasRecordInAnnotation(kind) ? readAnnotatedLock(object) : readLease(object, known);
}

/** The kind of lock that a Kubernetes kind is, or null. */
export function lockKindOf(kind: { readonly group: string; readonly kind: string }): LockKind | null {
  return lockKinds.find((each) => each === kind.kind && lockKindApiInfo[each].group === kind.group) ?? null;
}

/** Any Lease may be a lock. A ConfigMap or Endpoints may be one only if it has the leader annotation. */
export function mayBeLock(kind: LockKind, object: unknown): boolean {
  return object != null && (!hasRecordInAnnotation(kind) || hasLeaderAnnotation(object));
}
