/** The canary detects and reports faults between a real API server and lockwarden, which repairs them if it can. */
import { networkInterfaces } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';

import type { Server } from '../../src/webhook/server.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { freePorts, loopbackAddress } from '../../src/sandbox/free-port.ts';
import { CanaryLeaseClient } from '../../src/webhook/canary/canary-lease.ts';
import { loadKubeconfig } from '../../src/kube-client/login/kubeconfig.ts';
import { readAdmissionMetrics } from '../support/api-server-metrics.ts';
import { failureOf, Namespace, withMetadata, withSpec } from '../support/kube-client/cluster.ts';
import { startCluster } from './support/cluster.ts';
import { crdsPath, policyCrds } from './support/crds.ts';
import { createRecordedServer, type LogLine } from './support/in-process-server.ts';
import { loopbackCertificate } from './support/https.ts';
import { configurationPath, createPolicy, getObject, ownNamespace } from './support/requests.ts';
import { getPage } from './support/serve-process.ts';
import { FaultyProxy } from '../support/faulty-proxy.ts';
import { logDuration } from './support/timing.ts';

const lease = 'lockwarden-canary';
/** The documented detection time. */
const foundWithinMs = 10_000;
/** LIMIT: a busy machine takes several times what an idle one does. */
const patience = { timeout: 30_000, interval: 50 };

let controlPlane: ControlPlane;
let client: KubeClient;
let own: Namespace;

beforeAll(async () => {
  // There is no kube-proxy, so the API server has to resolve the endpoints of a Service itself.
  const apiserverFlags = ['--enable-aggregator-routing=true'];
  ({ controlPlane, client } = await startCluster({ apiserverFlags }));
  own = await Namespace.create(client, ownNamespace);
});

afterAll(async () => {
  client.close();
  await controlPlane.stop();
});

interface ObservedServer {
  readonly server: Server;
  readonly lines: readonly LogLine[];
  /** Lines with that message after the first `from`. */
  readonly linesOf: (message: string, from?: number) => readonly LogLine[];
  readonly metrics: () => Promise<string>;
  /** NaN if there is no such series. */
  readonly metric: (name: string) => Promise<number>;
  readonly readyz: () => Promise<string>;
}

const running: Server[] = [];

afterEach(async () => {
  await Promise.all(running.splice(0).map((server) => server.stop()));
});

interface Address {
  readonly namespace?: string;
  readonly webhookUrl?: string;
  readonly port?: number;
  readonly bindAddress?: string;
  readonly canaryFailsOpen?: boolean;
}

/** Starts a server without waiting for the canary's proof. */
async function start({
  namespace = ownNamespace,
  port = 0,
  bindAddress = loopbackAddress,
  ...address
}: Address = {}): Promise<ObservedServer> {
  const [healthPort = 0] = await freePorts(1);
  const { server, lines } = createRecordedServer({
    kubeconfig: controlPlane.kubeconfig,
    namespace,
    port: String(port),
    healthPort: String(healthPort),
    bindAddress,
    ...address,
  });
  running.push(server);
  await server.start();
  const get = async (path: string): Promise<string> => (await getPage(bindAddress, healthPort, path)).text;
  return {
    server,
    lines,
    linesOf: (message, from = 0) => lines.slice(from).filter(({ msg }) => msg === message),
    metrics: () => get('/metrics'),
    metric: async (name) => {
      const line = (await get('/metrics')).split('\n').find((each) => each.startsWith(`${name} `));
      return line === undefined ? NaN : Number(line.split(' ')[1]);
    },
    readyz: () => get('/readyz'),
  };
}

const provenAttempts = 'lockwarden_canary_attempts_total{outcome="proven"}';
const local = { webhookUrl: 'https://127.0.0.1' };

async function startProven(address: Address = local): Promise<ObservedServer> {
  const observed = await start(address);
  await until(() => observed.linesOf('canary proven').length > 0);
  return observed;
}

