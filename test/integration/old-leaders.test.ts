/** Leaders that were there before lockwarden, on a real API server and with the permissions of the manifests. */
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, inject, onTestFinished, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import type { KubeError } from '../../src/kube-client/errors.ts';
import { objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { reportPodRunning, writePodKubeconfig } from '../../src/extras/demo/cluster.ts';
import { CandidateProcess } from '../../src/sandbox/candidate-process.ts';
import { holderChangedLogMessage } from '../../src/webhook/log/record.ts';
import { objectsIn } from '../../tools/render.ts';
import { failureOf, microTime } from '../support/kube-client/cluster.ts';
import { files, read } from '../project/style/tree.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { startCluster } from './support/cluster.ts';
import { Applier, kubeconfigOfServiceAccount } from './support/manifests.ts';
import { releasing, untilRenewed } from './support/pod-elector.ts';
import { bindClusterRole, clientFor, createPolicy, mergePatch } from './support/requests.ts';
import { onAnyPort, startServe, untilInCharge, type ServeProcess } from './support/serve-process.ts';

const account = { namespace: 'lockwarden-system', name: 'lockwarden' };
const manifests = [
  'manifests/install.yaml',
  ...files('manifests/components/failover/*.yaml').filter((path) => !path.endsWith('/kustomization.yaml')),
];
/** LIMIT: an API server takes minutes to start on a machine that runs other tests, too. */
const setupMs = 400_000;
/** No lease expires during the tests. */
const leaseDurationSeconds = 3_600;
const annotation = 'control-plane.alpha.kubernetes.io/leader';
const resources = ['leases', 'configmaps', 'endpoints'] as const;
const podNames = {
  leader: 'orders-7d4b9c8f6d-x2k9p',
  thief: 'orders-7d4b9c8f6d-q8z4m',
  dying: 'fast-7d4b9c8f6d-x2k9p',
};

/** A pod that writes the three kinds of lock as client-go does. Each write resolves to the rejection, or to null. */
class Writer {
  readonly client: KubeClient;
  readonly identity: string;

  constructor(kubeconfig: string, host: string) {
    this.client = clientFor(kubeconfig);
    this.identity = `${host}_${randomUUID()}`;
  }

  create(resource: string, name: string): Promise<KubeError | null> {
    const body = withRecord(resource, { metadata: { name } }, recordFor(resource, this.identity));
    return failureOf(this.client.request({ method: 'POST', path: pathOf(resource), body }));
  }

  async write(resource: string, name: string, holder: string, seconds?: number): Promise<KubeError | null> {
    const path = `${pathOf(resource)}/${name}`;
    const stored = objectAt((await this.client.request({ method: 'GET', path })).body);
    const body = withRecord(resource, stored, recordFor(resource, holder, seconds));
    return failureOf(this.client.request({ method: 'PUT', path, body }));
  }

  delete(resource: string, name: string): Promise<KubeError | null> {
    return failureOf(this.client.request({ method: 'DELETE', path: `${pathOf(resource)}/${name}` }));
  }
}

function pathOf(resource: string): string {
  const group = resource === 'leases' ? '/apis/coordination.k8s.io/v1' : '/api/v1';
  return `${group}/namespaces/${team.name}/${resource}`;
}

function recordFor(resource: string, holderIdentity: string, seconds = leaseDurationSeconds): JsonObject {
  const now = resource === 'leases' ? microTime() : microTime().replace(/\.\d+/, '');
  return { holderIdentity, leaseDurationSeconds: seconds, acquireTime: now, renewTime: now };
}

function withRecord(resource: string, object: JsonObject, record: JsonObject): JsonObject {
  if (resource === 'leases') return { ...object, spec: record };
  const annotations = { [annotation]: JSON.stringify(record) };
  return { ...object, metadata: { ...objectAt(object, 'metadata'), annotations } };
}

let controlPlane: ControlPlane;
let client: KubeClient;
let team: TestNamespace;
let lockwarden: ServeProcess;
let leader: Writer;
let thief: Writer;
let dying: Writer;
let onHostNetwork: Writer;
let elector: CandidateProcess;

async function writer(pod: string, host = pod): Promise<Writer> {
  return new Writer((await team.pod(pod, 'candidate')).kubeconfig, host);
}

/** Starts a replica, and waits until it is called and the pods of these locks are among the shared facts. */
async function install(locks: readonly string[]): Promise<void> {
  const kubeconfig = await kubeconfigOfServiceAccount(controlPlane, client);
  lockwarden = startServe({ kubeconfig, args: [...onAnyPort, '--leader-elect'] });
  await untilInCharge(client);
  const facts = {
    path: `/api/v1/namespaces/${account.namespace}/configmaps`,
    query: { labelSelector: 'app.kubernetes.io/managed-by=lockwarden,lockwarden.dev/component=facts' },
  };
  await vi.waitFor(
    async () => {
      const shared = JSON.stringify((await client.request({ method: 'GET', ...facts })).body);
      expect(locks.filter((lock) => !shared.includes(`${lock.replace('/', `/${team.name}/`)} [`))).toEqual(
        [],
      );
    },
    { timeout: 30_000, interval: 250 },
  );
}

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  team = await createTestNamespace(controlPlane.kubeconfig, 'team');
  await team.serviceAccount('candidate');
  [leader, thief, dying, onHostNetwork] = await Promise.all([
    writer(podNames.leader),
    writer(podNames.thief),
    writer(podNames.dying),
    writer('agent-x2k9p', 'node-1'),
  ]);
  for (const resource of resources)
    for (const name of ['kept', 'deleted']) expect(await leader.create(resource, name)).toBeNull();
  expect(await onHostNetwork.create('leases', 'host')).toBeNull();
  expect(await dying.create('leases', 'fast')).toBeNull();
  elector = new CandidateProcess({
    binary: inject('elector'),
    kubeconfig: (await team.pod('client-go-0', 'candidate')).kubeconfig,
    namespace: team.name,
    name: 'client-go',
    identity: `client-go-0_${randomUUID()}`,
    leaseDurationMs: 120_000,
    renewDeadlineMs: 100_000,
    retryPeriodMs: 1_000,
    releaseOnCancel: true,
  });
  await elector.until('started-leading');

  const applier = new Applier(client);
  for (const object of manifests.flatMap((path) => objectsIn(read(path)))) await applier.apply(object);
  const role = 'lockwarden-failover';
  await bindClusterRole(client, { name: role, namespace: team.name }, role, account);
  const spec = { match: { names: ['fast'] }, deadHolder: { action: 'Release' } };
  await createPolicy(client, { name: 'failover', namespace: team.name }, spec);
  const ofEachKind = ['lease', 'configmap', 'endpoints'].flatMap((kind) => [
    `${kind}/kept`,
    `${kind}/deleted`,
  ]);
  await install([...ofEachKind, 'lease/fast', 'lease/client-go']);
}, setupMs);

