/** The README's way from audit-only to enforcing. The test plays the Deployment's controller and the kubelet. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { getOrThrow, patch } from '../../src/kube-client/requests.ts';
import { objectsIn } from '../../tools/render.ts';
import { isInstalled } from '../../tools/run.ts';
import { filesOnPage, read, root } from '../project/style/tree.ts';
import { createTestNamespace, type TestNamespace } from '../support/identities.ts';
import { failureOf, microTime } from '../support/kube-client/cluster.ts';
import { createCandidate, type Candidate } from './support/candidate.ts';
import { startCluster, type Cluster } from './support/cluster.ts';
import { patience } from './support/installation.ts';
import { runKubelet } from './support/kubelet.ts';
import { Applier, kubeconfigOfServiceAccount } from './support/manifests.ts';
import { ReplicaSet } from './support/replica-set.ts';
import { mergePatch, ownNamespace } from './support/requests.ts';
import { runLockwarden } from './support/serve-process.ts';
import { deploymentPlace } from '../../src/inspect/cluster/reading/installation.ts';

async function install({ controlPlane }: Cluster, flag: string, ...more: string[]): Promise<void> {
  expect(read('docs/install.md')).toContain(`lockwarden install ${flag}`);
  const env = { ...process.env, KUBECONFIG: controlPlane.kubeconfig };
  const args = [join(root, 'bin/lockwarden.js'), 'install', flag, ...more];
  const running = promisify(execFile)(process.execPath, args, { env });
  onTestFinished(() => void running.child.kill());
  await running;
}

/** Reports this and the next few generations as rolled out. */
async function finishRollouts(client: KubeClient): Promise<void> {
  const place = deploymentPlace(ownNamespace);
  const replicas = (await getOrThrow(client, place)).spec!.replicas!;
  const status = {
    observedGeneration: 9,
    replicas,
    updatedReplicas: replicas,
    readyReplicas: replicas,
    availableReplicas: replicas,
  };
  await patch(client, { ...place, subresource: 'status' }, { status });
}

async function runReplica({ controlPlane, client }: Cluster, args: readonly string[] = []): Promise<void> {
  await vi.waitFor(() => finishRollouts(client), patience);
  const kubeconfig = await kubeconfigOfServiceAccount(controlPlane, client);
  const replicas = await ReplicaSet.create({ kubeconfig, client, args, withNamespace: false });
  onTestFinished(() => replicas.close());
  const state = { running: { startedAt: new Date().toISOString() } };
  const { name, process } = (await replicas.start(1))[0]!;
  onTestFinished(await runKubelet(client, [name], () => process.output));
  const status = { containerStatuses: [{ name: 'lockwarden', state }] };
  await mergePatch(client, `/api/v1/namespaces/${ownNamespace}/pods/${name}/status`, { status });
}

/** Resolves to the rejection of the next leader, or to null. */
async function handOver(lock: string, from: Candidate, to: Candidate, leaseDurationSeconds: number) {
  await from.locks.patch('leases', lock, 'merge', { spec: { holderIdentity: null } });
  const now = microTime();
  const spec = { holderIdentity: to.name, leaseDurationSeconds, acquireTime: now, renewTime: now };
  return (await failureOf(to.locks.patch('leases', lock, 'merge', { spec })))?.message ?? null;
}

test.runIf(isInstalled('kubectl'))(
  'the answer is no until all clients fit, and then they go on leading',
  { tags: 'trial', timeout: 300_000 },
  async () => {
    const cluster = await startCluster();
    const { controlPlane, client } = cluster;
    onTestFinished(() => controlPlane.stop());
    onTestFinished(() => client.close());
    await Promise.all([install(cluster, '--audit-only'), runReplica(cluster)]);
    const installedMs = Date.now();
    const expectAnswer = (code: number, text: RegExp) =>
      vi.waitFor(async () => {
        const since = `--since=${Math.ceil((Date.now() - installedMs) / 1_000)}s`;
        const result = await runLockwarden(['review', '--may-enforce', since], {
          KUBECONFIG: controlPlane.kubeconfig,
        });
        expect(result.stdout, result.stderr).toMatch(text);
        expect(result.code).toBe(code);
      }, patience);

    const namespace = await createTestNamespace(controlPlane.kubeconfig, 'shop');
    await namespace.serviceAccount('app');
    const a = await createCandidate(namespace, 'app', 'a');
    const b = await createCandidate(namespace, 'app', 'b');
    onTestFinished(() => [a, b].forEach((each) => each.close()));
    expect([await a.create('orders', 60), await a.create('orders-slow', 600)]).toEqual([null, null]);
    const { text } = filesOnPage('README.md').find(({ name }) => name === 'orders.yaml')!;
    for (const policy of objectsIn(text.replace('namespace: default', `namespace: ${namespace.name}`)))
      await new Applier(client).apply(policy);
    await expectAnswer(3, /^No: .* 1 lock\.[^]*orders-slow .*600 s is more than 60 s/);

    expect(await handOver('orders-slow', a, b, 60)).toBeNull();
    await expectAnswer(0, /^Yes/);
    await install(cluster, '--no-audit-only');

    let attempts = 0;
    await vi.waitFor(async () => {
      const rejection = await a.create(`orders-${(attempts += 1)}`, 600);
      expect(rejection?.message).toContain('LeaseDurationOutOfBounds');
    }, patience);
    expect([await handOver('orders', a, b, 60), await handOver('orders-slow', b, a, 60)]).toEqual([
      null,
      null,
    ]);
    expect((await a.take('orders'))?.message).toContain('PrematureTakeover');
    expect(await handOver('orders-slow', a, b, 600)).toContain('LeaseDurationOutOfBounds');
  },
);

