/** The stand-in on a real API server, alone: no lockwarden runs here. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import type { KubeError } from '../../src/kube-client/errors.ts';
import { listAt, objectAt, type JsonObject } from '../../src/general/json.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { heartbeatLeaseName } from '../../src/webhook/heartbeat/heartbeat-record.ts';
import { clockSkewAnnotationKey } from '../../src/webhook/heartbeat/server-report.ts';
import type { StandInScope, StandInCoverage } from '../../src/features/stand-in/scope.ts';
import { failureOf, microTime, Namespace, withMetadata, withSpec } from '../support/kube-client/cluster.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { createCandidate } from './support/candidate.ts';
import { startCluster } from './support/cluster.ts';
import { strangersComparedWithWebhook } from './support/stand-in-strangers.ts';
import { comparedWithWebhook } from './support/stand-in-table.ts';
import { bindClusterRole } from './support/requests.ts';
import { changeStandIn, installStandIn, ownNamespace, scopeOfTenants } from './support/stand-in.ts';

const coverage: StandInCoverage = {
  toleranceMs: 1_000,
  names: null,
  excludeNames: ['left-out', 'known-*'],
  exempt: { usernames: [], groups: ['break-glass'] },
  shortening: true,
  stamps: true,
};
const scope: StandInScope = {
  unguarded: ['kube-system', ownNamespace],
  others: coverage,
  classes: [],
  leftOut: [],
};

let controlPlane: ControlPlane;
let client: KubeClient;
let tenants: TestNamespace;
let ns: Namespace;
let own: Namespace;
let locks = 0;

/** Sets the heartbeat to have been renewed `ageMs` ago, for ten seconds. */
async function renewGuard(ageMs: number): Promise<void> {
  const spec = { holderIdentity: 'lockwarden', leaseDurationSeconds: 10, renewTime: microTime(-ageMs) };
  await own.put('leases', heartbeatLeaseName, (object) => withSpec(object, spec));
}

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  tenants = await createTestNamespace(controlPlane.kubeconfig, 'switch');
  await tenants.serviceAccount('candidate');
  ns = new Namespace(client, tenants.name);
  own = await installStandIn(client, scope);
  await untilAwake();
});

afterAll(async () => {
  client.close();
  await controlPlane.stop();
});

/** A lock that `a` has just taken, or renewed, for `seconds`. */
async function lock(seconds = 15, manager = 'elector'): Promise<string> {
  locks += 1;
  const name = `lock-${locks}`;
  const renewTime = microTime();
  const spec = {
    holderIdentity: 'a',
    leaseDurationSeconds: seconds,
    renewTime,
    acquireTime: renewTime,
    leaseTransitions: 0,
  };
  await ns.post('leases', name, { spec }, manager);
  return name;
}

/** Updates a lock's spec. Returns the rejection, or null. */
const putSpec = (name: string, spec: JsonObject): Promise<KubeError | null> =>
  failureOf(ns.put('leases', name, (object) => withSpec(object, spec)));

/** Sends a merge patch for a lock. Returns the rejection, or null. */
const patch = (name: string, body: JsonObject, manager?: string): Promise<KubeError | null> =>
  failureOf(ns.patch('leases', name, 'merge', body, manager));

const taken = (): JsonObject => ({ holderIdentity: 'b', renewTime: microTime(), acquireTime: microTime() });

/** Lets `b` take the lock. Returns the rejection, or null. */
const take = (name: string, manager = 'elector'): Promise<KubeError | null> =>
  failureOf(ns.put('leases', name, (object) => withSpec(object, taken()), manager));

/** The policies take effect within about a second. */
async function untilAwake(): Promise<void> {
  for (let attempt = 0; attempt < 200; attempt += 1) {
    const failure = await take(await lock());
    if (failure !== null) return;
    await sleep(100);
  }
  throw new Error('the stand-in does not wake');
}

function expectRejection(failure: KubeError | null, what: string): void {
  expect(failure?.status, failure?.message).toBe(403);
  expect(failure?.message).toContain(what);
}

const entriesIn = (object: JsonObject): readonly JsonObject[] =>
  listAt(objectAt(object, 'metadata'), 'managedFields') as readonly JsonObject[];