/** Waits for a condition, and returns the elapsed milliseconds. */
async function until(predicate: () => boolean | Promise<boolean>): Promise<number> {
  const begunAt = performance.now();
  await vi.waitFor(async () => expect(await predicate()).toBe(true), patience);
  return performance.now() - begunAt;
}

/** Updates the canary's Lease, and retries on failure. */
async function edit(change: (object: JsonObject) => JsonObject): Promise<void> {
  await until(async () => (await failureOf(own.put('leases', lease, change))) === null);
}

/** Replaces the CA bundle of all webhooks. */
async function writeBundle(caPem: string): Promise<void> {
  const found = await getObject(client, configurationPath);
  const webhooks = listAt(found, 'webhooks').map((entry) => ({
    ...(entry as JsonObject),
    clientConfig: { ...objectAt(entry, 'clientConfig'), caBundle: btoa(caPem) },
  }));
  await client.request({ method: 'PUT', path: configurationPath, body: { ...found, webhooks } });
}

/** Forged `managedFields` entries. */
function planted(count: number): readonly JsonObject[] {
  return Array.from({ length: count }, (_, index) => ({
    manager: `m${index}`,
    operation: 'Update',
    apiVersion: 'coordination.k8s.io/v1',
    time: '2020-01-01T00:00:00Z',
    fieldsType: 'FieldsV1',
    fieldsV1: { 'f:spec': { 'f:renewTime': {}, 'f:holderIdentity': {} } },
  }));
}

/** Repeats `act` ten times a second, ignoring failures, until the returned function is called. */
function keepRepeating(act: () => Promise<unknown>): () => Promise<void> {
  const stopping = new AbortController();
  const running = (async () => {
    while (!stopping.signal.aborted) {
      await failureOf(act());
      await sleep(100);
    }
  })();
  return () => {
    stopping.abort();
    return running;
  };
}

const servicePath = `/api/v1/namespaces/${ownNamespace}/services`;
const slicePath = `/apis/discovery.k8s.io/v1/namespaces/${ownNamespace}/endpointslices`;

const endpointsPath = `/api/v1/namespaces/${ownNamespace}/endpoints`;

function serviceTo(targetPort: number): JsonObject {
  return {
    metadata: { name: 'lockwarden' },
    spec: { ports: [{ name: 'https', port: 443, targetPort }] },
  };
}

function sliceOf(address: string, port: number): JsonObject {
  return {
    metadata: { name: 'lockwarden', labels: { 'kubernetes.io/service-name': 'lockwarden' } },
    addressType: 'IPv4',
    endpoints: [{ addresses: [address], conditions: { ready: true } }],
    ports: [{ name: 'https', port, protocol: 'TCP' }],
  };
}

/** The same for API servers that do not look at EndpointSlices yet, such as those of 1.30. */
function endpointsOf(address: string, port: number): JsonObject {
  return {
    metadata: { name: 'lockwarden' },
    subsets: [{ addresses: [{ ip: address }], ports: [{ name: 'https', port }] }],
  };
}

/** A non-loopback address of this machine. Endpoints must not have loopback addresses. */
function ownAddress(): string {
  const addresses = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  const found = addresses.find(({ family, internal }) => family === 'IPv4' && !internal);
  if (found === undefined) throw new Error('this machine has no address but the loopback');
  return found.address;
}

async function foreignAuthority(): Promise<string> {
  const { caPem } = await loopbackCertificate();
  return caPem;
}

/** The series of the decision counter that are not 0. */
function decisionsCounted(page: string): string[] {
  const decisions = page
    .split('\n')
    .filter((line) => line.startsWith('lockwarden_admission_decisions_total{'));
  expect(decisions).not.toEqual([]);
  return decisions.filter((line) => !line.endsWith(' 0'));
}

