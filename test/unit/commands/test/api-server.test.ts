import { beforeEach, describe, expect, it } from 'vitest';
import type { LockKind } from '../../../../src/core/lock.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import {
  ApiServerModel,
  type SimulatedCaller,
  type WebhookResponses,
} from '../../../../src/commands/test/model/api-server.ts';
import { mergePatch } from '../../../../src/core/locks/merge-patch.ts';
import type { WriteResponse } from '../../../../src/commands/test/outcome.ts';

const caller: SimulatedCaller = { userInfo: { username: 'jane' }, fieldManager: 'kubectl' };

let nowMs: number;
let responses: WebhookResponses;
let reviews: JsonObject[];
let events: [type: string, object: JsonObject][];
let server: ApiServerModel;

function start(kind: LockKind): void {
  nowMs = Date.parse('2026-01-01T00:00:00.400Z');
  responses = [];
  reviews = [];
  events = [];
  const lock = { kind, namespace: 'team', name: 'x' };
  server = new ApiServerModel(lock, {
    nowMs: () => nowMs,
    admit: (review) => {
      reviews.push(review);
      return Promise.resolve(responses);
    },
    onEvent: (...event) => events.push(event),
  });
}

beforeEach(() => start('Lease'));

const send = (
  method: 'POST' | 'PUT' | 'PATCH' | 'DELETE',
  body: JsonObject = {},
  sender = caller,
): Promise<WriteResponse> => server.handle({ method, body }, sender);

const lease = (spec: JsonObject = {}, metadata: JsonObject = {}): JsonObject => ({
  apiVersion: 'coordination.k8s.io/v1',
  kind: 'Lease',
  metadata: { name: 'x', namespace: 'team', ...metadata },
  spec,
});
const renewTime = '2026-01-01T00:00:00.000000Z';
const rejection: WebhookResponses[number] = {
  uid: '1',
  allowed: false,
  status: { status: 'Failure', message: 'no', reason: 'Forbidden', code: 403 },
};

