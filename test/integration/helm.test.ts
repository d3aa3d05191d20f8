/** The life of a Helm release on a real API server, with a leader that writes to the release's objects. It runs with the `helm` in PATH. */
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { KubeClient } from '../../src/kube-client/client.ts';
import { patch } from '../../src/kube-client/requests.ts';
import { namespaces } from '../../src/kube-client/resources.ts';
import { findOwnNamespace } from '../../src/inspect/cluster/reading/own-namespace.ts';
import { listAt, textAt } from '../../src/general/json.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { prometheusPatches } from '../../src/commands/install/patches.ts';
import { helm } from '../../tools/helm.ts';
import { objectsIn, renderedWith } from '../../tools/render.ts';
import { failureOf, microTime, Namespace } from '../support/kube-client/cluster.ts';
import { root } from '../project/style/tree.ts';
import { isInHistory, lastReleaseWithoutScopes } from '../support/releases.ts';
import { noScope, underFormerCrd } from '../support/scope.ts';
import { startCluster } from './support/cluster.ts';
import { installCrds } from './support/crds.ts';
import { foreignCrds } from './support/foreign-crds.ts';
import { ReplicaSet } from './support/replica-set.ts';
import { configurationPath, getObject } from './support/requests.ts';
import { runLockwarden } from './support/serve-process.ts';

const chart = join(root, 'charts/lockwarden');
const policies = '/apis/lockwarden.dev/v1alpha1/clusterlockpolicies';
const crd = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions/lockpolicies.lockwarden.dev';
/** LIMIT: Helm may have to be built, which takes some minutes on a busy machine. */
const timeout = 900_000;
const patience = { timeout: 60_000, interval: 250 };

let controlPlane: ControlPlane;
let client: KubeClient;
let replicas: ReplicaSet | undefined;

beforeAll(async () => ({ controlPlane, client } = await startCluster()));

afterAll(async () => {
  await replicas?.close();
  client.close();
  await controlPlane.stop();
});

function release(command: string, namespace: string, ...args: readonly string[]): Promise<string> {
  const takesChart = ['install', 'upgrade', 'template'].includes(command);
  const image = takesChart ? ['--set=image.repository=registry.example/lockwarden'] : [];
  return helm(
    command,
    'lockwarden',
    ...args,
    ...image,
    '-n',
    namespace,
    `--kubeconfig=${controlPlane.kubeconfig}`,
  );
}

function policy(name: string): string {
  return `--set-json=policies=${JSON.stringify([{ name, spec: { match: { namespaces: [name] } } }])}`;
}

async function policyNames(): Promise<readonly string[]> {
  return listAt(await getObject(client, policies), 'items').map((each) => textAt(each, 'metadata', 'name'));
}

async function shortNames(): Promise<readonly unknown[]> {
  return listAt(await getObject(client, crd), 'spec', 'names', 'shortNames');
}

async function kindsInRelease(namespace: string): Promise<readonly unknown[]> {
  const flags = ['-n', namespace, `--kubeconfig=${controlPlane.kubeconfig}`];
  return objectsIn(await helm('get', 'manifest', 'lockwarden', ...flags)).map(({ kind }) => kind);
}

/** Starts a replica with the flags of the Deployment, because no kubelet runs here. */
async function startReplica(namespace: string): Promise<void> {
  const deployment = await getObject(client, `/apis/apps/v1/namespaces/${namespace}/deployments/lockwarden`);
  const given = listAt(listAt(deployment, 'spec', 'template', 'spec', 'containers')[0], 'args').map(String);
  const args = [`--namespace=${namespace}`, ...given.slice(1).filter((each) => !each.includes('$('))];
  replicas = await ReplicaSet.create({ ...controlPlane, client, args, withNamespace: false });
  await replicas.start(1);
  const status = await runLockwarden(['status', '--wait', `--kubeconfig=${controlPlane.kubeconfig}`]);
  expect(status, status.stdout + status.stderr).toMatchObject({ code: 0 });
}