describe('while awake, the stand-in', () => {
  test('rejects a premature takeover, and says that lockwarden is down and how long to wait', async () => {
    const name = await lock(60);
    const failure = await take(name);
    expectRejection(failure, `lockwarden is down: lease/${ns.name}/${name}: another identity takes the lock`);
    expect(failure?.message).toMatch(
      /held by a; free in at most (60|59|58) s; to stop such rejections: lockwarden suspend; \[lockwarden U15 PrematureTakeover, switch\]$/,
    );
  });

  test.each(['merge', 'strategic', 'apply'] as const)('rejects a takeover by %s patch', async (type) =>
    expectRejection(
      await failureOf(ns.patch('leases', await lock(), type, { spec: taken() }, 'b')),
      'takes the lock',
    ),
  );

  test('rejects a takeover without times', async () => {
    const name = await lock();
    const bare = { holderIdentity: 'b', renewTime: null, leaseDurationSeconds: null };
    expectRejection(await putSpec(name, bare), 'takes the lock');
  });

  test('allows a takeover only from shortly before the lease expires', async () => {
    const leaseMs = 6_000;
    const sentAt = Date.now();
    const name = await lock(leaseMs / 1_000);
    const storedAt = Date.now();
    for (;;) {
      const triedAt = Date.now();
      const failure = await take(name);
      if (failure === null) break;
      expectRejection(failure, 'takes the lock');
      expect(triedAt - storedAt).toBeLessThan(leaseMs);
      await sleep(50);
    }
    // The tolerance is one second, and stamps have whole seconds.
    expect(Date.now() - sentAt).toBeGreaterThan(leaseMs - 2_000);
  });

  test('allows renewals, releases and acquisitions', async () => {
    const name = await lock();
    const renewed = { renewTime: microTime(1_000) };
    expect(await putSpec(name, renewed)).toBeNull();
    expect(await patch(name, { spec: { renewTime: microTime(2_000) } })).toBeNull();
    const released = { holderIdentity: '', leaseDurationSeconds: 1, renewTime: microTime() };
    expect(await putSpec(name, released)).toBeNull();
    expect(await take(name)).toBeNull();
    const freed = { holderIdentity: null, acquireTime: null, renewTime: null, leaseDurationSeconds: null };
    expect(await putSpec(name, freed)).toBeNull();
    expect(await take(name)).toBeNull();
  });

  test('checks by the holder’s stamp, whatever its clock says', async () => {
    const fast = await lock(2);
    const slow = await lock();
    const at = (ms: number) => (object: JsonObject) => withSpec(object, { renewTime: microTime(ms) });
    await ns.put('leases', fast, at(3_600_000));
    await ns.put('leases', slow, at(-3_600_000));
    expectRejection(await take(slow), 'takes the lock');
    await sleep(3_000);
    expect(await take(fast)).toBeNull();
  });

  test('lets only the holder’s field manager shorten the lease', async () => {
    const name = await lock();
    const short = (ms: number): JsonObject => ({
      spec: { leaseDurationSeconds: 1, renewTime: microTime(ms) },
    });
    expectRejection(await patch(name, { spec: { leaseDurationSeconds: 1 } }, 'thief'), 'ForeignRelease');
    expect(await patch(name, short(0))).toBeNull();
    const other = await lock();
    expect(await patch(other, { spec: { leaseDurationSeconds: 1 } })).toBeNull();
  });

  const stamp = (ms: number): string => `${new Date(Date.now() + ms).toISOString().slice(0, 19)}Z`;
  const owned = { 'f:spec': { 'f:renewTime': {}, 'f:holderIdentity': {}, 'f:leaseDurationSeconds': {} } };
  const forged = (ms: number, manager: string): JsonObject => ({
    manager,
    operation: 'Update',
    apiVersion: 'coordination.k8s.io/v1',
    time: stamp(ms),
    fieldsType: 'FieldsV1',
    fieldsV1: owned,
  });

  test.each([
    ['in the past', -3_600_000],
    ['in the future', 3_600_000],
    ['in the present', 0],
  ])('rejects a takeover that includes a forged entry with a time %s', async (_what, ms) => {
    const name = await lock();
    const plant = (object: JsonObject): JsonObject =>
      withMetadata(object, { managedFields: [...entriesIn(object), forged(ms, 'planted')] });
    expectRejection(
      await failureOf(ns.put('leases', name, (object) => plant(withSpec(object, taken())), 'thief')),
      '',
    );
  });

  test('lets a backup tool restore the stamps of a lock that it created, which does not help a thief', async () => {
    const renewTime = microTime(-3_600_000);
    const held = { holderIdentity: 'a', leaseDurationSeconds: 4, renewTime, acquireTime: renewTime };
    const name = 'restored';
    await ns.post('leases', name, { spec: held }, 'restorer');
    const managedFields = [forged(-3_600_000, 'elector')];
    await ns.patch('leases', name, 'merge', { metadata: { managedFields } }, 'restorer');
    expect(entriesIn(await ns.get('leases', name))).toMatchObject([{ manager: 'elector' }]);
    expectRejection(await take(name), 'takes the lock');
    await sleep(4_000);
    expect(await take(name)).toBeNull();
  });

  test('rejects backdating the holder’s stamp', async () => {
    const name = await lock();
    // NB: the API server ignores a write that changes only these times, so a label changes too.
    const backdate = (object: JsonObject): JsonObject =>
      withMetadata(object, {
        labels: { team: 'thief' },
        managedFields: entriesIn(object).map((entry) => ({ ...entry, time: stamp(-3_600_000) })),
      });
    expectRejection(await failureOf(ns.put('leases', name, backdate, 'thief')), 'EvidenceTampered');
    expectRejection(
      await failureOf(ns.put('leases', name, (object) => backdate(withSpec(object, taken())), 'thief')),
      '',
    );
    // With the holder's field manager, the API server stamps that entry again.
    expect(await failureOf(ns.put('leases', name, backdate))).toBeNull();
    expectRejection(await take(name), 'takes the lock');
  });

  test('lets the holder write although its last stamp comes from a clock that is ahead', async () => {
    const name = await lock();
    // A removal gets no stamp, so the stand-in lets the later time pass.
    await ns.put('leases', name, (object) =>
      withMetadata(withSpec(object, { acquireTime: null }), {
        managedFields: entriesIn(object).map((entry) => ({ ...entry, time: stamp(8_000) })),
      }),
    );
    expect(await patch(name, { spec: { leaseDurationSeconds: 16 } }, 'elector')).toBeNull();
  });

  test('allows a release that removes all fields of its writer, and so all stamps', async () => {
    const name = `released-${locks}`;
    const spec = {
      holderIdentity: 'a',
      leaseDurationSeconds: 15,
      renewTime: microTime(),
      acquireTime: microTime(),
    };
    await ns.post('leases', name, { spec });
    const gone = { holderIdentity: null, leaseDurationSeconds: null, renewTime: null, acquireTime: null };
    expect(await patch(name, { spec: gone })).toBeNull();
    expect(entriesIn(await ns.get('leases', name))).toEqual([]);
    expect(await take(name)).toBeNull();
  });

  test('ignores an owner without a time, as left by a forced apply of the same values', async () => {
    const name = await lock(4);
    const { spec } = (await ns.get('leases', name)) as { spec: JsonObject };
    await ns.patch('leases', name, 'apply', { spec }, 'applier');
    expectRejection(await take(name), 'takes the lock');
    await sleep(5_000);
    expect(await take(name)).toBeNull();
  });

  test('allows the takeover of a lock that is held without times', async () => {
    const untimed = 'untimed';
    await ns.post('leases', untimed, { spec: { holderIdentity: 'a' } });
    expect(await take(untimed)).toBeNull();
  });

  test('allows changes of labels', async () => {
    const name = await lock();
    const labels = { metadata: { labels: { team: 'a' } } };
    expect(await patch(name, labels, 'kubectl-label')).toBeNull();
    expect(await failureOf(ns.patch('leases', name, 'apply', labels, 'argo'))).toBeNull();
    expectRejection(await take(name), 'takes the lock');
  });

  test('allows the takeover of locks that are excluded by name', async () => {
    const renewTime = microTime();
    for (const name of ['left-out', 'known-stealer']) {
      await ns.post('leases', name, { spec: { holderIdentity: 'a', leaseDurationSeconds: 60, renewTime } });
      expect(await take(name)).toBeNull();
    }
  });

  test('allows the takeover of the locks of known programs', async () => {
    const spec = { holderIdentity: 'a', leaseDurationSeconds: 60, renewTime: microTime() };
    for (const name of [
      'istio-leader',
      'istio-gateway-deployment-blue',
      'kyvernopre-lock',
      'istio-operator',
    ]) {
      await ns.post('leases', name, { spec });
      expect((await take(name))?.status, name).toBe(name === 'istio-operator' ? 403 : undefined);
    }
  });

  test('lets Longhorn take a lock that a node holds, but not one of its own elections', async () => {
    await tenants.serviceAccount('longhorn-service-account');
    const { coordination } = await tenants.pod('share-manager', 'longhorn-service-account');
    const takeFrom = async (name: string, holderIdentity: string): Promise<unknown> => {
      await ns.post('leases', name, {
        spec: { holderIdentity, leaseDurationSeconds: 60, renewTime: microTime() },
      });
      const body = [{ op: 'replace', path: '/spec/holderIdentity', value: 'node-2' }];
      return coordination.patchNamespacedLease({ namespace: ns.name, name, body });
    };
    await expect(takeFrom('volume', 'node-1')).resolves.toMatchObject({ spec: { holderIdentity: 'node-2' } });
    await expect(takeFrom('upgrade', `manager_${randomUUID()}`)).rejects.toThrow('takes the lock');
  });

  test('protects a lock that seventy leaders have applied, each under its own field manager', async () => {
    const name = 'applied';
    const apply = (leader: number, leaseDurationSeconds: number): Promise<KubeError | null> => {
      const spec = { holderIdentity: `leader-${leader}`, leaseDurationSeconds, renewTime: microTime() };
      const body = { metadata: { labels: { app: 'orders' } }, spec };
      return failureOf(ns.patch('leases', name, 'apply', body, `leader-${leader}`));
    };
    for (let leader = 0; leader <= 70; leader += 1)
      expect(await apply(leader, leader < 70 ? 1 : 60)).toBeNull();
    expect(entriesIn(await ns.get('leases', name))).toHaveLength(71);
    expect(await apply(70, 60)).toBeNull();
    expectRejection(await apply(71, 60), 'takes the lock');
  });

  test('ignores an excluded namespace', async () => {
    const spec = { holderIdentity: 'a', leaseDurationSeconds: 60, renewTime: microTime() };
    await own.post('leases', 'mine', { spec });
    expect(await failureOf(own.put('leases', 'mine', (object) => withSpec(object, taken())))).toBeNull();
  });

  test('ignores a namespace of OpenShift, although its scope does not list it', async () => {
    const scheduler = await Namespace.create(client, 'openshift-kube-scheduler');
    const spec = { holderIdentity: 'a', leaseDurationSeconds: 60, renewTime: microTime() };
    await scheduler.post('leases', 'leader', { spec });
    expect(await failureOf(scheduler.patch('leases', 'leader', 'merge', { spec: taken() }))).toBeNull();
  });
});

