/** The admission policy `lockwarden-limits`, for a renamed account in another namespace. permissions.test.ts runs replicas under it. */
import { writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { KubeClient, KubeRequest } from '../../src/kube-client/client.ts';
import { requestToken } from '../../src/kube-client/login/identity.ts';
import type { JsonObject } from '../../src/core/locks/json.ts';
import { formatKubeconfig } from '../../src/commands/start/sandbox/kubeconfig.ts';
import { objectsWith } from '../../tools/render.ts';
import { failureOf } from '../unit/kube-client/support/cluster.ts';
import { startCluster, type Cluster } from './support/cluster.ts';
import { Applier } from './support/manifests.ts';
import { bindClusterRole, clientFor, configurationPath, getObject, mergePatch } from './support/requests.ts';

const account = { kind: 'ServiceAccount', namespace: 'platform', name: 'renamed' };
const namesake = { namespace: 'default', name: 'lockwarden' };
const rejection = "ValidatingAdmissionPolicy 'lockwarden-limits'";
let cluster: Cluster;
let limited: KubeClient;
let other: KubeClient;

async function clientOf({ namespace, name }: typeof namesake): Promise<KubeClient> {
  const { client, controlPlane } = cluster;
  await new Applier(client).apply({
    apiVersion: 'v1',
    kind: 'ServiceAccount',
    metadata: { namespace, name },
  });
  const token = await requestToken(client, { namespace, name }, { pod: null, expirationSeconds: 3_600 });
  const file = `${controlPlane.kubeconfig}-${name}`;
  await writeFile(file, formatKubeconfig({ ...controlPlane, name, user: { token } }));
  return clientFor(file);
}

type Write = () => Promise<KubeRequest>;

function create(resource: string, name: string, fields: JsonObject = {}): Write {
  const body = { metadata: { name }, ...fields };
  return () => Promise.resolve({ method: 'POST', path: `/api/v1/namespaces/platform/${resource}`, body });
}

function register(webhooks: readonly JsonObject[], finalizers: readonly string[] = []): Write {
  return async () => {
    const { metadata } = await getObject(cluster.client, configurationPath);
    return {
      method: 'PUT',
      path: configurationPath,
      body: { metadata: { ...(metadata as JsonObject), finalizers }, webhooks },
    };
  };
}

const service = { namespace: 'platform', name: 'missing' };

function entry(
  apiGroups: readonly string[],
  resources: readonly string[],
  clientConfig: JsonObject = { service },
): JsonObject {
  const rules = [{ apiGroups, resources, apiVersions: ['*'], operations: ['CREATE'] }];
  return {
    name: 'test.lockwarden.dev',
    rules,
    clientConfig,
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
  };
}

async function answerTo(client: KubeClient, write: Write): Promise<string> {
  return (
    (await failureOf(client.request({ ...(await write()), query: { dryRun: 'All' } })))?.message ?? 'allowed'
  );
}

beforeAll(async () => {
  const objects = await objectsWith([], 'platform');
  cluster = await startCluster();
  const { client } = cluster;
  await bindClusterRole(client, { name: 'namesake' }, 'cluster-admin', namesake);
  for (const object of objects)
    await new Applier(client).apply('subjects' in object ? { ...object, subjects: [account] } : object);
  await mergePatch(client, configurationPath, { webhooks: [entry([''], ['pods'])] });
  [limited, other] = [await clientOf(account), await clientOf(namesake)];
  // LIMIT: kustomize may have to be built.
}, 600_000);

afterAll(async () => {
  for (const each of [limited, other, cluster.client]) each.close();
  await cluster.controlPlane.stop();
});

test.each([
  ['review Secrets', register([entry([''], ['configmaps', 'secrets'])])],
  ['review everything', register([entry(['*'], ['*/*'])])],
  ['review a second API group', register([entry(['lockwarden.dev', ''], ['*'])])],
  [
    'redirect an administrator’s entry',
    register([entry([''], ['pods'], { service: { ...service, name: 'other' } })]),
  ],
  ['add a finalizer', register([], ['lockwarden.dev/stay'])],
  ['create another Secret', create('secrets', 'other')],
  ['choose the type of its Secret', create('secrets', 'lockwarden-certs', { type: 'other' })],
  ['write the client CA', create('configmaps', 'webhook-client-ca')],
])('only lockwarden’s account may not %s', async (_, write) => {
  // An API server takes a second to load a policy.
  await expect.poll(() => answerTo(limited, write), { timeout: 30_000 }).toContain(rejection);
  expect(await answerTo(limited, write)).toContain("denied request: lockwarden's");
  for (const client of [other, cluster.client]) expect(await answerTo(client, write)).toBe('allowed');
});

test.each([
  ['register a URL', register([entry(['coordination.k8s.io'], ['leases'], { url: 'https://127.0.0.1' })])],
  [
    'repair the CA bundle of an administrator’s entry',
    register([entry([''], ['pods'], { service, caBundle: 'AAAA' })]),
  ],
  ['create its Secret', create('secrets', 'lockwarden-certs')],
  ['create its ConfigMaps', create('configmaps', 'lockwarden-replicas')],
])('lockwarden’s account may %s', async (_, write) => expect(await answerTo(limited, write)).toBe('allowed'));