describe('the model of the API server', () => {
  it('adds its own metadata to a new object, and sends a watch event', async () => {
    expect(await send('POST', lease({ holderIdentity: 'a' }, { uid: 'mine' }))).toMatchObject({
      status: 200,
    });
    expect(server.object).toMatchObject({
      metadata: {
        uid: '00000000-0000-4000-8000-000000000001',
        resourceVersion: '1',
        creationTimestamp: '2026-01-01T00:00:00Z',
        managedFields: [{ manager: 'kubectl', time: '2026-01-01T00:00:00Z' }],
      },
      spec: { holderIdentity: 'a' },
    });
    expect(events).toEqual([['ADDED', server.object]]);
    expect(reviews).toMatchObject([
      {
        operation: 'CREATE',
        resource: { group: 'coordination.k8s.io', version: 'v1', resource: 'leases' },
        name: 'x',
        namespace: 'team',
        userInfo: caller.userInfo,
        oldObject: null,
        object: { spec: { holderIdentity: 'a' }, metadata: { managedFields: [{ manager: 'kubectl' }] } },
      },
    ]);
  });

  it('sends the old and the new object to a webhook', async () => {
    await send('POST', lease({ holderIdentity: 'a' }));
    const before = server.object;
    nowMs += 2_000;
    await send('PATCH', { spec: { holderIdentity: 'b' } }, { ...caller, fieldManager: 'other' });
    expect(reviews[1]).toMatchObject({
      operation: 'UPDATE',
      oldObject: before,
      object: {
        spec: { holderIdentity: 'b' },
        metadata: { managedFields: [{ manager: 'other', time: '2026-01-01T00:00:02Z' }] },
      },
    });
  });

  it('stores nothing that a webhook rejects', async () => {
    await send('POST', lease({ holderIdentity: 'a' }));
    responses = [rejection];
    const before = server.object;
    const rejected = { status: 403, message: 'admission webhook denied the request: no' };
    expect(await send('PATCH', { spec: { holderIdentity: 'b' } })).toMatchObject(rejected);
    expect(await send('DELETE')).toMatchObject(rejected);
    expect(server.object).toBe(before);
    expect(events).toHaveLength(1);
  });

  it('calls webhooks before it rejects a name that is taken', async () => {
    await send('POST', lease());
    expect(await send('POST', lease())).toMatchObject({ status: 409 });
    expect([reviews.length, events.length]).toEqual([2, 1]);
  });

  it.each<[string, JsonObject, number]>([
    ['another version', { resourceVersion: '99' }, 409],
    ['another object', { uid: 'other' }, 409],
    ['another name', { name: 'y' }, 400],
  ])('refuses to replace %s', async (_, metadata, status) => {
    await send('POST', lease());
    expect(await send('PUT', lease({}, metadata))).toMatchObject({ status });
  });

  it.each<[string, JsonObject, number]>([
    ['a duration of zero', { leaseDurationSeconds: 0 }, 422],
    ['a duration that is a string', { leaseDurationSeconds: '15' }, 400],
    ['a holder that is a number', { holderIdentity: 5 }, 400],
    ['a time without a fraction', { renewTime: '2026-01-01T00:00:00Z' }, 400],
    ['negative transitions', { leaseTransitions: -1 }, 422],
  ])('rejects %s', async (_, spec, status) => {
    expect(await send('POST', lease(spec))).toMatchObject({ status });
    expect(reviews).toEqual([]);
  });

  it('stores times in UTC, the zero time as null until the next write, and no field that a Lease does not have', async () => {
    const spec = {
      renewTime: '2026-01-01T02:00:00.123456+02:00',
      acquireTime: '0001-01-01T00:00:00.000000Z',
      colour: 'red',
    };
    await send('POST', lease(spec));
    const renewTime = '2026-01-01T00:00:00.123456Z';
    expect(server.object?.['spec']).toEqual({ renewTime, acquireTime: null });
    await send('PATCH', { metadata: { labels: { a: 'b' } } });
    expect(server.object?.['spec']).toEqual({ renewTime });
  });

  it('answers 404 for a missing object', async () => {
    expect(await send('DELETE')).toMatchObject({ status: 404 });
    expect(await send('PATCH', {})).toMatchObject({ status: 404 });
  });

  it('ignores a write that changes nothing, or only the time of a stamp', async () => {
    await send('POST', lease({ renewTime }));
    const before = server.object;
    nowMs += 5_000;
    await send('PATCH', { spec: { renewTime } });
    const [entry] = (before!['metadata'] as { managedFields: readonly JsonObject[] }).managedFields;
    const backdated = [{ ...entry, time: '2020-01-01T00:00:00Z' }];
    await send('PATCH', { metadata: { managedFields: backdated } });
    expect(reviews).toHaveLength(3);
    expect(server.object).toBe(before);
    expect(events).toHaveLength(1);
  });

  it('keeps an object with a finalizer until that is gone', async () => {
    await send('POST', lease({}, { finalizers: ['a/b'] }));
    await send('DELETE');
    expect(server.object).toMatchObject({ metadata: { deletionTimestamp: '2026-01-01T00:00:00Z' } });
    await send('PATCH', { metadata: { finalizers: null } });
    expect(server.object).toBeNull();
    expect(events.map(([type]) => type)).toEqual(['ADDED', 'MODIFIED', 'DELETED']);
  });

  it('gives a new object a new uid', async () => {
    await send('POST', lease());
    const first = server.object;
    await send('DELETE');
    await send('POST', lease());
    expect(server.object?.['metadata']).not.toMatchObject({
      uid: (first!['metadata'] as JsonObject)['uid'],
    });
  });

  it('leaves the data of a ConfigMap alone', async () => {
    start('ConfigMap');
    const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'x' }, data: { key: 'value' } };
    await send('POST', object);
    expect(server.object).toMatchObject({ data: { key: 'value' } });
    expect(await send('PUT', lease())).toMatchObject({ status: 400 });
  });
});

describe('a merge patch', () =>
  it.each<[JsonObject, JsonObject, JsonObject]>([
    [{ a: 'b' }, { a: 'c' }, { a: 'c' }],
    [{ a: 'b' }, { b: 'c' }, { a: 'b', b: 'c' }],
    [{ a: 'b' }, { a: null }, {}],
    [{ a: 'b', b: 'c' }, { a: null }, { b: 'c' }],
    [{ a: ['b'] }, { a: 'c' }, { a: 'c' }],
    [{ a: 'c' }, { a: ['b'] }, { a: ['b'] }],
    [{ a: { b: 'c' } }, { a: { b: 'd', c: null } }, { a: { b: 'd' } }],
    [{ a: [{ b: 'c' }] }, { a: [1] }, { a: [1] }],
    [{ e: null }, { a: 1 }, { e: null, a: 1 }],
    [{}, { a: { bb: { ccc: null } } }, { a: { bb: {} } }],
  ])('of %j with %j is %j (RFC 7396, appendix A)', (target, patch, result) =>
    expect(mergePatch(target, patch)).toEqual(result),
  ));