describe('compared with the webhook, the awake stand-in', () => comparedWithWebhook(() => ns, 'known-'));

describe('against strangers, the awake stand-in', () =>
  strangersComparedWithWebhook(() => ({ locks: ns, kubeconfig: controlPlane.kubeconfig }), 'known-'));

describe('with arbitrary writes', () => {
  const text = fc.oneof(
    fc.constantFrom('', 'a', 'b', '2026-13-45T99:99:99Z'),
    fc.string({ maxLength: 600, unit: 'grapheme' }),
  );
  const time = fc.oneof(
    fc.constantFrom(
      '0001-01-01T00:00:00.000000Z',
      '9999-12-31T23:59:59.999999Z',
      '1970-01-01T00:00:00.000000Z',
      '1700-01-01T00:00:00.000000Z',
      '2999-01-01T00:00:00.000000Z',
      null,
    ),
    fc.integer({ min: -100_000, max: 100_000 }).map((ms) => microTime(ms)),
  );
  const spec = fc.record(
    {
      holderIdentity: fc.option(text),
      leaseDurationSeconds: fc.option(
        fc.oneof(fc.constantFrom(1, 15, 2_147_483_647), fc.integer({ min: 1 })),
      ),
      renewTime: time,
      acquireTime: time,
      leaseTransitions: fc.option(fc.nat()),
    },
    { requiredKeys: [] },
  );
  const entry = fc.record(
    {
      manager: fc.constantFrom('elector', 'thief', 'planted', ''),
      operation: fc.constantFrom('Update', 'Apply'),
      apiVersion: fc.constantFrom('coordination.k8s.io/v1', 'coordination.k8s.io/v1beta1'),
      time: fc.constantFrom('2026-01-01T00:00:00Z', '2999-01-01T00:00:00Z', '0001-01-01T00:00:00Z', null),
      fieldsType: fc.constant('FieldsV1'),
      fieldsV1: fc.constantFrom<unknown>(
        {},
        { 'f:spec': {} },
        { 'f:spec': { 'f:renewTime': {}, 'f:holderIdentity': {} } },
        { 'f:metadata': {} },
      ),
      subresource: fc.constantFrom('', 'status'),
    },
    { requiredKeys: ['operation', 'apiVersion', 'fieldsType'] },
  );
  const metadata = fc.record(
    {
      managedFields: fc.oneof(fc.array(entry, { maxLength: 4 }), fc.constant([{}])),
      labels: fc.constantFrom({}, { a: 'b' }),
    },
    { requiredKeys: [] },
  );
  const write = fc.record({
    spec,
    metadata,
    manager: fc.constantFrom('elector', 'thief'),
    way: fc.constantFrom('put', 'merge', 'apply'),
  });

  test('no expression fails', { timeout: 120_000 }, async () => {
    let rejected = 0;
    await fc.assert(
      fc.property(fc.array(write, { minLength: 1, maxLength: 6 }), async (writes) => {
        const name = await lock();
        for (const each of writes) {
          const failure = await failureOf(written(name, each));
          expect(failure?.message ?? '').not.toMatch(/resulted in error|failed to evaluate|expression/);
          if (failure?.status === 403) rejected += 1;
        }
      }),
      { numRuns: 120 },
    );
    expect(rejected).toBeGreaterThan(50);
  });

  function written(
    name: string,
    {
      spec: change,
      metadata: about,
      manager,
      way,
    }: { spec: object; metadata: object; manager: string; way: string },
  ): Promise<JsonObject> {
    const fields = change as JsonObject;
    const more = about as JsonObject;
    if (way === 'merge') return ns.patch('leases', name, 'merge', { spec: fields, metadata: more }, manager);
    if (way === 'apply') return ns.patch('leases', name, 'apply', { spec: fields }, manager);
    return ns.put('leases', name, (object) => withMetadata(withSpec(object, fields), more), manager);
  }
});

