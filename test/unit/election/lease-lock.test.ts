/** The Lease lock, against a fake API server. Titles that start with `Test` are named after client-go's tests. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { readPodDefaults } from '../../../src/election/pod.ts';
import { LeaseConflict, leaseLock, type ElectionLock } from '../../../src/election/lease-lock.ts';
import { formatMicroTime } from '../../../src/core/locks/recorded-time.ts';
import { leaseRecordFromSpec, leaseSpecFromRecord, type LeaseRecord } from '../../../src/election/record.ts';
import { objectAt } from '../../../src/general/json.ts';
import {
  failure,
  configFor,
  startFakeApiServer,
  type FakeApiServer,
} from '../../support/kube-client/fake-api-server.ts';

const path = '/apis/coordination.k8s.io/v1/namespaces/test-namespace/leases';
const limits = { timeoutMs: 5_000, signal: new AbortController().signal };
const record: LeaseRecord = {
  holder: 'test-identity',
  durationSeconds: 15,
  acquireTime: '2026-03-01T12:00:00.123456Z',
  renewTime: '2026-03-01T12:00:02.654321Z',
  transitions: 1,
};
const kept = { preferredHolder: 'preferred-holder', strategy: 'strategy' };

let server: FakeApiServer;
let lock: ElectionLock;

beforeEach(async () => {
  server = await startFakeApiServer();
  lock = lockWith();
});

afterEach(async () => {
  lock.close();
  await server.close();
});

function lockWith(labels?: Readonly<Record<string, string>>): ElectionLock {
  return leaseLock({
    api: server.client,
    namespace: 'test-namespace',
    name: 'test-name',
    identity: 'test-identity',
    ...(labels !== undefined && { labels }),
  });
}

function lease(metadata: object = {}, spec: object = { ...leaseSpecFromRecord(record), ...kept }): object {
  return {
    kind: 'Lease',
    metadata: { name: 'test-name', uid: 'u', resourceVersion: '7', ...metadata },
    spec,
  };
}

/** The request body that replaces `stored` by `record`. */
async function sentFor(stored: object): Promise<unknown> {
  const reading = lock.read(limits);
  (await server.next()).reply(200, stored);
  const writing = lock.replace((await reading)!, { ...record, transitions: 2 }, limits);
  const request = await server.next();
  expect(request).toMatchObject({ method: 'PUT', url: { pathname: `${path}/test-name` } });
  request.reply(200, lease({ resourceVersion: '8' }));
  await writing;
  return request.body;
}

describe('reading', () => {
  it('TestGetError: a missing Lease is null, and other errors are thrown', async () => {
    const missing = lock.read(limits);
    (await server.next()).reply(404, failure(404, 'NotFound'));
    await expect(missing).resolves.toBeNull();
    const broken = lock.read(limits);
    (await server.next()).reply(500, failure(500, 'InternalError'));
    await expect(broken).rejects.toMatchObject({ kind: 'server-error' });
  });

  it('TestGet: returns the record and the whole object', async () => {
    const reading = lock.read(limits);
    (await server.next()).reply(200, lease());
    await expect(reading).resolves.toEqual({ record, object: lease() });
  });

  it('is from etcd, never from a cache', async () => {
    const reading = lock.read(limits);
    const request = await server.next();
    expect(request).toMatchObject({ method: 'GET', url: { pathname: `${path}/test-name`, search: '' } });
    request.reply(200, lease());
    await reading;
  });

  it('rejects a response that is not a valid Lease', async () => {
    const reading = lock.read(limits);
    (await server.next()).reply(200, { kind: 'Lease', spec: leaseSpecFromRecord(record) });
    await expect(reading).rejects.toMatchObject({ kind: 'malformed' });
  });

  it.each([
    [undefined, ['', 0, '', '', 0]],
    [
      { holderIdentity: null, leaseDurationSeconds: '15', leaseTransitions: 1.5, renewTime: 5 },
      ['', 0, '', '', 0],
    ],
    [{ holderIdentity: 'a', leaseDurationSeconds: -3, leaseTransitions: -1 }, ['a', 0, '', '', 0]],
  ])('treats invalid fields as absent: %j', (spec, [holder, seconds, acquired, renewed, transitions]) =>
    expect(leaseRecordFromSpec(spec)).toEqual({
      holder,
      durationSeconds: seconds,
      acquireTime: acquired,
      renewTime: renewed,
      transitions,
    }),
  );
});

describe('creating', () => {
  it('sends the record, with its labels', async () => {
    lock = lockWith({ app: 'x' });
    const creating = lock.create(record, limits);
    const request = await server.next();
    expect(request).toMatchObject({
      method: 'POST',
      url: { pathname: path },
      body: {
        apiVersion: 'coordination.k8s.io/v1',
        kind: 'Lease',
        metadata: { namespace: 'test-namespace', name: 'test-name', labels: { app: 'x' } },
        spec: leaseSpecFromRecord(record),
      },
    });
    request.reply(201, lease());
    await expect(creating).resolves.toEqual({ record, object: lease() });
  });

  it('TestCreateError: a Lease that is there already is a conflict', async () => {
    const creating = lock.create(record, limits);
    (await server.next()).reply(409, failure(409, 'AlreadyExists', 'it exists'));
    await expect(creating).rejects.toBeInstanceOf(LeaseConflict);
  });
});

