/** Undoes what log shippers and databases do to the values in audit events, such as turning numbers into strings. It never throws. */
import { hasRecordInAnnotation, kindOfResource } from '../../core/lock.ts';
import { quoteValue } from '../../text/input/manifests.ts';
import { parseLooseNumber, parseLooseTimestamp } from '../../text/input/spellings.ts';
import { asList, asText, isObject, parseJson, asUnchecked } from '../../general/json.ts';
import { leaderAnnotation } from '../../core/locks/annotation.ts';
import { isLockWriteEvent } from './audit-event.ts';
import {
  metadataOf,
  type LockObjectFields,
  type ManagedFieldsEntry,
  type MetadataFields,
  type ElectionRecordFields,
} from '../../core/locks/fields.ts';
import {
  checkAuditEvent,
  type AuditBody,
  type AuditEvent,
  type AuditRequest,
  type RawAuditEvent,
} from './audit-check.ts';

type Repair = (value: unknown) => unknown;
type Repairs<T> = Partial<Record<keyof T, Repair>>;

/**
 * Builds a repair for the fields of an object. It first parses an object that was stored as a JSON string, and copies it only if a field
 * changes, because few events need repair.
 */
function repairFields<T>(repairs: Repairs<T>): Repair {
  const entries = Object.entries(repairs as Record<string, Repair>).map(([key, repair]) => ({ key, repair }));
  return (given) => {
    const value = typeof given === 'string' ? parseJson(given) : given;
    if (!isObject(value)) return value;
    let result = value;
    for (const { key, repair } of entries) {
      const before = value[key];
      const after = before === undefined ? before : repair(before);
      if (after !== before) result = { ...result, [key]: after };
    }
    return result;
  };
}

const repairItems =
  (repair: Repair): Repair =>
  (value) =>
    Array.isArray(value) && value.some((item) => repair(item) !== item) ? value.map(repair) : value;

const toNumber: Repair = (value) => parseLooseNumber(value) ?? value;
const toText: Repair = (value) => (typeof value === 'number' || value === true ? String(value) : value);
const toList: Repair = (value) => (typeof value === 'string' ? [value] : value);
// Times that already look like `2026-03-01T12:00:00.000000Z` (27 characters) or `2026-03-01T12:00:00Z` (20) are not parsed again.
const hasLength = (time: unknown, length: number): boolean =>
  typeof time === 'string' && time.length === length && time[10] === 'T' && time.endsWith('Z');
const toMicroTime: Repair = (value) =>
  hasLength(value, 27) && String(value)[19] === '.' ? value : (parseLooseTimestamp(value)?.text ?? value);
const toSecondTime: Repair = (value) =>
  hasLength(value, 20) ? value : (parseLooseTimestamp(value)?.text.replace(/\.\d+/, '') ?? value);

/**
 * Restores keys such as `k8s_io/name`, whose dots were replaced for Elasticsearch. That is safe because the prefix is a DNS name, which has
 * no underscores.
 */