test('the policies of ten thousand tenants do not affect each other, whatever they contain', async () => {
  const odd = { usernames: ['carriage\rreturn', `'"\\ \u0000 \u2028 \ud800`], groups: [] };
  const tenantsScope = scopeOfTenants(10_000);
  const classes = [
    ...tenantsScope.classes,
    { namespaces: [ns.name], coverage: { ...coverage, exempt: odd } },
  ];
  expect(tenantsScope.leftOut).toEqual([]);
  const last = await Namespace.create(client, 'tenant-9999');
  await changeStandIn(client, { ...tenantsScope, classes });
  const spec = { holderIdentity: 'a', leaseDurationSeconds: 600, renewTime: microTime() };
  for (const name of ['known-9999', 'known-9998']) await last.post('leases', name, { spec });
  const takeOfLast = (name: string, holderIdentity: string): ReturnType<typeof failureOf> =>
    failureOf(last.put('leases', name, (object) => withSpec(object, { ...taken(), holderIdentity })));
  // NB: before the change, both may be taken. Each attempt uses a new holder, since the same one would only renew.
  let attempts = 0;
  const rejection = async (): Promise<string | undefined> =>
    (await takeOfLast('known-9998', `taker-${(attempts += 1)}`))?.message;
  await expect.poll(rejection, { timeout: 40_000 }).toContain('takes the lock');
  expect(await takeOfLast('known-9999', 'b')).toBeNull();
  expectRejection(await take(await lock()), 'takes the lock');
  await changeStandIn(client, scope);
}, 120_000);