async function rejectionsCounted(): Promise<number> {
  const sumOf = await readAdmissionMetrics(loadKubeconfig({ file: controlPlane.kubeconfig }));
  return sumOf('apiserver_admission_webhook_rejection_count');
}

describe('the canary', () => {
  test('is proven within seconds, and shows only in its metrics, in readiness and in one log line', async () => {
    const begunAt = performance.now();
    const { server, lines, linesOf, metric, metrics, readyz } = await startProven();
    logDuration('proven after the start', performance.now() - begunAt);
    expect(await metric('lockwarden_canary_proven')).toBe(1);
    expect(await metric('lockwarden_canary_last_proof_age_seconds')).toBeLessThan(4);
    expect(await readyz()).toContain('[+]canary ok\n');
    await until(async () => (await metric(provenAttempts)) > 2);
    const rejections = await rejectionsCounted();
    const before = await metric(provenAttempts);
    await until(async () => (await metric(provenAttempts)) >= before + 2);
    expect(linesOf('canary proven')).toHaveLength(1);
    expect(linesOf('canary not proven')).toEqual([]);
    expect(linesOf('lock write rejected')).toEqual([]);
    expect(await metric('lockwarden_canary_reviews_total{outcome="Deny"}')).toBeGreaterThan(before);
    expect(decisionsCounted(await metrics())).toEqual([]);
    // The API server counts the rejection that a command asks for, and none of the routine probes.
    expect(await new CanaryLeaseClient(client, ownNamespace).probe()).toBe('proven');
    expect(await rejectionsCounted()).toBe(rejections + 1);
    logDuration(
      'time of a proof, on average',
      ((await metric('lockwarden_canary_duration_seconds_sum')) /
        (await metric('lockwarden_canary_duration_seconds_count'))) *
        1000,
    );
    expect(server.readiness.ready).toBe(true);
    expect(lines.filter(({ level }) => level >= 50)).toEqual([]);
  });

  test('allows changes to its Lease, and repairs it', async () => {
    const { linesOf, metric } = await startProven();
    const cases: readonly (readonly [string, () => Promise<unknown>])[] = [
      ['deleted', () => own.delete('leases', lease)],
      ['held by somebody else', () => edit((object) => withSpec(object, { holderIdentity: 'somebody' }))],
      ['emptied', () => edit((object) => ({ ...object, spec: {} }))],
      ['cut short', () => edit((object) => withSpec(object, { leaseDurationSeconds: 1 }))],
      ['back-dated', () => edit((object) => withSpec(object, { renewTime: '2020-01-01T00:00:00.000000Z' }))],
      ['planted with stamps', () => edit((object) => withMetadata(object, { managedFields: planted(100) }))],
      ['without stamps for good', () => edit((object) => withMetadata(object, { managedFields: [{}] }))],
    ];
    for (const [what, change] of cases) {
      await change();
      const before = await metric(provenAttempts);
      const ms = await until(
        async () =>
          textAt(objectAt(await own.get('leases', lease).catch(() => ({})), 'spec'), 'holderIdentity') ===
            lease && (await metric(provenAttempts)) > before,
      );
      logDuration(`proven again after its Lease was ${what}`, ms);
      expect(ms, what).toBeLessThan(foundWithinMs);
      expect(objectAt(await own.get('leases', lease), 'spec')).toMatchObject({
        holderIdentity: lease,
        leaseDurationSeconds: 3_600,
      });
    }
    expect(linesOf('lock write rejected')).toEqual([]);
    expect(await metric('lockwarden_canary_reviews_total{outcome="Allow"}')).toBeNaN();
  });

  test('is not affected by an Audit policy', async () => {
    const { linesOf, metric } = await startProven();
    const spec = { match: { namespaces: ['*'] }, enforcement: 'Audit' };
    for (const crd of policyCrds) await client.request({ method: 'POST', path: crdsPath, body: crd });
    const policies = '/apis/lockwarden.dev/v1alpha1/clusterlockpolicies';
    await until(async () => (await failureOf(createPolicy(client, { name: 'all' }, spec))) === null);
    await until(() => linesOf('lock policy in force').length > 0);
    const before = await metric(provenAttempts);
    await until(async () => (await metric(provenAttempts)) > before + 1);
    expect(linesOf('canary not proven')).toEqual([]);
    await client.request({ method: 'DELETE', path: `${policies}/all` });
  });

  test('is proven in kube-system', async () => {
    const { linesOf } = await startProven({ ...local, namespace: 'kube-system' });
    expect(linesOf('canary not proven')).toEqual([]);
  });

  test('is proven in a namespace that did not exist before', async () => {
    const { linesOf } = await startProven({ ...local, namespace: 'to-be-created' });
    expect(linesOf('canary not proven')).toEqual([]);
  });
});