afterAll(async () => {
  await Promise.all([elector.kill(), lockwarden.kill()]);
  for (const each of [leader, thief, dying, onHostNetwork]) each.client.close();
  client.close();
  await controlPlane.stop();
});

describe.each(resources)('an old leader of %s', (resource) => {
  test('is not released or cut short, also by a thief that has renewed, and can release its lock', async () => {
    expect((await thief.write(resource, 'kept', '', 1))?.message).toContain('U11 ForeignRelease');
    expect((await thief.write(resource, 'kept', leader.identity, 1))?.message).toContain('U6 ForeignRelease');
    expect(await thief.write(resource, 'kept', leader.identity)).toBeNull();
    expect((await thief.write(resource, 'kept', '', 1))?.message).toContain('U11 ForeignRelease');
    expect(await leader.write(resource, 'kept', '', 1)).toBeNull();
    expect(await thief.write(resource, 'kept', thief.identity)).toBeNull();
  });

  test('keeps its lock’s name after a deletion', async () => {
    expect(await thief.delete(resource, 'deleted')).toBeNull();
    expect((await thief.create(resource, 'deleted'))?.message).toContain('C3 PrematureRecreation');
    expect(await leader.create(resource, 'deleted')).toBeNull();
  });
});

test('an old leader on the host network releases its lock, also after a thief has renewed it', async () => {
  expect(await thief.write('leases', 'host', onHostNetwork.identity)).toBeNull();
  expect(await onHostNetwork.write('leases', 'host', '', 1)).toBeNull();
});

test('client-go leads on through the installation and a theft, and releases its lock when it stops', async () => {
  const release = {
    method: 'PATCH',
    path: `${pathOf('leases')}/client-go`,
    contentType: 'application/merge-patch+json',
  } as const;
  const rejection = await failureOf(
    thief.client.request({ ...release, body: { spec: { holderIdentity: '' } } }),
  );
  expect(rejection?.message).toContain('U11 ForeignRelease');
  expect(elector.events.map(({ event }) => event)).not.toContain('stopped-leading');
  await untilRenewed(team, 'client-go');
  await expect(elector.stop()).resolves.toBe(0);
  const { body } = await client.request({ method: 'GET', path: release.path });
  expect(textAt(body, 'spec', 'holderIdentity')).toBe('');
});

