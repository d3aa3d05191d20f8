/** One write to a lock as a watch or an audit log shows it, and the lock's state before and after that write. It does no I/O. */
import {
  hasRecordInAnnotation,
  type LockRef,
  type LockState,
  type LockWrite,
  type Requester,
} from '../../core/lock.ts';
import type { MonotonicMs } from '../../core/time.ts';
import { asText, asUnchecked, type JsonObject } from '../../core/locks/json.ts';
import { readLock } from '../../core/locks/registry.ts';
import { readResourceVersion } from '../../core/locks/version.ts';
import { mergePatch } from '../../core/locks/merge-patch.ts';
import { memoizeLast } from './last-result.ts';
import { metadataOf, type LockObjectFields } from '../../core/locks/fields.ts';

export interface ObservedLockWrite {
  readonly lock: LockRef;
  readonly operation: LockWrite['operation'];
  /**
   * Says what the write's `object` field contains.
   * - `stored`: the object as the API server stored it.
   * - `sent`: the request body, without the API server's additions.
   * - `patch`: only the changes.
   * - `deleted`: the object that was deleted, or null if the watch or the audit log does not show it.
   */
  readonly shows: 'stored' | 'sent' | 'patch' | 'deleted';
  readonly object: JsonObject | null;
  /** When the write reached the API server and when it was stored, on the same clock. A watch gives the same time for both. */
  readonly arrivedAt: MonotonicMs;
  readonly storedAt: MonotonicMs;
  /** The API request that made the write, from the audit log. Null for a watch, which shows only the resulting object. */
  readonly request: AuditedRequest | null;
}

export interface AuditedRequest {
  readonly auditId: string;
  readonly requester: Requester;
  readonly agent: string;
  /** The `resourceVersion` that the client sent as the precondition of its write. Empty if it sent none. */
  readonly basedOn: string;
  readonly dryRun: boolean;
}

export function lockWriteFromWatchEvent(
  lock: LockRef,
  operation: LockWrite['operation'],
  object: JsonObject | null,
  storedAt: MonotonicMs,
): ObservedLockWrite {
  const shows = operation === 'DELETE' ? 'deleted' : 'stored';
  return { lock, operation, shows, object, arrivedAt: storedAt, storedAt, request: null };
}

export interface KnownLockState {
  /** The lock's object, reduced to its metadata and, for a Lease, its spec. */
  readonly object: JsonObject;
  readonly state: LockState;
  /** Whether this state of the lock comes from a request body. Such a state has no managedFields and no `resourceVersion`. */
  readonly isSent: boolean;
}

export interface LockStateChange {
  /** The lock's state before the write. Null if the write created the lock. */
  readonly before: KnownLockState | null;
  /** The lock's state after the write. Null if the lock was deleted or its new state is unknown. */
  readonly after: KnownLockState | null;
}

/** Of a ConfigMap or Endpoints lock only the metadata is kept, because a ConfigMap may hold a mebibyte of data. */
export function lockStateFromStoredObject({ kind }: LockRef, object: JsonObject): KnownLockState {
  if (kind === 'Lease') return leaseState(object);
  const { metadata, spec } = asUnchecked<LockObjectFields>(object);
  const kept = { kind, metadata, ...(!hasRecordInAnnotation(kind) && { spec }) };
  return { object: kept, state: readLock(kind, object), isSent: false };
}

const leaseState = memoizeLast((object: JsonObject): KnownLockState => {
  const { metadata, spec } = asUnchecked<LockObjectFields>(object);
  const kept = { kind: 'Lease', metadata, spec };
  return { object: kept, state: readLock('Lease', object), isSent: false };
});

/** Whether a write has a lower `resourceVersion` than the lock's known state. Merged logs of several API servers may be out of order. */
export function isWriteOlderThanKnownState(
  { shows, object }: ObservedLockWrite,
  known: KnownLockState | null,
): boolean {
  return shows === 'stored' && (readResourceVersion(object) ?? Infinity) < (known?.state.version ?? 0);
}

/** Returns a lock's state before a write: null for a create, and `unknown` if the watch or the audit log has missed that state. */
export function lockStateBeforeWrite(
  seen: ObservedLockWrite,
  known: KnownLockState | null,
): KnownLockState | null | 'unknown' {
  if (seen.operation === 'CREATE') return null;
  if (seen.shows === 'deleted' && seen.object !== null)
    return lockStateFromStoredObject(seen.lock, seen.object);
  if (known === null) return 'unknown';
  const basedOn = seen.request?.basedOn ?? '';
  if (known.isSent || seen.shows !== 'stored' || basedOn === '') return known;
  return basedOn === asText(metadataOf(known.object).resourceVersion) ? known : 'unknown';
}

export function lockStateAfterWrite(
  { shows, lock, object }: ObservedLockWrite,
  known: KnownLockState | null,
): KnownLockState | null {
  if (shows === 'deleted' || object === null) return null;
  if (shows === 'stored') return lockStateFromStoredObject(lock, object);
  const whole = shows === 'sent' ? object : known && mergePatch(known.object, object);
  if (whole === null) return null;
  const sent = lockStateFromStoredObject(lock, whole);
  // A request body's managedFields and `resourceVersion` are dropped, because they describe the object that the client had read.
  const state = { ...withoutStamps(sent.state), uid: (known ?? sent).state.uid, version: null };
  return { ...sent, state, isSent: true };
}

export const unknownRequester: Requester = { username: '', groups: [], pod: null };

export function lockWriteAsWebhookWouldSee(
  { lock, operation, request }: ObservedLockWrite,
  { before, after }: LockStateChange,
): LockWrite {
  // If the old or the new state lacks managedFields because it comes from a request body, they are dropped from both. Otherwise the writer
  // would seem to have removed or forged them.
  const lacksStamps = before?.isSent === true || after?.isSent === true;
  const stateOf = (known: KnownLockState | null): LockState | null =>
    known && (lacksStamps ? withoutStamps(known.state) : known.state);
  return {
    operation,
    lock,
    before: stateOf(before),
    // The admission request of a DELETE has no new state, even if finalizers keep the object in the cluster.
    after: operation === 'DELETE' ? null : stateOf(after),
    requester: request?.requester ?? unknownRequester,
    dryRun: request?.dryRun ?? false,
  };
}

function withoutStamps(state: LockState): LockState {
  return { ...state, stamps: { entries: [], count: 0 } };
}
