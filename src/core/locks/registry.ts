/** Recognises which Kubernetes objects are locks (Lease, ConfigMap, Endpoints), and picks the parser for each kind. */
import { hasRecordInAnnotation, lockKindApiInfo, lockKinds, type LockKind, type LockState } from '../lock.ts';
import { hasLeaderAnnotation, readAnnotatedLock } from './annotation.ts';
import { readLease } from './lease.ts';

/**
 * Parses a Lease, ConfigMap or Endpoints object, of any API version, into a lock state. To save memory, the result reuses equal values from
 * the earlier state `known`. Never throws.
 */
export function readLock(kind: LockKind, object: unknown, known: LockState | null = null): LockState {
  return hasRecordInAnnotation(kind) ? readAnnotatedLock(object) : readLease(object, known);
}

export function lockKindOf(kind: { readonly group: string; readonly kind: string }): LockKind | null {
  return lockKinds.find((each) => each === kind.kind && lockKindApiInfo[each].group === kind.group) ?? null;
}

/** Any Lease may be a lock. A ConfigMap or Endpoints may be one only if it has the leader annotation. */
export function mayBeLock(kind: LockKind, object: unknown): boolean {
  return object != null && (!hasRecordInAnnotation(kind) || hasLeaderAnnotation(object));
}
