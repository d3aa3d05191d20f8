/** What is read from one line of an audit log. */
import { describe, expect, it } from 'vitest';
import { AuditLogCounts } from '../../../../src/extras/audit-logs/audit-reader.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { eventsOf } from '../../../support/inspect/audit-events.ts';
import { writesInLine } from '../../../support/inspect/reports.ts';

const renewal = eventsOf('go-lease')[2]!;
const stored = renewal['responseObject'] as { metadata: JsonObject };
const lock = { kind: 'Lease', namespace: 'el-go-lease-453f', name: 'lock' };

/** Reads a line, or a renewal with some fields changed. */
function read(change: JsonObject | string, counts = new AuditLogCounts()): unknown {
  const text = typeof change === 'string' ? change : JSON.stringify({ ...renewal, ...change });
  return writesInLine(text, counts);
}

describe('an audit event', () => {
  const created = { responseStatus: { code: 201 } };
  const sent = { level: 'Request', responseObject: undefined };
  const deletion = { verb: 'delete', responseObject: { kind: 'Status', status: 'Success' } };
  const metadata = { ...stored.metadata, deletionTimestamp: '2026-01-02T03:04:05Z', finalizers: ['x/y'] };
  const partial = { kind: 'PartialObjectMetadata', metadata: {} };
  const leases = { resource: 'leases', namespace: lock.namespace, apiGroup: 'coordination.k8s.io' };
  const collection = { verb: 'deletecollection', objectRef: leases, responseObject: { items: [stored] } };

  it.each<[string, JsonObject, string, string, unknown]>([
    ['an update', {}, 'UPDATE', 'stored', stored],
    ['a create', { ...created, verb: 'create' }, 'CREATE', 'stored', stored],
    ['a patch that creates', { ...created, verb: 'patch' }, 'CREATE', 'stored', stored],
    ['a deletion', deletion, 'DELETE', 'deleted', null],
    [
      'finalizers',
      { ...deletion, responseObject: { ...stored, metadata } },
      'DELETE',
      'stored',
      { metadata },
    ],
    ['a deleted collection', collection, 'DELETE', 'deleted', stored],
    ['a sent update', sent, 'UPDATE', 'sent', renewal['requestObject']],
    ['a sent patch', { ...sent, verb: 'patch' }, 'UPDATE', 'patch', {}],
    ['a sent deletion', { ...sent, verb: 'delete' }, 'DELETE', 'deleted', null],
    ['a sent patch that creates', { ...sent, ...created, verb: 'patch' }, 'CREATE', 'sent', {}],
    ['a response with metadata only', { verb: 'patch', responseObject: partial }, 'UPDATE', 'patch', {}],
  ])('shows %s', (_, change, operation, shows, object) =>
    expect(read(change)).toMatchObject([{ lock, operation, shows, object }]),
  );

  const other = { username: 'other', groups: ['g'] };

  it.each<[JsonObject, object]>([
    [{}, { requester: { pod: { name: 'a-0' } }, basedOn: '4034', agent: renewal['userAgent'] }],
    [{ impersonatedUser: other }, { requester: { ...other, pod: null } }],
    [{ requestURI: '/x?dryRun=All' }, { dryRun: true }],
    [{ requestURI: '/x?fieldManager=dryRun=All' }, { dryRun: false }],
    [{ requestURI: '/x?timeout=5s&fieldManager=my+tool' }, { manager: 'my tool' }],
    [{ verb: 'delete', requestObject: { dryRun: ['All'] } }, { dryRun: true }],
  ])('with %j describes the request', (change, request) => expect(read(change)).toMatchObject([{ request }]));

  it('has times with any offset, and keeps their microseconds', () => {
    const arrived = '2026-01-02T04:04:05.5+01:00';
    const done = '2026-01-02T03:04:06.123456Z';
    expect(read({ requestReceivedTimestamp: arrived, stageTimestamp: done })).toMatchObject([
      { arrivedAt: Date.parse(arrived), storedAt: expect.closeTo(Date.parse(done) + 0.456, 3) as number },
    ]);
  });

  it.each([
    [{ level: 'Metadata', requestObject: undefined, responseObject: undefined }, 'Metadata'],
    [{ level: 'Request', requestObject: undefined }, 'Request'],
    [{ level: 'Request', verb: 'patch', requestObject: [{ op: 'remove', path: '/spec' }] }, 'Request'],
    [{ level: 'Request', verb: 'patch', requestObject: { spec: { $patch: 'replace' } } }, 'Request'],
    [{ level: 'Request', verb: 'deletecollection', requestObject: {} }, 'Request'],
    [{ annotations: { 'audit.k8s.io/truncated': 'true' }, responseObject: undefined }, 'truncated'],
  ])('with %j has no usable objects', (change, level) =>
    expect(read(change)).toMatchObject([{ shows: 'nothing', loggedAs: `leases at ${level}`, lock }]),
  );

  const rejection = 'admission webhook "leases.lockwarden.dev" denied the request: x';
  const garbage = ['no JSON', '{"kind":"Event"', '{', 'null', '{}', '{"kind":null}', '{"kind":"Event"}'];

  it.each<readonly [JsonObject | string, string]>([
    ...['get', 'list', 'watch'].map((verb) => [{ verb }, 'other'] as const),
    [{ objectRef: { resource: 'pods' } }, 'other'],
    [{ objectRef: { ...leases, apiGroup: 'x.io' } }, 'other'],
    [{ objectRef: { ...leases, subresource: 'status' } }, 'other'],
    [{ objectRef: { resource: 'constructor', name: 'leases' } }, 'other'],
    [{ verb: 'get', userAgent: 'updater' }, 'other'],
    // These are not JSON, which shows that they are skipped without being parsed.
    ['audit.k8s.io/ auditID "pods" "update"', 'other'],
    ['audit.k8s.io/ auditID "secrets" "get"', 'other'],
    [{ stage: 'RequestReceived' }, 'unfinished'],
    [{ responseStatus: { code: 409 } }, 'conflict'],
    [{ responseStatus: { code: 404 } }, 'conflict'],
    [{ responseStatus: { code: 403, message: rejection } }, 'refusedByLockwarden'],
    ...[403, 422, 500].map((code) => [{ responseStatus: { code } }, 'refusedByOthers'] as const),
    [{ apiVersion: 'v1' }, 'notEvents'],
    [{ kind: undefined, auditID: undefined }, 'notEvents'],
    [{ requestReceivedTimestamp: 'soon' }, 'notEvents'],
    ...garbage.map((text) => [text, 'notEvents'] as const),
  ])('%j is counted as %s', (change, reason) => {
    const counts = new AuditLogCounts();
    expect(read(change, counts)).toEqual([]);
    expect({ ...counts.skipped, ...counts.failed }).toMatchObject({ [reason]: 1 });
  });

  it('may contain anything', () => {
    for (const key of Object.keys(renewal))
      for (const value of [null, 7, 'x', [], {}]) expect(() => read({ [key]: value })).not.toThrow();
  });
});