test('the long lease of an old leader is released when its pod ends and is removed', async () => {
  // A policy covers a lock from its next renewal on. The API server does not send that to lockwarden.
  await mergePatch(dying.client, `${pathOf('leases')}/fast`, { spec: { renewTime: microTime() } });
  const path = `/api/v1/namespaces/${team.name}/pods/${podNames.dying}`;
  await client.request({
    method: 'POST',
    path: `${path}/binding`,
    body: { metadata: { name: podNames.dying }, target: { name: 'node-1' } },
  });
  await client.request({ method: 'DELETE', path });
  const terminated = { containerID: 'containerd://1', exitCode: 0, finishedAt: new Date().toISOString() };
  const container = { name: 'candidate', image: 'candidate', imageID: '', ready: false, restartCount: 0 };
  const status = { phase: 'Succeeded', containerStatuses: [{ ...container, state: { terminated } }] };
  await mergePatch(client, `${path}/status`, { status });
  await client.request({ method: 'DELETE', path, body: { gracePeriodSeconds: 0 } });
  const released = await lockwarden.untilLine('lock released for its dead holder');
  expect(released).toMatchObject({ lock: `lease/${team.name}/fast`, proof: 'PodEnded' });
}, 60_000);

test('a lock that changed hands while no replica ran is protected by the next replica', async () => {
  await lockwarden.kill();
  expect(await thief.create('leases', 'unseen')).toBeNull();
  await install(['lease/unseen']);
  expect((await leader.write('leases', 'unseen', '', 1))?.message).toContain('U11 ForeignRelease');
}, 120_000);

/** Starts client-go in a new pod of a DaemonSet. It goes by its node's name, as kube-vip does, and releases as client-go 0.36 does. */
async function startAgent(name: string, nodeName: string): Promise<CandidateProcess> {
  const namespace = team.name;
  const spec = { nodeName, serviceAccountName: 'candidate', containers: [{ name: 'main', image: 'none' }] };
  const { metadata } = await team.admin.core.createNamespacedPod({
    namespace,
    body: { metadata: { name }, spec },
  });
  await reportPodRunning(client, name, { namespace });
  const pod = { namespace, name, uid: metadata?.uid ?? '' };
  const { signal } = new AbortController();
  const kubeconfig = await writePodKubeconfig(controlPlane, client, { pod, account: 'candidate', signal });
  const options = { ...releasing, binary: inject('elector'), kubeconfig, namespace, name: 'address' };
  const agent = new CandidateProcess({ ...options, identity: nodeName, command: ['--blind-release'] });
  onTestFinished(() => agent.kill());
  return agent;
}

test(
  'under node names, a frozen leader cannot free its successor’s lock, and restarts hand over at once',
  { tags: 'trial' },
  async () => {
    const lease = async () =>
      (await team.admin.coordination.readNamespacedLease({ namespace: team.name, name: 'address' })).spec;
    const violations = () =>
      lockwarden.lines.filter(({ name, msg }) => name === 'address' && msg !== holderChangedLogMessage);
    // No replica sees the first leader take the lock, so only its successor's pod can tell against it.
    await lockwarden.kill();
    const frozen = await startAgent('vip-bbbbb', 'node-1');
    await frozen.until('started-leading');
    await install([]);
    let current = await startAgent('vip-ccccc', 'node-2');
    await current.untilFollowing('node-1');

    frozen.pause();
    await current.until('started-leading');
    await untilRenewed(team, 'address');
    const { acquireTime } = (await lease()) ?? {};
    await frozen.stop();
    expect(frozen.events.map(({ error }) => error).join()).toContain('U11 ForeignRelease');
    await untilRenewed(team, 'address');
    expect(await lease()).toMatchObject({ holderIdentity: 'node-2', acquireTime });
    expect(current.events.map(({ event }) => event)).not.toContain('stopped-leading');

    const violationsBefore = violations();
    expect(violationsBefore).not.toEqual([]);
    for (const [pod, node] of [
      ['vip-ddddd', 'node-1'],
      ['vip-fffff', 'node-2'],
    ] as const) {
      const next = await startAgent(pod, node);
      await next.untilFollowing(current.identity);
      await untilRenewed(team, 'address');
      await expect(current.stop()).resolves.toBe(0);
      const [stopped, started] = await Promise.all([
        current.until('stopped-leading'),
        next.until('started-leading'),
      ]);
      expect(Date.parse(started.at) - Date.parse(stopped.at)).toBeLessThan(
        (releasing.leaseDurationMs * 2) / 3,
      );
      expect([...current.events, ...next.events].filter(({ error }) => error?.includes('denied'))).toEqual(
        [],
      );
      current = next;
    }
    expect(violations()).toEqual(violationsBefore);
  },
);
