/** Checks the content of the manifests, and that an API server accepts every field. */
import { writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { parse } from 'yaml';

import type { KubeClient } from '../../src/kube-client/client.ts';
import { requestToken } from '../../src/kube-client/login/identity.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../src/general/json.ts';
import { placeholderDigest, placeholderRepository } from '../../src/inspect/cluster/checks/no-image.ts';
import { labelsOf } from '../../src/kube-client/resource.ts';
import { defaultEnforcementOf } from '../../src/policy/built-in.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { formatKubeconfig } from '../../src/sandbox/kubeconfig.ts';
import { objectsIn, objectsWith, renderedInstall } from '../../tools/render.ts';
import { failureOf, Namespace } from '../support/kube-client/cluster.ts';
import { files, read } from '../project/style/tree.ts';
import { minorVersion } from './support/binaries.ts';
import { startCluster } from './support/cluster.ts';
import { installCrds } from './support/crds.ts';
import { foreignCrds } from './support/foreign-crds.ts';
import { Applier, describeObject, objectsOf } from './support/manifests.ts';
import { bindClusterRole, clientFor, createOwnNamespace } from './support/requests.ts';
import { admissionObjectPathOf } from '../support/paths.ts';

/** LIMIT: kustomize is built once, which takes two minutes on a busy machine. */
const buildTimeoutMs = 600_000;

const components = files('manifests/components/*/kustomization.yaml').map((path) => path.split('/')[2] ?? '');
const overlays = files('manifests/overlays/*/kustomization.yaml').map((path) => path.split('/')[2] ?? '');

/** The objects that each component adds, apart from policies. */
const addedObjects: Readonly<Record<string, readonly string[]>> = {
  'cert-manager': [
    'Certificate/lockwarden-ca',
    'Certificate/lockwarden-tls',
    'Issuer/lockwarden',
    'Issuer/lockwarden-selfsigned',
  ],
  failover: [
    'ClusterRole/lockwarden-failover',
    'ClusterRole/lockwarden-fence-reader',
    'ClusterRoleBinding/lockwarden-fence-reader',
    'ValidatingAdmissionPolicy/lockwarden-release-only',
    'ValidatingAdmissionPolicyBinding/lockwarden-release-only',
  ],
  fences: [
    'ClusterRole/lockwarden-fences',
    'ClusterRoleBinding/lockwarden-fences',
    'CustomResourceDefinition/lockfences.lockwarden.dev',
    'ValidatingAdmissionPolicy/lockwarden-keep-fences',
    'ValidatingAdmissionPolicyBinding/lockwarden-keep-fences',
  ],
  'mutating-anchor': [
    'MutatingAdmissionPolicy/lockwarden-anchor',
    'MutatingAdmissionPolicyBinding/lockwarden-anchor',
  ],
  'read-api': [
    'ClusterRole/lockwarden-read-api',
    'ClusterRole/lockwarden-review-reader',
    'ClusterRoleBinding/lockwarden-read-api',
    'Service/lockwarden-review',
  ],
  'service-monitor': ['ServiceMonitor/lockwarden'],
};

let controlPlane: ControlPlane;
let client: KubeClient;
let applier: Applier;
let base: readonly JsonObject[];

beforeAll(async () => {
  base = await objectsOf('base');
  ({ controlPlane, client } = await startCluster());
  applier = new Applier(client);
  await installCrds(client, await foreignCrds());
  // A dry run does not create the namespace that the other objects need.
  await createOwnNamespace(client);
}, buildTimeoutMs);

afterAll(async () => {
  client.close();
  await controlPlane.stop();
});

function find(objects: readonly JsonObject[], name: string): JsonObject {
  const found = objects.find((each) => describeObject(each) === name);
  if (found === undefined) throw new Error(`there is no ${name}`);
  return found;
}

/** Applies each object in a dry run with strict validation, and returns the warnings. */
async function dryRunWarnings(objects: readonly JsonObject[]): Promise<string[]> {
  const warnings: string[] = [];
  for (const object of objects) {
    const name = describeObject(object);
    // These kinds are served from 1.36 on, and the GitHub workflow checks them there.
    if (minorVersion < 36 && name.startsWith('MutatingAdmissionPolicy')) continue;
    const answer = await applier.apply(object, { dryRun: 'All' });
    warnings.push(...answer.warnings.map((each) => `${name}: ${each}`));
  }
  return warnings;
}

describe('manifests/install.yaml', () => {
  test('equals the rendered manifests/base', async () =>
    expect(read('manifests/install.yaml'), 'run `npm run render`').toBe(await renderedInstall()));

  test('passes the API server’s strict check, without a warning', async () => {
    const objects = objectsIn(read('manifests/install.yaml'));
    expect(objects.length).toBeGreaterThan(15);
    expect(await dryRunWarnings(objects)).toEqual([]);
  });

  test('begins with the namespace, and ends with the registration', () => {
    const names = base.map(describeObject);
    expect(names.at(0)).toBe('Namespace/lockwarden-system');
    expect(names.at(-1)).toBe('ValidatingWebhookConfiguration/lockwarden');
  });

  test.each(['base', ...overlays.map((each) => `overlays/${each}`)])(
    'has the priority level before its FlowSchemas, as has %s',
    async (folder) => {
      const kinds = (await objectsOf(folder)).map(({ kind }) => kind);
      expect(kinds.slice(0, kinds.indexOf('FlowSchema'))).toContain('PriorityLevelConfiguration');
    },
  );

  test('would fail the check with an unknown field', async () => {
    const object = find(base, 'ServiceAccount/lockwarden');
    await expect(dryRunWarnings([{ ...object, imagePullSecret: [] }])).rejects.toThrow('imagePullSecret');
    const monitor = find(await objectsWith(['service-monitor']), 'ServiceMonitor/lockwarden');
    const spec = { ...objectAt(monitor, 'spec'), endpoint: [] };
    await expect(dryRunWarnings([{ ...monitor, spec }])).rejects.toThrow('endpoint');
  });
});

describe('components and overlays', () => {
  test('are complete', () => {
    expect(components).toEqual([
      'add-ons',
      'audit-only',
      'autopilot',
      'cert-manager',
      'client-ca',
      'failover',
      'fences',
      'gardener',
      'gke',
      'ha',
      'host-network',
      'kube-system',
      'leases-only',
      'mutating-anchor',
      'no-flow-control',
      'openshift',
      'read-api',
      'service-monitor',
    ]);
    expect(overlays).toEqual(['audit-only', 'production']);
  });

  test.each(components)('%s renders, and passes the API server’s strict check', async (component) => {
    const objects = await objectsWith([component]);
    expect(objects).not.toEqual(base);
    const known = new Set(base.map(describeObject));
    const added = objects
      .map(describeObject)
      .filter((each) => !known.has(each) && !each.startsWith('ClusterLockPolicy/'));
    expect(added.toSorted()).toEqual(addedObjects[component] ?? []);
    expect(await dryRunWarnings(objects)).toEqual([]);
  });

  test.each(overlays)('%s renders, and passes the API server’s strict check', async (overlay) =>
    expect(await dryRunWarnings(await objectsOf(`overlays/${overlay}`))).toEqual([]),
  );

  test('can all be combined', async () =>
    expect(await dryRunWarnings(await objectsWith(components))).toEqual([]));
});

test('docs/reference/installation.md mentions every component and overlay', () => {
  const text = read('docs/reference/installation.md');
  for (const each of components) expect(text).toContain(`components/${each}`);
  for (const each of overlays) expect(text).toContain(`overlays/${each}`);
});

test('the steps to uninstall select every cluster-wide object', async () => {
  const kinds = /^(ClusterRole|FlowSchema|PriorityLevel|ValidatingAdmission|CustomResource)/;
  const objects = [...base, ...(await objectsWith(components))].filter((each) =>
    kinds.test(textAt(each, 'kind')),
  );
  const unlabelled = objects.filter((each) => labelsOf(each)['app.kubernetes.io/part-of'] !== 'lockwarden');
  expect(unlabelled.map(describeObject)).toEqual([]);
});

describe('the installation', () => {
  const container = (objects: readonly JsonObject[]): JsonObject => {
    const pod = objectAt(podOf(objects), 'spec');
    const [first] = listAt(pod, 'containers');
    return objectAt({ first }, 'first');
  };
  const podOf = (objects: readonly JsonObject[]): JsonObject =>
    objectAt(objectAt(find(objects, 'Deployment/lockwarden'), 'spec'), 'template');

  test('has no list of webhooks, not even an empty one, which a second apply would restore', () =>
    expect(find(base, 'ValidatingWebhookConfiguration/lockwarden')).not.toHaveProperty('webhooks'));

  test('enforces the restricted Pod Security level in its namespace, and its pods meet it', async () => {
    const namespace = find(base, 'Namespace/lockwarden-system');
    expect(objectAt(namespace, 'metadata')).toMatchObject({
      labels: { 'pod-security.kubernetes.io/enforce': 'restricted' },
    });
    await applier.apply(namespace);
    const { metadata, spec } = podOf(base);
    const pod = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { ...(metadata as JsonObject), name: 'lockwarden-0', namespace: 'lockwarden-system' },
      spec,
    };
    // This uses a Pod, because a Deployment that violates the level only gets a warning.
    await applier.apply(find(base, 'ServiceAccount/lockwarden'));
    await applier.apply(pod, { dryRun: 'All' });
    const loose = { ...pod, spec: { ...(spec as JsonObject), hostNetwork: true } };
    await expect(applier.apply(loose, { dryRun: 'All' })).rejects.toThrow('violates PodSecurity');
  });

  test('has Services that match the labels and ports of its pods', () => {
    const ports = listAt(container(base), 'ports').map((each) => textAt(each, 'name'));
    expect(ports).toEqual(['webhook', 'health']);
    for (const name of ['Service/lockwarden', 'Service/lockwarden-metrics']) {
      const spec = objectAt(find(base, name), 'spec');
      expect(objectAt(objectAt(podOf(base), 'metadata'), 'labels')).toMatchObject(objectAt(spec, 'selector'));
      for (const port of listAt(spec, 'ports')) expect(ports).toContain(textAt(port, 'targetPort'));
    }
  });

  test('grants no wildcard and no cluster-wide access to Secrets, and binds only its two roles', () => {
    const roles = base.filter((each) => ['Role', 'ClusterRole'].includes(textAt(each, 'kind')));
    const rules = roles.flatMap((role) => listAt(role, 'rules'));
    expect(JSON.stringify(rules)).not.toContain('*');
    const cluster = listAt(find(base, 'ClusterRole/lockwarden'), 'rules');
    expect(JSON.stringify(cluster)).not.toContain('secrets');
    const bindings = base.filter((each) => textAt(each, 'kind').endsWith('RoleBinding'));
    expect(bindings.map((each) => textAt(objectAt(each, 'roleRef'), 'name'))).toEqual([
      'lockwarden',
      'lockwarden',
    ]);
  });

  test('has the same version everywhere', () => {
    const { version } = JSON.parse(read('package.json')) as { readonly version: string };
    expect(textAt(container(base), 'image')).toBe(`${placeholderRepository}:${version}${placeholderDigest}`);
    for (const object of base) {
      expect(objectAt(objectAt(object, 'metadata'), 'labels')).toMatchObject({
        'app.kubernetes.io/name': 'lockwarden',
        'app.kubernetes.io/version': version,
      });
    }
  });

  test('uses the certificate of cert-manager with that component', async () => {
    const objects = await objectsWith(['cert-manager']);
    expect(listAt(container(objects), 'args')).toContain('--tls-secret=lockwarden-tls');
    expect(find(objects, 'Certificate/lockwarden-tls')).toMatchObject({
      spec: { secretName: 'lockwarden-tls' },
    });
    const rules = listAt(find(objects, 'Role/lockwarden'), 'rules').filter((rule) =>
      listAt(rule, 'resources').includes('secrets'),
    );
    expect(rules).toEqual([
      {
        apiGroups: [''],
        resources: ['secrets'],
        resourceNames: ['lockwarden-tls'],
        verbs: ['list', 'watch'],
      },
    ]);
  });

  test('has the same policy in the kube-system component as in policies/, but for its enforcement', async () => {
    const policy = find(await objectsWith(['kube-system']), 'ClusterLockPolicy/control-plane-guard');
    const shipped = parse(read('policies/control-plane-guard/policy.yaml')) as JsonObject;
    expect(policy).toEqual({ ...shipped, spec: { ...objectAt(shipped, 'spec'), enforcement: undefined } });
  });

  test('is audit-only from the start with that overlay, which needs no custom resource', async () => {
    const objects = await objectsOf('overlays/audit-only');
    expect(objects.map(describeObject)).toEqual(base.map(describeObject));
    const labels = labelsOf(find(objects, 'Namespace/lockwarden-system'));
    expect(defaultEnforcementOf(labels)).toBe('Audit');
  });
});

