/** One write to a lock as a watch or an audit log shows it, and the lock's state before and after. Pure. */
import {
  hasRecordInAnnotation,
  type LockRef,
  type LockState,
  type LockWrite,
  type Requester,
} from '../../core/lock.ts';
import type { MonotonicMs } from '../../core/time/time.ts';
import { asText, asUnchecked, type JsonObject } from '../../general/json.ts';
import { readLock } from '../../core/locks/registry.ts';
import { readResourceVersion } from '../../core/locks/version.ts';
import { mergePatch } from '../../core/locks/merge-patch.ts';
import { memoizeLast } from './last-result.ts';
import { metadataOf, type LockObjectFields } from '../../core/locks/fields.ts';

export interface ObservedLockWrite {
  readonly lock: LockRef;
  readonly operation: LockWrite['operation'];
  /**
   * What `object` is:
   * - `stored`: the object as the API server stored it.
   * - `sent`: the request body, without the API server's additions.
   * - `patch`: only the changes.
   * - `deleted`: the deleted object, or null if it is not shown.
   */
  readonly shows: 'stored' | 'sent' | 'patch' | 'deleted';
  readonly object: JsonObject | null;
  /** When the request reached the API server. A watch gives the same time for `arrivedAt` and `storedAt`. */
  readonly arrivedAt: MonotonicMs;
  readonly storedAt: MonotonicMs;
  /** Null for a watch, which shows only the result. */
  readonly request: AuditedRequest | null;
}

export interface AuditedRequest {
  readonly auditId: string;
  readonly requester: Requester;
  readonly agent: string;
  /** The `resourceVersion` that the client sent as a precondition, or empty. */
  readonly basedOn: string;
  readonly dryRun: boolean;
  /** The field manager, if the request names one. */
  readonly manager?: string;
}

export function observedWriteOf(
  lock: LockRef,
  operation: LockWrite['operation'],
  object: JsonObject | null,
  storedAt: MonotonicMs,
): ObservedLockWrite {
  const shows = operation === 'DELETE' ? 'deleted' : 'stored';
  return { lock, operation, shows, object, arrivedAt: storedAt, storedAt, request: null };
}

export interface KnownLockState {
  /** Only the metadata and, for a Lease, the spec. */
  readonly object: JsonObject;
  readonly state: LockState;
  /** It comes from a request body, and so has no managedFields and no `resourceVersion`. */
  readonly isSent: boolean;
}

export interface LockStateChange {
  /** Null if the write created the lock. */
  readonly before: KnownLockState | null;
  /** Null if the lock was deleted or its new state is unknown. */
  readonly after: KnownLockState | null;
}

/** Parses a lock's object. It keeps no data, of which a ConfigMap may hold a mebibyte. */
export function knownStateOf({ kind }: LockRef, object: JsonObject): KnownLockState {
  return kind === 'Lease' ? leaseState(object) : parseState(kind, object);
}

const leaseState = memoizeLast((object: JsonObject) => parseState('Lease', object));

function parseState(kind: LockRef['kind'], object: JsonObject): KnownLockState {
  const { metadata, spec } = asUnchecked<LockObjectFields>(object);
  const kept = { kind, metadata, ...(!hasRecordInAnnotation(kind) && { spec }) };
  return { object: kept, state: readLock(kind, object), isSent: false };
}

/** Whether a write is older than the known state. Merged logs of several API servers may be out of order. */
export function isOutOfOrder({ shows, object }: ObservedLockWrite, known: KnownLockState | null): boolean {
  return shows === 'stored' && (readResourceVersion(object) ?? Infinity) < (known?.state.version ?? 0);
}

/** The lock's state before a write. Null for a create, and `unknown` if that state was missed. */
export function stateBeforeWrite(
  seen: ObservedLockWrite,
  known: KnownLockState | null,
): KnownLockState | null | 'unknown' {
  if (seen.operation === 'CREATE') return null;
  if (seen.shows === 'deleted' && seen.object !== null) return knownStateOf(seen.lock, seen.object);
  if (known === null) return 'unknown';
  const basedOn = seen.request?.basedOn ?? '';
  if (known.isSent || seen.shows !== 'stored' || basedOn === '') return known;
  return basedOn === asText(metadataOf(known.object).resourceVersion) ? known : 'unknown';
}

/** The lock's state after a write. Null if it was deleted, or the state cannot be worked out. */
export function stateAfterWrite(
  { shows, lock, object }: ObservedLockWrite,
  known: KnownLockState | null,
): KnownLockState | null {
  if (shows === 'deleted' || object === null) return null;
  if (shows === 'stored') return knownStateOf(lock, object);
  const whole = shows === 'sent' ? object : known && mergePatch(known.object, object);
  if (whole === null) return null;
  const sent = knownStateOf(lock, whole);
  // A request body's managedFields and `resourceVersion` describe the object that the client had read.
  const state = { ...withoutStamps(sent.state), uid: (known ?? sent).state.uid, version: null };
  return { ...sent, state, isSent: true };
}

export const unknownRequester: Requester = { username: '', groups: [], pod: null };

/** Converts an observed write into the form in which the webhook would have got it. */
export function asAdmissionWrite(
  { lock, operation, request }: ObservedLockWrite,
  { before, after }: LockStateChange,
): LockWrite {
  // If one state lacks managedFields, both must, or the writer would seem to have removed or forged them.
  const lacksStamps = before?.isSent === true || after?.isSent === true;
  const stateOf = (known: KnownLockState | null): LockState | null =>
    known && (lacksStamps ? withoutStamps(known.state) : known.state);
  return {
    operation,
    lock,
    before: stateOf(before),
    // The admission request of a DELETE has no new state, even if finalizers keep the object.
    after: operation === 'DELETE' ? null : stateOf(after),
    requester: request?.requester ?? unknownRequester,
    dryRun: request?.dryRun ?? false,
    ...(request?.manager !== undefined && { manager: request.manager }),
  };
}

function withoutStamps(state: LockState): LockState {
  return { ...state, stamps: { entries: [], count: 0 } };
}