describe('replacing', () => {
  it('TestUpdateError: a Lease that was never read cannot be replaced', async () => {
    const stored = { record, object: {} };
    await expect((async () => lock.replace(stored, record, limits))()).rejects.toMatchObject({
      kind: 'malformed',
    });
    expect(server.waiting).toBe(0);
  });

  it('throws LeaseConflict on a conflict, and passes other errors on', async () => {
    const stored = { record, object: lease() as Record<string, unknown> };
    const slower = lock.replace(stored, record, limits);
    (await server.next()).reply(409, failure(409, 'Conflict', 'it has been modified'));
    await expect(slower).rejects.toBeInstanceOf(LeaseConflict);
    const rejected = lock.replace(stored, record, limits);
    (await server.next()).reply(403, failure(403, 'Forbidden'));
    await expect(rejected).rejects.toMatchObject({ kind: 'forbidden' });
  });

  it('is a compare-and-swap that keeps unknown fields', async () => {
    const sent = await sentFor(lease({ annotations: { a: 'b' } }));
    expect(sent).toEqual({
      kind: 'Lease',
      metadata: { name: 'test-name', uid: 'u', resourceVersion: '7', annotations: { a: 'b' } },
      spec: { ...leaseSpecFromRecord({ ...record, transitions: 2 }), ...kept },
    });
  });

  it('does not modify the stored Lease on failure', async () => {
    const object = lease() as Record<string, unknown>;
    const stored = { record, object };
    const replacing = lock.replace(stored, { ...record, transitions: 9 }, limits);
    (await server.next()).reply(500, failure(500, 'InternalError'));
    await expect(replacing).rejects.toThrow();
    expect(stored).toEqual({ record, object: lease() });
  });

  it('TestUpdateWithNilLabelsOnLease', async () => {
    lock = lockWith({ 'custom-key': 'custom-val' });
    expect(objectAt(await sentFor(lease()), 'metadata')['labels']).toEqual({ 'custom-key': 'custom-val' });
  });

  it('TestUpdateWithNilLabelsOnLeaseLock', async () => {
    const labels = { 'custom-key': 'custom-val' };
    expect(objectAt(await sentFor(lease({ labels })), 'metadata')['labels']).toEqual(labels);
  });

  it('TestLabelUpdate', async () => {
    lock = lockWith({ 'custom-key': 'custom-val' });
    const labels = { 'custom-key': 'new-custom-val', 'custom-key-2': 'custom-val-2' };
    expect(objectAt(await sentFor(lease({ labels })), 'metadata')['labels']).toEqual({
      'custom-key': 'custom-val',
      'custom-key-2': 'custom-val-2',
    });
  });
});

describe('a record', () => {
  it('TestLeaseSpecToLeaderElectionRecordRoundTrip', () => {
    expect(leaseRecordFromSpec(leaseSpecFromRecord(record))).toEqual(record);
    expect(leaseSpecFromRecord(leaseRecordFromSpec(leaseSpecFromRecord(record)))).toEqual(
      leaseSpecFromRecord(record),
    );
  });

  it('TestLeaseConversion', () =>
    expect(leaseSpecFromRecord(record)).toEqual({
      holderIdentity: 'test-identity',
      leaseDurationSeconds: 15,
      acquireTime: '2026-03-01T12:00:00.123456Z',
      renewTime: '2026-03-01T12:00:02.654321Z',
      leaseTransitions: 1,
    }));

  it('omits empty times', () => {
    expect(leaseSpecFromRecord({ ...record, acquireTime: '', renewTime: '' })).not.toHaveProperty(
      'acquireTime',
    );
    expect(leaseSpecFromRecord({ ...record, acquireTime: '', renewTime: '' })).not.toHaveProperty(
      'renewTime',
    );
  });

  it.each([
    [0, '1970-01-01T00:00:00.000000Z'],
    [1_772_366_400_005, '2026-03-01T12:00:00.005000Z'],
    [1_772_366_400_005.75, '2026-03-01T12:00:00.005000Z'],
  ])('writes %d as a MicroTime of six digits', (ms, text) => expect(formatMicroTime(ms)).toBe(text));
});

describe('the lock', () => {
  it('TestDescribe: knows its namespace, name and identity', () => {
    expect(lock).toMatchObject({ namespace: 'test-namespace', name: 'test-name', identity: 'test-identity' });
    expect(() => leaseLock({ api: server.client, namespace: '', name: 'x', identity: 'y' })).toThrow(
      'namespace',
    );
  });

  it('needs an identity, which has a default only in a pod', async () => {
    const create = (): ElectionLock => leaseLock({ api: server.client, namespace: 'a', name: 'b' });
    expect(create).toThrow('another one for each process');
    const folder = await mkdtemp(join(tmpdir(), 'pod-'));
    expect(readPodDefaults(folder)).toEqual({});
    await writeFile(join(folder, 'namespace'), 'team\n');
    const one = readPodDefaults(folder);
    const other = readPodDefaults(folder);
    await rm(folder, { recursive: true });
    expect(one.namespace).toBe('team');
    expect(one.identity).toMatch(new RegExp(`^${hostname()}_[0-9a-f-]{36}$`));
    expect(other.identity).not.toBe(one.identity);
  });

  it('uses its own connections if it is given a kubeconfig', async () => {
    const own = leaseLock({ api: configFor(server.url), namespace: 'a', name: 'b', identity: 'c' });
    const others = server.client.request({ method: 'GET', path: '/busy' });
    const busy = await server.next();
    const reading = own.read(limits);
    const request = await server.next();
    expect(request.port).not.toBe(busy.port);
    expect(request.headers['user-agent']).toBe('leader-election');
    request.reply(200, lease());
    busy.reply(200, {});
    await Promise.all([reading, others]);
    own.close();
  });

  it('cancels a request on abort and on timeout', async () => {
    const controller = new AbortController();
    const reading = lock.read({ ...limits, signal: controller.signal });
    await server.next();
    controller.abort();
    await expect(reading).rejects.toMatchObject({ kind: 'aborted' });
    const slow = lock.read({ ...limits, timeoutMs: 20 });
    await expect(slow).rejects.toMatchObject({ kind: 'timeout' });
  });
});
