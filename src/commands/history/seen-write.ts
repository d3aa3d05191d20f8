/** One write as a watch or an audit log shows it, and the state of its lock before and after it. Pure. */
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
   * What `object` is. `stored`: the result. `sent`: the request body, without the API server's additions. `patch`: only the changes.
   * `deleted`: the object that was deleted, or null if the source does not show it.
   */
  readonly shows: 'stored' | 'sent' | 'patch' | 'deleted';
  readonly object: JsonObject | null;
  /** When the write reached the API server and when it was stored, on the same clock. A watch knows only the latter. */
  readonly arrivedAt: MonotonicMs;
  readonly storedAt: MonotonicMs;
  /** The request behind the write. Null for a watch, which shows only results. */
  readonly request: AuditedRequest | null;
}

export interface AuditedRequest {
  readonly auditId: string;
  readonly requester: Requester;
  readonly agent: string;
  /** The resource version that the writer gave as a precondition, or empty. */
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
  /** The parts of the object that a lock is read from. */
  readonly object: JsonObject;
  readonly state: LockState;
  /** Whether this state comes from a request body. It then has no managedFields and no resource version. */
  readonly isSent: boolean;
}

export interface LockStateChange {
  /** The state before the write. Null for a create. */
  readonly before: KnownLockState | null;
  /** The state after the write. Null if the lock was deleted or its new state is unknown. */
  readonly after: KnownLockState | null;
}

/** An annotated lock keeps only its metadata, because a ConfigMap may hold a mebibyte of data. */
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

/** Whether a write is older than the known state. Merged logs of several API servers may be out of order. */
export function isWriteOlderThanKnownState(
  { shows, object }: ObservedLockWrite,
  known: KnownLockState | null,
): boolean {
  return shows === 'stored' && (readResourceVersion(object) ?? Infinity) < (known?.state.version ?? 0);
}

/** The state of a lock before a write, or `unknown` if the source has not shown it. `known` is the last known state. */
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
  // Any stamps and version in a request body are those that the client had read, not those of this write.
  const state = { ...withoutStamps(sent.state), uid: (known ?? sent).state.uid, version: null };
  return { ...sent, state, isSent: true };
}

export const unknownRequester: Requester = { username: '', groups: [], pod: null };

/** The write as the webhook would have seen it. */
export function lockWriteAsWebhookWouldSee(
  { lock, operation, request }: ObservedLockWrite,
  { before, after }: LockStateChange,
): LockWrite {
  // With managedFields on only one side, the writer would seem to have removed or forged them.
  const lacksStamps = before?.isSent === true || after?.isSent === true;
  const stateOf = (known: KnownLockState | null): LockState | null =>
    known && (lacksStamps ? withoutStamps(known.state) : known.state);
  return {
    operation,
    lock,
    before: stateOf(before),
    // An object with finalizers still exists after DELETE, but the webhook sees no new state.
    after: operation === 'DELETE' ? null : stateOf(after),
    requester: request?.requester ?? unknownRequester,
    dryRun: request?.dryRun ?? false,
  };
}

function withoutStamps(state: LockState): LockState {
  return { ...state, stamps: { entries: [], count: 0 } };
}