describe('the canary detects within ten seconds', () => {
  test('a foreign CA bundle, which is then repaired', async () => {
    const { linesOf, lines, metric } = await startProven();
    const putBack = 'webhook configuration put back';
    await writeBundle(await foreignAuthority());
    logDuration('bundle put back by the watch', await until(() => linesOf(putBack).length > 0));

    // A writer that keeps overwriting the configuration wins for a while, and the canary reports it.
    const authority = await foreignAuthority();
    // A probe may have met the first bundle, and the same cause is logged again only after a proof.
    const proofs = await metric(provenAttempts);
    await until(async () => (await metric(provenAttempts)) > proofs);
    const from = lines.length;
    const begunAt = performance.now();
    const stopInterfering = keepRepeating(() => writeBundle(authority));
    await until(() => linesOf('canary not proven', from).length > 0);
    const ms = performance.now() - begunAt;
    logDuration('foreign bundle found', ms);
    expect(ms).toBeLessThan(foundWithinMs);
    expect(linesOf('canary not proven', from)).toMatchObject([{ cause: 'untrusted' }]);
    expect(await metric('lockwarden_canary_proven')).toBe(0);
    await stopInterfering();
    logDuration('proven again after the fight', await until(() => linesOf('canary proven', from).length > 0));
    expect(linesOf('canary proven', from)).toMatchObject([{ unprovenForMs: expect.any(Number) as number }]);
  });

  test('a deleted registration, which is then restored', async () => {
    const { linesOf, lines } = await startProven();
    const from = lines.length;
    await client.request({ method: 'DELETE', path: configurationPath });
    logDuration(
      'registration put back',
      await until(() => linesOf('webhook configuration put back', from).length > 0),
    );

    const begunAt = performance.now();
    const stopInterfering = keepRepeating(() =>
      client.request({ method: 'DELETE', path: configurationPath }),
    );
    await until(() => linesOf('canary not proven', from).length > 0);
    const ms = performance.now() - begunAt;
    logDuration('missing registration found', ms);
    expect(ms).toBeLessThan(foundWithinMs);
    expect(linesOf('canary not proven', from)).toMatchObject([{ cause: 'allowed' }]);
    await stopInterfering();
    logDuration('proven again after the fight', await until(() => linesOf('canary proven', from).length > 0));
  });

  test('a missing Service and missing endpoints, and the recovery', async () => {
    const address = ownAddress();
    const [port = 0] = await freePorts(1);
    const { linesOf, lines, metric, readyz, server } = await start({ port, bindAddress: address });
    const ms = await until(() => linesOf('canary not proven').length > 0);
    logDuration('missing Service found', ms);
    expect(ms).toBeLessThan(foundWithinMs);
    expect(linesOf('canary not proven')).toMatchObject([{ cause: 'noService' }]);
    expect(await readyz()).toContain('[~]canary not proven: noService: ');
    expect(server.readiness.ready).toBe(true);

    await client.request({ method: 'POST', path: servicePath, body: serviceTo(port) });
    await until(async () => (await metric(`lockwarden_canary_attempts_total{outcome="noEndpoints"}`)) > 0);
    await client.request({ method: 'POST', path: slicePath, body: sliceOf(address, port) });
    await client.request({ method: 'POST', path: endpointsPath, body: endpointsOf(address, port) });
    logDuration('proven through a Service', await until(() => linesOf('canary proven').length > 0));

    const from = lines.length;
    for (const path of [slicePath, endpointsPath])
      await client.request({ method: 'DELETE', path: `${path}/lockwarden` });
    logDuration('missing endpoints found', await until(() => linesOf('canary not proven', from).length > 0));
    expect(linesOf('canary not proven', from)).toMatchObject([{ cause: 'noEndpoints' }]);
    await client.request({ method: 'DELETE', path: `${servicePath}/lockwarden` });
    // The servers of other tests would take a leftover configuration for an installation.
    await server.stop();
    await client.request({ method: 'DELETE', path: configurationPath });
  });

  test.for(['all', 'new'] as const)(
    'a path that is blocked for %s connections, and the recovery',
    async (which) => {
      const [port = 0] = await freePorts(1);
      const proxy = await FaultyProxy.start(`https://127.0.0.1:${port}`, { noDelay: false });
      try {
        const { linesOf, lines, metric, server } = await startProven({
          port,
          webhookUrl: `https://127.0.0.1:${proxy.port}`,
        });
        const from = lines.length;
        if (which === 'new') proxy.dropNew();
        else proxy.drop();
        const foundMs = await until(() => linesOf('canary not proven', from).length > 0);
        logDuration('blocked path found', foundMs);
        expect(foundMs).toBeLessThan(foundWithinMs);
        expect(linesOf('canary not proven', from)).toMatchObject([{ cause: 'timeout' }]);
        expect(await metric('lockwarden_canary_proven')).toBe(0);
        expect(server.readiness.ready).toBe(true);
        proxy.pass();
        logDuration('open path found', await until(() => linesOf('canary proven', from).length > 0));
        expect(await metric('lockwarden_canary_proven')).toBe(1);
        await proxy.close();
        const causes = () =>
          linesOf('canary not proven', from)
            .map(({ cause }) => cause)
            .join(' ');
        const closedMs = await until(() => causes().includes('refused'));
        logDuration('closed port found', closedMs);
        expect(closedMs).toBeLessThan(foundWithinMs);
        // Closing the port cuts off a call that is under way.
        expect(causes()).toMatch(/^timeout (?:callFailed )?refused$/);
      } finally {
        await proxy.close();
      }
    },
  );
});

