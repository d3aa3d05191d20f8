/** Extracts the writes to locks from an audit event. It never throws. */
import { unansweredTheftPattern } from '../../webhook/registration/webhook-configuration.ts';
import { asList, asText, isObject, type JsonObject } from '../../general/json.ts';
import { hasRecordInAnnotation, kindOfResource, type LockKind, type LockRef } from '../../core/lock.ts';
import { monotonicMs, type MonotonicMs } from '../../core/time/time.ts';
import { parseTimestampMs as millisecondsOf } from '../../core/locks/recorded-time.ts';
import { lockKindOf } from '../../core/locks/registry.ts';
import { requesterOf } from '../../core/locks/write.ts';
import type { AuditRequestFields } from './audit-line.ts';
import { memoizeLast } from '../../inspect/locks/last-result.ts';
import type { AuditedRequest, ObservedLockWrite } from '../../inspect/locks/seen-write.ts';
import { metadataOf } from '../../core/locks/fields.ts';
import type { AuditBody, AuditEvent, RawAuditEvent } from './audit-check.ts';

/**
 * Why an audit event has no write to a lock that could be checked.
 * - `notEvents`: the event is malformed.
 * - `other`: the request is not a write to a Lease, ConfigMap or Endpoints object.
 * - `unfinished`: the event is from a stage before ResponseComplete, which has its own event.
 * - `conflict`, `refusedByLockwarden`, `refusedByOthers`: the write failed.
 */
type SkipReason =
  | 'notEvents'
  | 'other'
  | 'unfinished'
  | 'conflict'
  | 'refusedByLockwarden'
  | 'refusedByOthers';

/** A write whose object is not in the log, because the audit level is too low, or the event was truncated. */
interface UnseenWrite {
  readonly shows: 'nothing';
  /** The resource and the audit level, as in `leases at Metadata`. */
  readonly loggedAs: string;
  /** The lock that was written. The name is empty for `deletecollection`. Null for a dry run, or a create with `generateName`. */
  readonly lock: LockRef | null;
}

export type AuditedWrite = ObservedLockWrite | UnseenWrite;

type Content = Pick<ObservedLockWrite, 'shows' | 'object'>;

const writeVerbs: readonly string[] = ['create', 'update', 'patch', 'delete', 'deletecollection'];

/** Whether a value is an audit event in the API server's own format. The items of an EventList may omit `kind` and `apiVersion`. */
export function isAuditEvent({ kind, apiVersion, auditID, stage }: RawAuditEvent): boolean {
  if (kind === undefined) return asText(auditID) !== '' && asText(stage) !== '';
  return kind === 'Event' && asText(apiVersion).startsWith('audit.k8s.io/');
}

export function isLockWriteEvent(event: AuditEvent): boolean {
  return auditedKindOf(event) !== null && isWriteVerb(event.verb);
}

export function isWriteVerb(verb: string): boolean {
  return writeVerbs.includes(verb);
}

/** Whether the API server has left the objects out of an event that was too large. */
export function isTruncated(event: AuditEvent): boolean {
  return event.annotations['audit.k8s.io/truncated'] === 'true';
}

/** The writes to locks in an event, or the reason why it has none. The event must be in the API server's own format. */
export const auditedWritesOf = memoizeLast(writesOf);

function writesOf(event: AuditEvent): readonly AuditedWrite[] | SkipReason {
  const kind = auditedKindOf(event);
  const { verb, stage, responseStatus, requestReceivedTimestamp, stageTimestamp } = event;
  if (kind === null || !isWriteVerb(verb)) return 'other';
  if (stage !== 'ResponseComplete') return 'unfinished';
  const status = responseStatus.code;
  if (status === null) return 'notEvents';
  if (status < 200 || status >= 300) return failureOf(event, status);
  const arrivedAt = parseAuditTimestampMs(requestReceivedTimestamp);
  if (arrivedAt === null) return 'notEvents';
  const storedAt = parseAuditTimestampMs(stageTimestamp) ?? arrivedAt;

  const isCreate = verb === 'create' || status === 201;
  const storingOperation = isCreate ? 'CREATE' : 'UPDATE';
  const operation = verb.startsWith('delete') ? 'DELETE' : storingOperation;
  const contents = contentsOf(event, kind, isCreate);
  if (typeof contents === 'string') return [unseenWrite(event, kind, contents)];
  return contents.map(({ shows, object }, index) => {
    const lock = lockOf(event, kind, object);
    return { lock, operation, shows, object, arrivedAt, storedAt, request: requestOf(event, index) };
  });
}

/** The kind of lock that an event's request is for. Null for other resources, and for subresources. */
export function auditedKindOf({ objectRef }: AuditEvent): LockKind | null {
  return targetKindOf(objectRef);
}

export function targetKindOf(
  target: Pick<AuditRequestFields, 'apiGroup' | 'resource' | 'subresource'>,
): LockKind | null {
  const kind = kindOfResource(target.resource);
  return kind === null || target.subresource !== '' ? null : lockKindOf({ group: target.apiGroup, kind });
}

function failureOf(event: AuditEvent, status: number): SkipReason {
  if (status === 409 || status === 404) return 'conflict';
  const { message } = event.responseStatus;
  const isOwn =
    /admission webhook "[^"]*lockwarden\.dev" denied/.test(message) || unansweredTheftPattern.test(message);
  return isOwn ? 'refusedByLockwarden' : 'refusedByOthers';
}

/** The objects that an event shows. Without a usable one, it describes the audit level instead. */
function contentsOf(event: AuditEvent, kind: LockKind, isCreate: boolean): readonly Content[] | string {
  const { level } = event;
  if (isTruncated(event)) return 'truncated';
  if (level === 'Request') return fromRequest(event, kind, isCreate) ?? level;
  if (level !== 'RequestResponse') return level;
  return fromResponse(event, kind) ?? fromRequest(event, kind, isCreate) ?? `${level} without the object`;
}