test('a stolen token can do what SECURITY.md says, also in another namespace', async () => {
  const objects = await objectsWith(['failover', 'fences'], 'platform');
  for (const object of objects) await applier.apply(object);
  const account = { namespace: 'platform', name: 'lockwarden' };
  const team = await Namespace.create(client, 'team');
  await bindClusterRole(client, { namespace: 'team', name: 'failover' }, 'lockwarden-failover', account);
  await team.post('leases', 'lock', { spec: { holderIdentity: 'a', leaseDurationSeconds: 600 } });
  const token = await requestToken(client, account, { pod: null, expirationSeconds: 600 });
  const file = `${controlPlane.kubeconfig}-stolen`;
  await writeFile(file, formatKubeconfig({ ...controlPlane, name: 'stolen', user: { token } }));
  const stolen = clientFor(file);
  const write = async (spec: JsonObject): Promise<string | undefined> => {
    const request = { path: team.path('leases', 'lock'), query: { dryRun: 'All' }, body: { spec } };
    const contentType = 'application/merge-patch+json';
    return (await failureOf(stolen.request({ method: 'PATCH', contentType, ...request })))?.message;
  };
  const patience = { timeout: 30_000, interval: 250 };

  await vi.waitFor(
    async () => expect(await write({ holderIdentity: 'thief' })).toContain('lockwarden-release-only'),
    patience,
  );
  expect(await write({ holderIdentity: '', leaseDurationSeconds: 1 })).toBeUndefined();
  await stolen.request({
    method: 'DELETE',
    path: admissionObjectPathOf(find(objects, 'ValidatingAdmissionPolicyBinding/lockwarden-release-only')),
  });
  await vi.waitFor(async () => expect(await write({ holderIdentity: 'thief' })).toBeUndefined(), patience);
  stolen.close();
});