const repairPrefixedKeys =
  (repair: Repair): Repair =>
  (given) => {
    const value = typeof given === 'string' ? parseJson(given) : given;
    if (!isObject(value)) return value;
    const isIntact = (key: string): boolean => !key.includes('_') && repair(value[key]) === value[key];
    if (Object.keys(value).every(isIntact)) return value;
    const restore = (key: string): string => key.replace(/^[^/]*\//, (prefix) => prefix.replaceAll('_', '.'));
    return Object.fromEntries(Object.entries(value).map(([key, entry]) => [restore(key), repair(entry)]));
  };

const objectFields: Repairs<LockObjectFields> = {
  metadata: repairFields<MetadataFields>({
    name: toText,
    namespace: toText,
    resourceVersion: toText,
    creationTimestamp: toSecondTime,
    deletionTimestamp: toSecondTime,
    annotations: repairPrefixedKeys(toText),
    managedFields: repairItems(repairFields<ManagedFieldsEntry>({ time: toSecondTime })),
  }),
  spec: repairFields<ElectionRecordFields>({
    holderIdentity: toText,
    leaseDurationSeconds: toNumber,
    leaseTransitions: toNumber,
    acquireTime: toMicroTime,
    renewTime: toMicroTime,
  }),
};
const body = repairFields<AuditBody>({
  ...objectFields,
  items: repairItems(repairFields<LockObjectFields>(objectFields)),
});
const user = repairFields<AuditEvent['user']>({ groups: toList, extra: repairPrefixedKeys(toList) });

/** Repairs the fields that decide whether a command needs an event. */
export const repairAuditRequest = repairFields<AuditEvent>({
  user,
  impersonatedUser: user,
  objectRef: repairFields<AuditEvent['objectRef']>({ name: toText, namespace: toText }),
  responseStatus: repairFields<AuditEvent['responseStatus']>({ code: toNumber }),
}) as (event: RawAuditEvent) => RawAuditEvent;

const withContentRepaired = repairFields<AuditEvent>({
  requestObject: body,
  responseObject: body,
  annotations: repairPrefixedKeys(toText),
}) as (event: RawAuditEvent) => RawAuditEvent;

/** The audit levels, from the least detailed to the most. */
export const auditLevels: readonly string[] = ['Metadata', 'Request', 'RequestResponse'];

/**
 * Repairs and validates the rest of an event that has passed the filter, and puts its timestamps into the API server's format. If it is
 * unusable, returns the reason.
 */
export function repairedAuditEvent(given: RawAuditEvent, request: AuditRequest): AuditEvent | string {
  const content = withContentRepaired(given);
  const event = checkAuditEvent(content, request);
  const written = content.requestReceivedTimestamp;
  const arrived = parseLooseTimestamp(written);
  if (written === undefined) return '`requestReceivedTimestamp` is missing; export all fields';
  const advice = 'export times in RFC 3339, such as 2026-03-01T12:00:00.000Z';
  if (arrived === null) return `the time ${quoteValue(written)} is ambiguous or invalid; ${advice}`;
  if (arrived.isAssumed && contradictsStamps(event, arrived.text))
    return `the time ${quoteValue(written)} has no offset, and is not in UTC; ${advice}`;
  if (event.stage === '') return '`stage` is missing; export all fields';
  if (hasOnlyCutObjects(given, event))
    return 'the objects are text that was cut off; raise the shipper’s limit for fields';
  if (event.stage === 'ResponseComplete' && event.responseStatus.code === null)
    return '`responseStatus.code` is missing; export all fields';
  const level = auditLevels.includes(event.level) ? event.level : levelOf(event);
  const stageTimestamp = (parseLooseTimestamp(content.stageTimestamp) ?? arrived).text;
  if (level === event.level && arrived.text === written && stageTimestamp === event.stageTimestamp)
    return event;
  return { ...event, level, requestReceivedTimestamp: arrived.text, stageTimestamp };
}

/** Infers the audit level from an event's objects, because log shippers may overwrite `level` with their own severity. */
function levelOf({ requestObject, responseObject }: AuditEvent): string {
  if (responseObject !== null) return 'RequestResponse';
  return requestObject !== null ? 'Request' : 'Metadata';
}

/**
 * Whether a write to a lock has its objects only as truncated JSON strings. Truncated pods and ordinary ConfigMaps are common, and cannot
 * hide a theft.
 */
function hasOnlyCutObjects(given: RawAuditEvent, event: AuditEvent): boolean {
  const keys = ['requestObject', 'responseObject'] as const;
  const kind = kindOfResource(event.objectRef.resource);
  const isAlwaysLock = kind !== null && !hasRecordInAnnotation(kind);
  const isOfLock = (text: string): boolean =>
    text.startsWith('{') && (isAlwaysLock || text.includes(leaderAnnotation));
  const isCut = keys.some((key) => isOfLock(asText(given[key]))) && keys.every((key) => event[key] === null);
  return isCut && isLockWriteEvent(event);
}

/** LIMIT: less than any time zone's offset from UTC, and more than any request takes. */
const zoneMsMin = 10 * 60_000;

/** Whether a timestamp without a zone must be local time, because it is far from all managedFields times, which are UTC. */
function contradictsStamps(event: AuditEvent, time: string): boolean {
  const sent = metadataOf(event.requestObject);
  const stored = metadataOf(event.responseObject);
  const before = asText(sent.resourceVersion);
  const after = asText(stored.resourceVersion);
  const stamps = asList(stored.managedFields).map(asUnchecked<ManagedFieldsEntry>);
  if (event.verb !== 'update' || before === after || stamps.length === 0) return false;
  return stamps.every((stamp) => Math.abs(Date.parse(asText(stamp.time)) - Date.parse(time)) > zoneMsMin);
}