/** A folder that is removed with the control plane. */
function scratch(name: string): string {
  return join(dirname(controlPlane.kubeconfig), name);
}

/** The chart of another version, whose CRDs have another short name. */
async function laterChart(): Promise<string> {
  const folder = scratch('later');
  await cp(chart, folder, { recursive: true });
  for (const file of ['templates/custom-resource-definition.yaml', 'charts/crds/crds/policies.yaml']) {
    const text = await readFile(join(folder, file), 'utf8');
    const changed = text.replace(/- lockpol$/m, '- later').replaceAll(/\b[\da-f]{16}\b/g, 'another');
    await writeFile(join(folder, file), changed);
  }
  return folder;
}

/** Creates policies in a hook, as the chart does while their CRDs are missing. */
async function chartWithHook(): Promise<string> {
  const folder = scratch('hook');
  await mkdir(join(folder, 'templates'), { recursive: true });
  await writeFile(join(folder, 'Chart.yaml'), '{ apiVersion: v2, name: lockwarden, version: 0.1.0 }');
  const template = `{{- range .Values.policies }}
apiVersion: lockwarden.dev/v1alpha1
kind: ClusterLockPolicy
metadata:
  name: {{ .name }}
  labels: { app.kubernetes.io/managed-by: Helm }
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/resource-policy: keep
    lockwarden.dev/created-by-hook: 'true'
    meta.helm.sh/release-name: lockwarden
    meta.helm.sh/release-namespace: platform
spec: {{ toJson .spec }}
{{- end }}`;
  await writeFile(join(folder, 'templates/policies.yaml'), template);
  return folder;
}

test('a dry run with policies works before their CRDs exist', { timeout }, async () => {
  const output = await release('install', 'default', chart, '--dry-run=server', policy('first'));
  expect(output).toMatch(/^kind: ClusterLockPolicy$/m);
});

test(
  'a release is installed in its own namespace, upgraded, rolled back and removed',
  { timeout },
  async () => {
    await release(
      'install',
      'platform',
      chart,
      '--create-namespace',
      '--set=auditOnly=true',
      '--set=addOns=true',
      policy('first'),
    );
    expect(await policyNames()).toEqual(['add-ons', 'first']);
    // Only objects in the manifest are pruned by Helm, and restored by Flux.
    expect(await kindsInRelease('platform')).toContain('ClusterLockPolicy');
    await startReplica('platform');

    const spec = { holderIdentity: 'a', leaseDurationSeconds: 600, renewTime: microTime() };
    const team = await Namespace.create(client, 'team');
    await team.post('leases', 'lock', { spec });
    await vi.waitFor(async () => {
      await team.patch('leases', 'lock', 'merge', {
        spec: { holderIdentity: microTime(), renewTime: microTime() },
      });
      expect(replicas?.replicas[0]?.process.output).toContain('lock write audited');
    }, patience);

    const system = new Namespace(client, 'kube-system');
    await system.post('leases', 'autoscaler', { spec });
    await vi.waitFor(async () => {
      await system.patch('leases', 'autoscaler', 'merge', {
        spec: { holderIdentity: microTime(), renewTime: microTime() },
      });
      expect(replicas?.replicas[0]?.process.lines).toContainEqual(
        expect.objectContaining({ msg: 'lock write audited', name: 'autoscaler' }),
      );
    }, patience);
    await release('upgrade', 'platform', chart, '--reuse-values', '--set=addOns=false');
    expect(await policyNames()).toEqual(['first']);
    await vi.waitFor(async () => {
      const [leases] = listAt(await getObject(client, configurationPath), 'webhooks');
      const [excluded] = listAt(leases, 'namespaceSelector', 'matchExpressions');
      expect(excluded).toMatchObject({
        operator: 'NotIn',
        values: expect.arrayContaining(['kube-system']) as unknown,
      });
    }, patience);

    await new Namespace(client, 'platform').post('leases', 'neighbour', { spec });
    const webhooks = listAt(await getObject(client, configurationPath), 'webhooks');
    const notes = await release('upgrade', 'platform', chart, policy('first'));
    expect(notes).toContain('these Leases are not protected: neighbour.');
    await release('upgrade', 'platform', chart, policy('second'));
    expect(await policyNames()).toEqual(['second']);
    await release('rollback', 'platform');
    expect(await policyNames()).toEqual(['first']);
    expect(listAt(await getObject(client, configurationPath), 'webhooks')).toEqual(webhooks);
    expect(replicas?.replicas[0]?.process.output).not.toContain('put back');

    await expect(release('upgrade', 'platform', chart, '--set=namespaceOverride=team')).rejects.toThrow(
      'cannot move it',
    );
    await replicas?.close();
    await release('uninstall', 'platform');
    expect(await failureOf(getObject(client, configurationPath))).toMatchObject({ kind: 'not-found' });
    expect(await findOwnNamespace(client)).toBeNull();
  },
);