/**
 * Drops the request body of an update whose result is logged, apart from its precondition. Thousands of events are held back at a time, and
 * each garbage collection copies them.
 */
export function withoutUnusedRequest(event: AuditEvent): AuditEvent {
  const { level, verb, responseStatus, requestObject } = event;
  const isStored = level === 'RequestResponse' && verb === 'update' && responseStatus.code === 200;
  const kind = isStored && requestObject !== null ? auditedKindOf(event) : null;
  if (kind === null || fromResponse(event, kind) === null) return event;
  return {
    ...event,
    requestObject: { metadata: { resourceVersion: metadataOf(requestObject).resourceVersion } },
  };
}

function fromResponse(event: AuditEvent, kind: LockKind): readonly Content[] | null {
  const { verb, responseObject: response } = event;
  if (response === null) return null;
  if (verb === 'deletecollection') {
    const items = asList(response.items).filter(isObject);
    return items.map((object) => ({ shows: 'deleted', object }));
  }
  const responseKind = asText(response.kind);
  if (verb === 'delete' && !(responseKind === kind && isTerminating(response))) return null;
  // Clients that ask for metadata only, such as the garbage collector, get a Lease without its spec. That is enough only for the kinds
  // whose record is an annotation.
  const isOtherKind = responseKind !== '' && responseKind !== kind;
  if (!hasRecordInAnnotation(kind) && (isOtherKind || !hasLeaseSpec(response))) return null;
  return [{ shows: 'stored', object: response }];
}

/** Whether a Lease's spec is intact. A log shipper may have removed or renamed its keys. */
function hasLeaseSpec({ spec }: AuditBody): boolean {
  return (
    isObject(spec) &&
    Object.keys(spec).every((key) => key === 'strategy' || /^[a-z]+[A-Z][A-Za-z]*$/.test(key))
  );
}

function fromRequest(event: AuditEvent, kind: LockKind, isCreate: boolean): readonly Content[] | null {
  const { verb, requestObject: object } = event;
  if (verb === 'delete') return [{ shows: 'deleted', object: null }];
  // The body does not show the resulting lock if it is a JSON patch, or has `generateName` instead of a name.
  if (verb === 'deletecollection' || object === null || lockOf(event, kind, object).name === '') return null;
  if (verb !== 'patch' || isCreate) return [{ shows: 'sent', object }];
  // Applying directives such as `$patch` would need the kind's schema.
  return hasDirectives(object) ? null : [{ shows: 'patch', object }];
}

function unseenWrite(event: AuditEvent, kind: LockKind, level: string): UnseenWrite {
  const lock = lockOf(event, kind, null);
  const affectsLock = (event.verb !== 'create' || lock.name !== '') && !isDryRun(event);
  const loggedAs = `${event.objectRef.resource} at ${level}`;
  return { shows: 'nothing', loggedAs, lock: affectsLock ? lock : null };
}

/** The request behind a write. A `deletecollection` event holds several writes, so `index` keeps their audit IDs unique. */
function requestOf(event: AuditEvent, index: number): AuditedRequest {
  const { auditID, user, impersonatedUser, userAgent, requestObject } = event;
  const manager = new URLSearchParams(event.requestURI.split('?')[1]).get('fieldManager') ?? '';
  return {
    auditId: `${auditID}${index === 0 ? '' : `#${index + 1}`}`,
    requester: requesterOf(impersonatedUser ?? user),
    agent: userAgent,
    basedOn: asText(requestObject?.metadata?.resourceVersion),
    dryRun: isDryRun(event),
    ...(manager !== '' && { manager }),
  };
}

/**
 * Whether a patch has directives of a strategic merge patch, such as `$patch`.
 * SOURCE: https://github.com/kubernetes/apimachinery/blob/master/pkg/util/strategicpatch/patch.go (directiveMarker and those after it)
 */
function hasDirectives(value: unknown): boolean {
  if (Array.isArray(value)) return value.some(hasDirectives);
  if (!isObject(value)) return false;
  return Object.entries(value).some(([key, each]) => key.startsWith('$') || hasDirectives(each));
}

/** Whether an object is marked as deleted, but kept by its finalizers. */
function isTerminating({ metadata }: AuditBody): boolean {
  return asText(metadata?.deletionTimestamp) !== '' && asList(metadata?.finalizers).length > 0;
}

/**
 * Whether a request was a dry run. A deletion or an eviction may carry `dryRun` in its DeleteOptions instead of the URL. The level Metadata
 * does not log them.
 */
export function isDryRun({ verb, objectRef, requestURI, requestObject }: AuditEvent): boolean {
  if (/[?&]dryRun=All(&|$)/.test(requestURI)) return true;
  if (objectRef.subresource === 'eviction')
    return asList(requestObject?.deleteOptions?.dryRun).includes('All');
  return verb.startsWith('delete') && asList(requestObject?.dryRun).includes('All');
}

function lockOf(event: AuditEvent, kind: LockKind, object: JsonObject | null): LockRef {
  const own = metadataOf(object);
  const asked = event.objectRef;
  const namespace = asText(own.namespace) || asked.namespace;
  return { kind, namespace, name: asText(own.name) || asked.name };
}

/** Parses a timestamp. It keeps fractions of a millisecond, because two writes may arrive in the same one. */
function parseAuditTimestampMs(text: string): MonotonicMs | null {
  const ms = millisecondsOf(text);
  if (ms === null) return null;
  const fraction = /\.\d+/.exec(text)?.[0] ?? '0';
  return monotonicMs(Math.floor(ms / 1_000) * 1_000 + Number(fraction) * 1_000);
}
