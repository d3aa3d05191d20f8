/**
 * Installs and removes lockwarden in any order, repeatedly and partially, with the replicas that the Deployment would run. Writes
 * of locks and namespaces are never blocked, lockwarden starts once all objects exist, and only its anchor stays behind.
 */
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { formatMicroTime } from '../../src/core/locks/recorded-time.ts';
import { anchorName } from '../../src/webhook/registration/anchors.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { objectsIn } from '../../tools/render.ts';
import { failureOf, Namespace } from '../support/kube-client/cluster.ts';
import { read } from '../project/style/tree.ts';
import { configurationPath } from './support/authority.ts';
import { minorVersion } from './support/binaries.ts';
import { startCluster } from './support/cluster.ts';
import { isTrial } from '../support/effort.ts';
import { Load } from './support/load.ts';
import {
  Applier,
  describeObject,
  kubeconfigOfServiceAccount,
  namespaceController,
} from './support/manifests.ts';
import { ownLeaseMs, ownNamespace, ReplicaSet } from './support/replica-set.ts';
import { nameOf } from './support/requests.ts';
import { untilCalled } from './support/serve-process.ts';

const install = objectsIn(read('manifests/install.yaml'));
const configurationName = 'ValidatingWebhookConfiguration/lockwarden';
const namespaceName = `Namespace/${ownNamespace}`;
/** LIMIT: back-offs are capped at ten seconds, and a busy machine adds to that. */
const patience = { timeout: 60_000, interval: 100 };
const timeout = 180_000;

let controlPlane: ControlPlane;
let client: KubeClient;
let controller: KubeClient;
let applier: Applier;
let replicas: ReplicaSet | null = null;
let load: Load;
let namespaces: NamespaceLoad;

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  controller = await namespaceController(controlPlane, client);
  applier = new Applier(client);
  await Namespace.create(client, 'team');
  load = new Load(client, 'team', { workers: 1, pauseMs: 20 });
  namespaces = new NamespaceLoad(client);
});

afterEach(async () => {
  await replicas?.close();
  replicas = null;
});

afterAll(async () => {
  await Promise.all([load.stop(), namespaces.stop()]);
  client.close();
  controller.close();
  await controlPlane.stop();
});

/** Creates a namespace in a dry run, again and again. */
class NamespaceLoad {
  readonly failures: string[] = [];
  done = 0;
  #stopped = false;
  readonly #working: Promise<void>;

  constructor(client: KubeClient) {
    this.#working = this.#work(client);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#working;
  }

  async #work(client: KubeClient): Promise<void> {
    while (!this.#stopped) {
      const body = { metadata: { name: `probe-${this.done}` } };
      const query = { dryRun: 'All' };
      const failure = await failureOf(
        client.request({ method: 'POST', path: '/api/v1/namespaces', query, body }),
      );
      if (failure !== null) this.failures.push(failure.message);
      this.done += 1;
      await sleep(50);
    }
  }
}

/** Uses a seeded linear congruential generator, so that a failing order can be reproduced. */
function shuffled<T>(items: readonly T[], seed: number): readonly T[] {
  let state = seed;
  const next = (): number => (state = (state * 1_103_515_245 + 12_345) % 2 ** 31) / 2 ** 31;
  return items
    .map((item) => ({ item, at: next() }))
    .sort((one, other) => one.at - other.at)
    .map(({ item }) => item);
}

/** Applies the objects in order and continues after failures, like kubectl. Returns those that failed. */
async function apply(objects: readonly JsonObject[]): Promise<readonly string[]> {
  const failed: string[] = [];
  for (const object of objects) {
    const failure = await failureOf(applier.apply(object));
    // The only acceptable failure is a namespace that does not exist yet.
    if (failure !== null && failure.kind !== 'not-found') throw failure;
    if (failure !== null) failed.push(describeObject(object));
    await runPods();
  }
  return failed;
}

/** Starts the replicas as soon as the Deployment and its ServiceAccount exist. */
async function runPods(): Promise<void> {
  if (replicas !== null) return;
  const own = `namespaces/${ownNamespace}`;
  for (const path of [
    `/apis/apps/v1/${own}/deployments/lockwarden`,
    `/api/v1/${own}/serviceaccounts/lockwarden`,
  ]) {
    if ((await failureOf(client.request({ method: 'GET', path }))) !== null) return;
  }
  replicas = await ReplicaSet.create({
    kubeconfig: await kubeconfigOfServiceAccount(controlPlane, client),
    client,
    withNamespace: false,
  });
  await replicas.start(2);
}