test('a release in another namespace upgrades the CRDs without flags', { timeout }, async () => {
  await release('install', 'platform', chart, '--create-namespace');
  await release('upgrade', 'platform', await laterChart());
  expect(await shortNames()).toEqual(['later']);
  await release('upgrade', 'platform', chart);
  expect(await shortNames()).toEqual(['lockpol']);
  await release('uninstall', 'platform');
});

test.for(['true', 'false'])(
  'a policy from a hook outlives a rollback, until it is dropped: --server-side=%s',
  { timeout },
  async (isServerSide) => {
    await release('install', 'platform', await chartWithHook(), `--server-side=${isServerSide}`, policy('a'));
    await release('upgrade', 'platform', chart, policy('a'));
    await release('rollback', 'platform');
    expect(await getObject(client, `${policies}/a`)).toMatchObject({
      spec: { match: { namespaces: ['a'] } },
    });
    await release('upgrade', 'platform', chart, policy('a'));
    await release('upgrade', 'platform', chart, policy('b'));
    expect(await policyNames()).toEqual(['b']);
    await release('uninstall', 'platform');
  },
);

describe.runIf(isInHistory(lastReleaseWithoutScopes))('a policy without a scope', { timeout }, () => {
  const values = (spec: object) => `--set-json=policies=${JSON.stringify([{ name: 'all', spec }])}`;
  const unscoped = { tolerance: '2s' };

  test('fails an installation before anything changes', async () => {
    await expect(release('install', 'platform', chart, values(unscoped))).rejects.toThrow(noScope);
    await expect(release('status', 'platform')).rejects.toThrow('not found');
  });

  test.for(['true', 'false'])('is upgraded and rolled back, once stored: --server-side=%s', async (side) => {
    const flags = [`--server-side=${side}`, values(unscoped)];
    await underFormerCrd(controlPlane.kubeconfig, async () => {
      await release('install', 'platform', await chartWithHook(), ...flags);
    });
    await release('upgrade', 'platform', chart, ...flags);
    await release('upgrade', 'platform', chart, values({ match: { namespaces: ['*'] }, ...unscoped }));
    await release('rollback', 'platform');
    expect((await getObject(client, `${policies}/all`))['spec']).toEqual(unscoped);
    await release('upgrade', 'platform', chart, policy('b'));
    expect(await policyNames()).toEqual(['b']);
    await release('uninstall', 'platform');
  });
});

test('an upgrade updates outdated CRDs, once the release owns them', { timeout }, async () => {
  await release('install', 'platform', chart);
  const current = await shortNames();
  const body = {
    metadata: { annotations: { 'lockwarden.dev/digest': null } },
    spec: { names: { shortNames: ['earlier'] } },
  };
  await client.request({ method: 'PATCH', path: crd, body, contentType: 'application/merge-patch+json' });
  await expect(release('upgrade', 'platform', chart)).rejects.toThrow('ownership');
  await release('upgrade', 'platform', chart, '--take-ownership', '--force-conflicts');
  expect(await shortNames()).toEqual(current);
  await release('upgrade', 'platform', chart);
  expect(await kindsInRelease('platform')).toContain('CustomResourceDefinition');
  await release('rollback', 'platform', '1');
  await release('uninstall', 'platform');
  expect(await shortNames()).toEqual(current);
});

