/** The audit log that an API server would have written of a recording, and of single writes. */
import { lockKindApiInfo } from '../../../src/core/lock.ts';
import { isObject, textAt, type JsonObject } from '../../../src/general/json.ts';
import { mergePatch } from '../../../src/core/locks/merge-patch.ts';
import { formatRfc3339Seconds } from '../../../src/text/print/words.ts';
import { writesOf, type RecordedWrite } from '../recordings.ts';

/** An event, to be changed and written as a line. */
export type AuditEvent = JsonObject;

/** LIMIT: what an API server and its etcd need for a write on a machine with little to do. */
const takesMs = 4;

/** The events of a recording in the order in which an API server logs them. */
export function eventsOf(recording: string): AuditEvent[] {
  return writesOf(recording).map(eventOf);
}

export function eventOf({ atMs, stored, agent, request }: RecordedWrite): AuditEvent {
  const { object, operation, kind, namespace, name, userInfo } = request;
  const resource = lockKindApiInfo[kind.kind as keyof typeof lockKindApiInfo];
  const creates = operation === 'CREATE';
  const metadata = (isObject(object) ? object['metadata'] : {}) as JsonObject;
  // All recorded clients write with a precondition.
  const basedOn = { resourceVersion: textAt(request.oldObject, 'metadata', 'resourceVersion') };
  return {
    kind: 'Event',
    apiVersion: 'audit.k8s.io/v1',
    level: 'RequestResponse',
    auditID: request.uid,
    stage: 'ResponseComplete',
    requestURI: `/namespaces/${namespace}/${resource.resource}/${name}`,
    verb: operation.toLowerCase(),
    user: userInfo,
    userAgent: agent,
    objectRef: { resource: resource.resource, namespace, name, apiGroup: resource.group, apiVersion: 'v1' },
    responseStatus: { metadata: {}, code: stored ? (creates ? 201 : 200) : 409 },
    requestObject: isObject(object) ? { ...object, metadata: { ...metadata, ...basedOn } } : null,
    responseObject: stored ? object : { kind: 'Status', apiVersion: 'v1', code: 409 },
    requestReceivedTimestamp: microTime(atMs),
    stageTimestamp: microTime(atMs + takesMs),
  };
}

export function linesOf(events: readonly AuditEvent[]): string {
  return events.map((event) => `${JSON.stringify(event)}\n`).join('');
}

/** With six digits, as an API server writes it. */
export function microTime(ms: number): string {
  const whole = Math.floor(ms);
  const micros = Math.round((ms - whole) * 1_000);
  return new Date(whole).toISOString().replace('Z', `${String(Math.min(999, micros)).padStart(3, '0')}Z`);
}

/** The writes of a recording, up to and including a renewal by the holder. */
export function untilRenewal(recording: string): RecordedWrite[] {
  const writes = writesOf(recording);
  const index = writes.findIndex(
    ({ stored, request }, at) =>
      at > 2 && stored && holderInAnyRecord(request.oldObject) === holderInAnyRecord(request.object),
  );
  return writes.slice(0, index + 1);
}

/** The same, but the user `eve` takes the lock for `thief-0` in place of that renewal. */
export function withTheft(recording: string): RecordedWrite[] {
  const writes = untilRenewal(recording);
  const { request, ...renewal } = writes.pop()!;
  const object = replaced(request.object, holderInAnyRecord(request.object), 'thief-0');
  return [...writes, { ...renewal, request: { ...request, object, userInfo: eve } }];
}

export const eve = { username: 'eve', groups: ['system:authenticated'], extra: {} };

/** Appends an update of a Lease by `userInfo`, `afterMs` after the last write. It sets the renew time, and the fields in `spec`. */
export function withUpdate(
  writes: readonly RecordedWrite[],
  afterMs: number,
  userInfo: RecordedWrite['request']['userInfo'],
  spec = {},
): RecordedWrite[] {
  const last = writes.at(-1)!;
  const atMs = last.atMs + afterMs;
  const oldObject = last.request.object as JsonObject;
  const object = mergePatch(
    replaced(oldObject, /"time":"[^"]+"/g, `"time":"${formatRfc3339Seconds(atMs)}"`),
    {
      metadata: { resourceVersion: `${textAt(oldObject, 'metadata', 'resourceVersion')}0` },
      spec: { renewTime: microTime(atMs), ...spec },
    },
  );
  return [...writes, { ...last, atMs, request: { ...last.request, object, oldObject, userInfo } }];
}

/** Replaces text anywhere in a JSON value. */
export function replaced<T>(value: T, pattern: string | RegExp, text: string): T {
  return JSON.parse(JSON.stringify(value).replaceAll(pattern, text)) as T;
}

function holderInAnyRecord(object: unknown): string {
  return /"holderIdentity": ?"([^"]+)"/.exec(JSON.stringify(object).replaceAll('\\"', '"'))?.[1] ?? '';
}