/** Creates a user who has only the permissions that docs/reference/permissions.md lists for the command. Resolves to its kubeconfig. */
async function createReviewer(namespace: TestNamespace): Promise<string> {
  const name = 'reviewer';
  await namespace.serviceAccount(name, []);
  const { rbac } = namespace.admin;
  const metadata = { name };
  const subjects = [{ kind: 'ServiceAccount', name, namespace: namespace.name }];
  const bindingTo = (kind: string) => ({
    metadata,
    subjects,
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind, name },
  });
  const everywhere = [
    { apiGroups: [''], resources: ['namespaces', 'configmaps', 'endpoints'], verbs: ['list'] },
    { apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['list'] },
    { apiGroups: ['lockwarden.dev'], resources: ['lockpolicies', 'clusterlockpolicies'], verbs: ['list'] },
  ];
  const own = [
    { apiGroups: [''], resources: ['pods'], verbs: ['list'] },
    { apiGroups: [''], resources: ['pods/log'], verbs: ['get'] },
    { apiGroups: [''], resources: ['configmaps'], resourceNames: ['lockwarden-summary'], verbs: ['get'] },
  ];
  await rbac.createClusterRole({ body: { metadata, rules: everywhere } });
  await rbac.createClusterRoleBinding({ body: bindingTo('ClusterRole') });
  await rbac.createNamespacedRole({ namespace: ownNamespace, body: { metadata, rules: own } });
  await rbac.createNamespacedRoleBinding({ namespace: ownNamespace, body: bindingTo('Role') });
  return (await namespace.unbound(name)).kubeconfig;
}

test.runIf(isInstalled('kubectl'))(
  'under leases-only, the documented permissions are enough for a yes',
  { tags: 'trial', timeout: 300_000 },
  async () => {
    const cluster = await startCluster();
    const { controlPlane, client } = cluster;
    onTestFinished(() => controlPlane.stop());
    onTestFinished(() => client.close());
    await Promise.all([
      install(cluster, '--audit-only', '--component=leases-only'),
      runReplica(cluster, ['--leases-only']),
    ]);
    const installedMs = Date.now();
    const namespace = await createTestNamespace(controlPlane.kubeconfig, 'shop');
    const KUBECONFIG = await createReviewer(namespace);
    await namespace.serviceAccount('app');
    const leader = await createCandidate(namespace, 'app', 'a');
    const standby = await createCandidate(namespace, 'app', 'b');
    onTestFinished(() => [leader, standby].forEach((each) => each.close()));
    const { text } = filesOnPage('README.md').find(({ name }) => name === 'orders.yaml')!;
    for (const policy of objectsIn(text.replace('namespace: default', `namespace: ${namespace.name}`)))
      await new Applier(client).apply(policy);
    expect(await leader.create('orders', 60)).toBeNull();
    expect(await handOver('orders', leader, standby, 60)).toBeNull();

    await vi.waitFor(async () => {
      const since = `--since=${Math.ceil((Date.now() - installedMs) / 1_000)}s`;
      const { stdout, stderr, code } = await runLockwarden(['review', '--may-enforce', since], {
        KUBECONFIG,
      });
      expect(stdout, stderr).toMatch(/^Yes[^]*Not included: ConfigMap and Endpoints locks, because/);
      expect(code).toBe(0);
    }, patience);
  },
);
