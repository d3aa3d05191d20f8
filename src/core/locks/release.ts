/**
 * How lockwarden releases a lock, in the command and for a dead holder. No single record suits all clients. The official Java client takes a
 * lock at once only if the holder is missing, the .NET client then never takes it, and fabric8 cannot parse client-go's annotation.
 */
import { applyEdits, modify } from 'jsonc-parser';
import { hasRecordInAnnotation, releasedLeaseDurationMs, type LockKind, type LockRef } from '../lock.ts';
import { leaderAnnotation } from './annotation.ts';
import { annotationOf } from './fields.ts';
import { asText, fieldsOf, isObject, parseJson, type JsonObject } from './json.ts';
import { bareLock } from './lock-object.ts';
import { formatMicroTime } from './recorded-time.ts';

interface Release {
  readonly kind: LockKind;
  /** Needed only for its annotation. */
  readonly object?: JsonObject | null;
  readonly isOfJava: boolean;
  /** The API server's time. */
  readonly atMs: number;
}

const leaseDurationSeconds = releasedLeaseDurationMs / 1_000;

/** A JSON Merge Patch. */
export function releasePatch({ kind, object, isOfJava, atMs }: Release): JsonObject {
  const now = formatMicroTime(atMs);
  const times = { acquireTime: now, renewTime: now };
  if (!hasRecordInAnnotation(kind))
    return { spec: { holderIdentity: isOfJava ? null : '', leaseDurationSeconds, ...times } };
  const stored = asText(annotationOf(object, leaderAnnotation));
  // Without a record to follow, it gets fabric8's form, because only fabric8 fails on a key that it lacks or does not know.
  const forAll = { ...times, leaseDuration: `PT${leaseDurationSeconds}S`, leaderTransitions: 0 };
  const record = isObject(parseJson(stored)) ? stored : JSON.stringify(forAll);
  const freed = withKey(shortened(record), 'holderIdentity', isOfJava ? undefined : '');
  return { metadata: { annotations: { [leaderAnnotation]: freed } } };
}

/** What is released in place of a deleted lock. It stays, because some clients never create their lock again. */
export function placeholderFor(lock: LockRef): JsonObject {
  const bare = bareLock(lock);
  return hasRecordInAnnotation(lock.kind) ? bare : { ...bare, spec: { leaseTransitions: 0 } };
}

/** As client-go does. A duration in another form stays, and two durations must not disagree. */
function shortened(record: string): string {
  const { leaseDurationSeconds: seconds, leaseDuration } = fieldsOf(parseJson(record));
  const isPlain = typeof seconds === 'number' && leaseDuration === undefined;
  return isPlain ? withKey(record, 'leaseDurationSeconds', leaseDurationSeconds) : record;
}

/** Edits the text, so that all else stays byte for byte. `undefined` removes the key. */
function withKey(record: string, key: string, value: unknown): string {
  return applyEdits(record, modify(record, [key], value, {}));
}