test('a canary that fails open needs no entry for Leases that fails closed, and still names the cause', async () => {
  const [port = 0] = await freePorts(1);
  const proxy = await FaultyProxy.start(`https://127.0.0.1:${port}`, { noDelay: false });
  try {
    const webhookUrl = `https://127.0.0.1:${proxy.port}`;
    const { linesOf, lines } = await startProven({ port, webhookUrl, canaryFailsOpen: true });
    const entries = listAt(await getObject(client, configurationPath), 'webhooks');
    const closed = entries.filter((each) => textAt(each, 'failurePolicy') === 'Fail');
    expect(closed).toMatchObject([{ rules: [{ resources: ['configmaps'] }] }]);

    const from = lines.length;
    proxy.drop();
    expect(await until(() => linesOf('canary not proven', from).length > 0)).toBeLessThan(foundWithinMs);
    expect(linesOf('canary not proven', from)).toMatchObject([{ cause: 'timeout' }]);
    expect(await new CanaryLeaseClient(client, ownNamespace).probe()).toMatchObject({ cause: 'timeout' });
    // The entry that fails closed must not keep replicas from writing their ConfigMaps.
    expect(await failureOf(own.post('configmaps', lease, {}))).toBeNull();
    proxy.pass();
    proxy.hangUp();
    await until(() => linesOf('canary proven', from).length > 0);
  } finally {
    await proxy.close();
  }
});