test('a release stays where it is, and owns only a namespace that it has created', { timeout }, async () => {
  await release('install', 'platform', chart, '--set=namespaceOverride=lockwarden-system');
  await release('upgrade', 'platform', chart, '--reset-values');
  expect(await findOwnNamespace(client)).toBe('lockwarden-system');
  const own = await getObject(client, '/api/v1/namespaces/lockwarden-system');
  expect(textAt(own, 'metadata', 'labels', 'pod-security.kubernetes.io/enforce')).toBe('restricted');
  expect(textAt(own, 'status', 'phase')).toBe('Active');
  await release('uninstall', 'platform');

  await release('install', 'platform', chart, '--set=namespaceOverride=team');
  await release('uninstall', 'platform');
  expect(textAt(await getObject(client, '/api/v1/namespaces/team'), 'status', 'phase')).toBe('Active');
});

test('the notes state the mode of a label that the upgrade leaves in place', { timeout }, async () => {
  const name = 'lockwarden-modes';
  const labelByHand = (value: string) =>
    patch(client, { ...namespaces, name }, { metadata: { labels: { 'lockwarden.dev/enforcement': value } } });
  const values = [`--set=namespaceOverride=${name}`, '--set=crds.enabled=false'];
  const upgrade = () => release('upgrade', 'platform', chart, ...values);
  await release('install', 'platform', chart, ...values, '--create-namespace', '--set=auditOnly=true');
  const enforcing = await upgrade();
  expect(enforcing).toContain('\nlockwarden enforces:');
  expect(enforcing).not.toContain('overrides auditOnly');
  await labelByHand('Audit');
  const overridden = await upgrade();
  expect(overridden).toContain('\nlockwarden is audit-only:');
  expect(overridden).toContain('the label lockwarden.dev/enforcement=Audit, which overrides auditOnly');
  await release('uninstall', 'platform');
});

test(
  'Helm and `npm run deploy` fit the monitoring to the Prometheus of the cluster',
  { timeout },
  async () => {
    await installCrds(client, await foreignCrds());
    const spec = {
      serviceMonitorSelector: { matchLabels: { release: 'main' } },
      ruleSelector: { matchLabels: { release: 'rules' } },
    };
    const body = {
      apiVersion: 'monitoring.coreos.com/v1',
      kind: 'Prometheus',
      metadata: { name: 'main' },
      spec,
    };
    await client.request({
      method: 'POST',
      path: '/apis/monitoring.coreos.com/v1/namespaces/default/prometheuses',
      body,
    });
    // Helm asks the aggregated discovery, which lists a kind some time after it is served.
    const accept = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
    await vi.waitFor(async () => {
      const { body: groups } = await client.request({ method: 'GET', path: '/apis', accept });
      expect(JSON.stringify(groups)).toContain('"prometheuses"');
    }, patience);
    const values = '--set=serviceMonitor=true,prometheusRule.enabled=true';
    // The CRDs are there already, and do not belong to this release.
    const byHelm = await release(
      'template',
      'platform',
      chart,
      '--dry-run=server',
      '--take-ownership',
      values,
    );
    const patches = (await prometheusPatches(client)) ?? [];
    const byDeploy = await renderedWith({ components: ['../monitoring', 'service-monitor'], patches });
    for (const objects of [byHelm, byDeploy].map(objectsIn)) {
      const find = (wanted: string) => objects.find(({ kind }) => kind === wanted);
      expect(textAt(find('ServiceMonitor'), 'metadata', 'labels', 'release')).toBe('main');
      expect(textAt(find('PrometheusRule'), 'metadata', 'labels', 'release')).toBe('rules');
      expect(listAt(listAt(find('NetworkPolicy'), 'spec', 'ingress')[1], 'from')).toContainEqual({
        namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'default' } },
        podSelector: { matchLabels: { 'app.kubernetes.io/name': 'prometheus' } },
      });
    }
  },
);
