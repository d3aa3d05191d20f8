/** Tells which client can parse a leader annotation. Clients are stricter than lockwarden, which also protects records of unknown programs. */
import type { RecordForm } from '../lock.ts';
import { asText, isObject } from '../../general/json.ts';
import { parseTimestampMs } from './recorded-time.ts';

const rfc3339Time = /T[\d:.]+(?:Z|[+-][01]\d:[0-5]\d)$/;
/**
 * The form of a time that fabric8 can parse.
 * SOURCE: fabric8's LeaderElectionRecord.java demands both times in this form, and knows only these keys.
 */
const microTime = /T[\d:]+\.\d{6}Z$/;
const fabric8Key = /^(?:holderIdentity|leaseDuration|acquireTime|renewTime|leaderTransitions)$/;

/** Tells by its keys which client's form a parsed annotation has. The form is `unknown` if that client would fail on a value. */
export function recordFormOf(record: unknown): RecordForm {
  if (!isObject(record)) return 'unknown';
  const {
    leaseDurationSeconds: seconds,
    leaderTransitions: count,
    leaseDuration,
    acquireTime,
    renewTime,
    strategy,
    preferredHolder,
    holderKey,
  } = record;
  // The Python client parses no value.
  if (typeof seconds === 'string' && count === undefined) return 'Python';
  if (![seconds, count].every((each) => each == null || isInt32(each))) return 'unknown';
  const times = [acquireTime, renewTime];
  const resemblesFabric8 = leaseDuration !== undefined && (count ?? renewTime) !== undefined;
  if (resemblesFabric8) {
    const hasItsKeys = leaseDuration !== null && Object.keys(record).every((key) => fabric8Key.test(key));
    return hasItsKeys && times.every((each) => isTime(each, microTime)) ? 'fabric8' : 'unknown';
  }
  const areTexts = [strategy, preferredHolder, holderKey].every((each) => typeof (each ?? '') === 'string');
  return areTexts && times.every((each) => each == null || isTime(each, rfc3339Time))
    ? 'client-go'
    : 'unknown';
}

export function isInt32(value: unknown): boolean {
  return typeof value === 'number' && value === (value | 0);
}

function isTime(value: unknown, form: RegExp): boolean {
  return parseTimestampMs(asText(value)) !== null && form.test(asText(value));
}