async function untilUp(): Promise<void> {
  await replicas?.untilReady();
  await untilCalled(client);
}

/** The anchor stays, as after `helm uninstall`. Without it, the next installation would have no stand-in. */
function isRemoved(object: JsonObject): boolean {
  return nameOf(object) !== anchorName;
}

/**
 * Deletes the objects in order. Some may have been deleted with their namespace already. CRDs that are kept go at a second try, and it
 * resolves to their names.
 */
async function remove(objects: readonly JsonObject[]): Promise<readonly string[]> {
  const kept: JsonObject[] = [];
  for (const object of objects.filter(isRemoved)) {
    const failure = await failureOf(applier.delete(object));
    if (failure?.message.includes('lockwarden-keep-policies') === true) kept.push(object);
    else if (failure !== null && failure.kind !== 'not-found') throw failure;
    if (describeObject(object) === namespaceName) await emptyNamespace();
  }
  for (const crd of kept) await vi.waitFor(() => applier.delete(crd), patience);
  return kept.map(nameOf);
}

const collections = [
  '/api/v1:configmaps,secrets,services,serviceaccounts,resourcequotas',
  '/apis/apps/v1:deployments',
  '/apis/coordination.k8s.io/v1:leases',
  '/apis/events.k8s.io/v1:events',
  '/apis/networking.k8s.io/v1:networkpolicies',
  '/apis/policy/v1:poddisruptionbudgets',
  '/apis/rbac.authorization.k8s.io/v1:rolebindings,roles',
].flatMap((each) => {
  const [group = '', plurals = ''] = each.split(':');
  return plurals.split(',').map((plural) => `${group}/namespaces/${ownNamespace}/${plural}`);
});

/** Empties and finalizes the namespace, because no namespace controller runs here. */
async function emptyNamespace(): Promise<void> {
  for (const collection of collections) {
    const { body } = await client.request({ method: 'GET', path: collection });
    for (const item of listAt(body, 'items')) {
      const metadata = objectAt(item, 'metadata');
      // INVARIANT: lockwarden's objects can be deleted without lockwarden.
      expect(listAt(metadata, 'finalizers')).toEqual([]);
      const path = `${collection}/${textAt(metadata, 'name')}`;
      const failure = await failureOf(controller.request({ method: 'DELETE', path }));
      if (failure !== null && failure.kind !== 'not-found') throw failure;
    }
  }
  const path = `/api/v1/namespaces/${ownNamespace}`;
  const { body } = await client.request({ method: 'GET', path });
  const finalized = { ...(body as JsonObject), spec: { finalizers: [] } };
  await client.request({ method: 'PUT', path: `${path}/finalize`, body: finalized });
  expect(await failureOf(client.request({ method: 'GET', path }))).toMatchObject({ kind: 'not-found' });
}

/** Expects that all objects are gone, and that the running replicas do not recreate them. */
async function expectNothingLeft(): Promise<void> {
  // LIMIT: longer than an election, since a new leader might recreate an object.
  await sleep(ownLeaseMs + 1_000);
  for (const object of install.filter(isRemoved)) {
    // A CRD disappears only after all its resources have been deleted.
    await vi.waitFor(async () => {
      const failure = await failureOf(applier.get(object));
      expect(failure?.kind, describeObject(object)).toBe('not-found');
    }, patience);
  }
}

function expectNothingBlocked(): void {
  expect(load.failures).toEqual([]);
  expect(namespaces.failures).toEqual([]);
}

/** Expects that both loads make progress, and that none of their writes has failed. */
async function expectProgress(): Promise<void> {
  const before = [load.calls, namespaces.done];
  await vi.waitFor(() => {
    expect(load.calls).toBeGreaterThan((before[0] ?? 0) + 5);
    expect(namespaces.done).toBeGreaterThan((before[1] ?? 0) + 5);
  }, patience);
  expectNothingBlocked();
}

const plainOrders = [
  ['in file order', install, install.toReversed()],
  ['backwards', install.toReversed(), install],
] as const;
const shuffledOrders = [1, 2].map(
  (seed) => [`shuffled (${seed})`, shuffled(install, seed), shuffled(install, seed + 100)] as const,
);
const orders = [...plainOrders, ...(isTrial ? shuffledOrders : [])];

