/** Maps Kubernetes kinds to lock kinds and their readers. */
import type { LockKind, LockState } from '../lock.ts';
import { carriesRecord, readAnnotated } from './annotation.ts';
import { readLease } from './lease.ts';

const readers: Readonly<Record<LockKind, (object: unknown, known: LockState | null) => LockState>> = {
  Lease: readLease,
  ConfigMap: readAnnotated,
  Endpoints: readAnnotated,
};

/** Reads an object of the given kind, of any version that the API serves. The result shares what is equal with `known`. Never throws. */
export function readLock(kind: LockKind, object: unknown, known: LockState | null = null): LockState {
  return readers[kind](object, known);
}

/** The kind of lock that a Kubernetes kind is, or null. */
export function lockKindOf(kind: { readonly group: string; readonly kind: string }): LockKind | null {
  if (kind.group === 'coordination.k8s.io') return kind.kind === 'Lease' ? 'Lease' : null;
  if (kind.group !== '') return null;
  return kind.kind === 'ConfigMap' || kind.kind === 'Endpoints' ? kind.kind : null;
}

/** Any Lease may be a lock. A ConfigMap or Endpoints may be one only if it has the leader annotation. */
export function mayBeLock(kind: LockKind, object: unknown): boolean {
  return object != null && (kind === 'Lease' || carriesRecord(object));
}
