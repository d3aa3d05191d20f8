/**
 * How lockwarden releases a lock, in the command and for a dead holder. No single record suits all clients. The official Java client takes a
 * lock at once only if the holder is missing, the .NET client then never takes it, and fabric8 cannot parse client-go's annotation.
 */
import { applyEdits, modify } from 'jsonc-parser';
import { hasRecordInAnnotation, releasedLeaseDurationMs, type LockKind, type LockRef } from '../lock.ts';
import { leaderAnnotation } from './annotation.ts';
import { annotationOf } from './fields.ts';
import { asText, fieldsOf, isObject, parseJson, type JsonObject } from '../../general/json.ts';
import { readJsonRecord } from './json-record.ts';
import { bareLock } from './lock-object.ts';
import { isInt32 } from './record-form.ts';
import { formatMicroTime } from './recorded-time.ts';

interface Release {
  readonly kind: LockKind;
  /** The lock object, which is needed only for its annotation. */
  readonly object?: JsonObject | null;
  readonly isOfJava: boolean;
  /** The API server's time. */
  readonly atMs: number;
}

const leaseDurationSeconds = releasedLeaseDurationMs / 1_000;

export function releasePatch({ kind, object, isOfJava, atMs }: Release): JsonObject {
  const now = formatMicroTime(atMs);
  if (!hasRecordInAnnotation(kind))
    return {
      spec: { holderIdentity: isOfJava ? null : '', leaseDurationSeconds, acquireTime: now, renewTime: now },
    };
  const record = repaired(asText(annotationOf(object, leaderAnnotation)), now);
  const freed = withKey(shortened(record), 'holderIdentity', isOfJava ? undefined : '');
  return { metadata: { annotations: { [leaderAnnotation]: freed } } };
}

/** Returns a record that its client can parse: the stored one, the same with new times, or a new one. */
function repaired(stored: string, now: string): string {
  if (isParsable(stored)) return stored;
  if (readJsonRecord(stored).kind === 'record' && isObject(parseJson(stored))) {
    const reacquired = withKey(stored, 'acquireTime', now);
    const retimed = withKey(reacquired, 'renewTime', now);
    if (isParsable(retimed)) return retimed;
  }
  const count = fieldsOf(parseJson(stored))['leaderTransitions'];
  // All clients can parse fabric8's form.
  return JSON.stringify({
    acquireTime: now,
    renewTime: now,
    leaseDuration: `PT${leaseDurationSeconds}S`,
    leaderTransitions: isInt32(count) ? count : 0,
  });
}

function isParsable(record: string): boolean {
  const reading = readJsonRecord(record);
  return reading.kind === 'record' && reading.form !== 'unknown';
}

/** The object to create in place of a deleted lock. It is not deleted again, because some clients never create their lock again. */
export function placeholderFor(lock: LockRef): JsonObject {
  const bare = bareLock(lock);
  return hasRecordInAnnotation(lock.kind) ? bare : { ...bare, spec: { leaseTransitions: 0 } };
}

/** Sets the duration to one second, like client-go, unless the record has another client's form. */
function shortened(record: string): string {
  const { leaseDurationSeconds: seconds, leaseDuration } = fieldsOf(parseJson(record));
  const isPlain = typeof seconds === 'number' && leaseDuration === undefined;
  return isPlain ? withKey(record, 'leaseDurationSeconds', leaseDurationSeconds) : record;
}

/** Sets one key in the text of a record, so that all else stays byte for byte. `undefined` removes the key. */
function withKey(record: string, key: string, value: unknown): string {
  return applyEdits(record, modify(record, [key], value, {}));
}