describe.each(orders)('the objects %s', (_, applied, removed) =>
  test('are applied, take effect, and are deleted while replicas still run', { timeout }, async () => {
    const failed = await apply(applied);
    expectNothingBlocked();
    const at = applied.findIndex((object) => describeObject(object) === namespaceName);
    const isIn = (object: JsonObject): boolean => objectAt(object, 'metadata')['namespace'] !== undefined;
    expect(failed).toEqual(applied.slice(0, at).filter(isIn).map(describeObject));
    // The second apply succeeds completely, and the third changes nothing.
    expect(await apply(applied)).toEqual([]);
    await untilUp();
    const { body: before } = await client.request({ method: 'GET', path: configurationPath });
    expect(await apply(applied)).toEqual([]);
    const { body: after } = await client.request({ method: 'GET', path: configurationPath });
    expect(listAt(before, 'webhooks').length).toBeGreaterThan(1);
    expect(objectAt(after, 'metadata')['resourceVersion']).toBe(
      objectAt(before, 'metadata')['resourceVersion'],
    );
    await expectProgress();
    await remove(removed);
    await expectNothingLeft();
    await expectProgress();
  }),
);

describe('in an emergency', () => {
  test(
    'a deleted registration stays deleted until the manifests are applied again',
    { timeout },
    async () => {
      await apply(install);
      await untilUp();
      await client.request({ method: 'DELETE', path: configurationPath });
      const logged = await Promise.any(
        (replicas?.replicas ?? []).map(({ process }) => process.untilLine('webhook configuration missing')),
      );
      expect(logged['reason']).toContain('install lockwarden again');
      // LIMIT: long enough for a few checks by the leader and one attempt of the canary.
      await sleep(4_000);
      expect(await failureOf(client.request({ method: 'GET', path: configurationPath }))).toMatchObject({
        kind: 'not-found',
      });
      const lines = (replicas?.replicas ?? []).flatMap(({ process }) => process.lines);
      expect(lines.filter(({ msg }) => msg === 'webhook configuration missing')).toHaveLength(1);
      for (const { process } of replicas?.replicas ?? []) {
        const { status, text } = await process.get('/readyz?verbose');
        expect(status).toBe(200);
        expect(text).toContain('[~]webhook');
      }
      await expectProgress();
      await apply(install.filter((object) => describeObject(object) === configurationName));
      await untilCalled(client);
      await remove(install.toReversed());
    },
  );

  test('without its CRDs lockwarden uses the built-in defaults', { timeout }, async () => {
    const without = install.filter((object) => textAt(object, 'kind') !== 'CustomResourceDefinition');
    await apply(without);
    await untilUp();
    await expectProgress();
    await remove(without.toReversed());
  });
});

// This comes last, because it leaves the API server with a frozen view of Leases.
test('`kubectl delete -f` spares the CRDs once, and the next installation works', { timeout }, async () => {
  await apply(install);
  await untilUp();
  await vi.waitFor(async () => expect(await theft()).toContain('admission webhook'), patience);
  expect(await remove(install)).toEqual([
    'clusterlockpolicies.lockwarden.dev',
    'lockpolicies.lockwarden.dev',
  ]);
  for (const anchor of install.filter((object) => !isRemoved(object))) await applier.delete(anchor);
  await expectNothingLeft();
  expect(await theft()).toBe('passed');
  await replicas?.close();
  replicas = null;

  await apply(install);
  await untilUp();
  // Later API servers may still find the heartbeat.
  if (minorVersion < 37) await vi.waitFor(() => expect(logs()).toContain('has a frozen view'), patience);
  await vi.waitFor(async () => expect(await theft()).toContain('admission webhook'), patience);
  await expectProgress();
});

const logs = (): string => (replicas?.replicas ?? []).map(({ process }) => process.output).join('');

/** The API server's answer to the theft of a new lock. */
async function theft(): Promise<string> {
  const path = '/apis/coordination.k8s.io/v1/namespaces/default/leases';
  const spec = { holderIdentity: 'alice', leaseDurationSeconds: 600, renewTime: formatMicroTime(Date.now()) };
  const created = await client.request({
    method: 'POST',
    path,
    body: { metadata: { generateName: 'lock-' }, spec },
  });
  const body = { ...objectAt(created.body), spec: { ...spec, holderIdentity: 'bob' } };
  const failure = await failureOf(client.request({ method: 'PUT', path: `${path}/${nameOf(body)}`, body }));
  return failure?.message ?? 'passed';
}

test('nothing was ever blocked', { timeout }, async () => {
  await vi.waitFor(() => expect(load.calls).toBeGreaterThan(500), patience);
  expectNothingBlocked();
});