describe('the heartbeat', () => {
  test('puts the stand-in to sleep when it is renewed, and wakes it when it is not', async () => {
    await renewGuard(0);
    const name = await lock(600);
    // A change of the parameter takes effect within milliseconds.
    await sleep(500);
    expect(await take(name)).toBeNull();
    const labelled = { metadata: { labels: { team: 'a' } }, spec: { renewTime: null } };
    expect(await patch(await lock(600), labelled, 'thief')).toBeNull();
    const other = await lock(600);
    await sleep(10_500);
    expectRejection(await take(other), 'takes the lock');
  });

  test('leaves the stand-in awake if it has a renew time far ahead, or no holder', async () => {
    await renewGuard(-3_600_000);
    await sleep(500);
    expectRejection(await take(await lock()), 'takes the lock');
    await own.put('leases', heartbeatLeaseName, (object) =>
      withSpec(object, { holderIdentity: '', renewTime: microTime() }),
    );
    await sleep(500);
    expectRejection(await take(await lock()), 'takes the lock');
  });

  test('lengthens the tolerance by the difference between clocks that it notes, if that can be read', async () => {
    const note = (skew: string | null): Promise<unknown> =>
      own.patch('leases', heartbeatLeaseName, 'merge', {
        metadata: { annotations: { [clockSkewAnnotationKey]: skew } },
      });
    await note('60s');
    await vi.waitFor(async () => expect(await take(await lock(60))).toBeNull(), { timeout: 20_000 });
    expectRejection(await take(await lock(120)), 'lockwarden is down');
    await note('a minute');
    await untilAwake();
    expectRejection(await take(await lock(60)), 'lockwarden is down');
    await note(null);
  });

  test('may be written only by lockwarden', async () => {
    const stranger = await createTestNamespace(controlPlane.kubeconfig, 'stranger');
    await stranger.serviceAccount('candidate');
    const candidate = await createCandidate(stranger, 'candidate', 'stranger');
    const account = { name: 'candidate', namespace: stranger.name };
    await bindClusterRole(client, { name: 'stranger' }, 'cluster-admin', account);
    const theirs = new Namespace(candidate.locks.client, ownNamespace);
    await expect
      .poll(async () => (await failureOf(theirs.get('leases', heartbeatLeaseName)))?.status, {
        timeout: 10_000,
      })
      .toBe(undefined);
    expectRejection(
      await failureOf(
        theirs.put('leases', heartbeatLeaseName, (object) => withSpec(object, { renewTime: microTime() })),
      ),
      'for lockwarden alone',
    );
    expectRejection(await failureOf(theirs.delete('leases', heartbeatLeaseName)), 'for lockwarden alone');
    for (const query of [{}, { fieldSelector: `metadata.name=${heartbeatLeaseName}` }]) {
      const path = theirs.collection('leases');
      expectRejection(
        await failureOf(candidate.locks.client.request({ method: 'DELETE', path, query })),
        'for lockwarden alone',
      );
    }
    const mark = (metadata: object) =>
      failureOf(
        candidate.locks.client.request({
          method: 'PATCH',
          path: `${theirs.collection('leases')}/${heartbeatLeaseName}`,
          contentType: 'application/merge-patch+json',
          body: { metadata },
        }),
      );
    expect(await mark({ labels: { owner: 'platform' }, annotations: { team: 'a' } })).toBeNull();
    for (const metadata of [
      { annotations: { 'lockwarden.dev/clock-skew': '1h' } },
      { finalizers: ['example.com/keep'] },
      { ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name: 'gone', uid: 'u' }] },
    ])
      expectRejection(await mark(metadata), 'for lockwarden alone');
    const restore = (metadata: object) =>
      failureOf(
        candidate.locks.client.request({
          method: 'POST',
          path: theirs.collection('leases'),
          body: { metadata: { name: heartbeatLeaseName, ...metadata } },
        }),
      );
    // Admission comes before the check for an existing object.
    expect((await restore({}))?.status).toBe(409);
    expectRejection(await restore({ finalizers: ['example.com/keep'] }), 'for lockwarden alone');
    expect(await failureOf(theirs.post('leases', 'another'))).toBeNull();
    candidate.close();
  });

  test('disables the stand-in if it is deleted', async () => {
    await own.delete('leases', heartbeatLeaseName);
    await sleep(500);
    expect(await take(await lock())).toBeNull();
  });
});
