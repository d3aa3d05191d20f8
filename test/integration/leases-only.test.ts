/** The component leases-only on a real API server: what the account may read and register, and what a replica does with it. */
import { writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { listAt, textAt } from '../../src/general/json.ts';
import { webhookOptionsFor } from '../../src/inspect/admission/webhooks.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import { requestToken } from '../../src/kube-client/login/identity.ts';
import type { Webhook } from '../../src/kube-client/objects.ts';
import { PolicyStore } from '../../src/policy/store.ts';
import { formatKubeconfig } from '../../src/sandbox/kubeconfig.ts';
import {
  desiredWebhookConfiguration,
  type WebhookConfigurationOptions,
} from '../../src/webhook/registration/webhook-configuration.ts';
import { objectsWith } from '../../tools/render.ts';
import { failureOf } from '../support/kube-client/cluster.ts';
import { startCluster, type Cluster } from './support/cluster.ts';
import { Applier } from './support/manifests.ts';
import { clientFor, configurationPath, getObject, mergePatch } from './support/requests.ts';
import { startServe, untilInCharge } from './support/serve-process.ts';

const namespace = 'lockwarden-system';
const rejection = 'with the component leases-only';
let cluster: Cluster;
let account: KubeClient;
let kubeconfig: string;

beforeAll(async () => {
  const objects = await objectsWith(['leases-only']);
  cluster = await startCluster();
  const { client, controlPlane } = cluster;
  for (const object of objects) await new Applier(client).apply(object);
  const name = 'lockwarden';
  const token = await requestToken(client, { namespace, name }, { pod: null, expirationSeconds: 3_600 });
  kubeconfig = `${controlPlane.kubeconfig}-${name}`;
  await writeFile(kubeconfig, formatKubeconfig({ ...controlPlane, name, user: { token } }));
  account = clientFor(kubeconfig);
  // LIMIT: kustomize may have to be built.
}, 600_000);

afterAll(async () => {
  for (const each of [account, cluster.client]) each.close();
  await cluster.controlPlane.stop();
});

function entries(options: Partial<WebhookConfigurationOptions>): readonly Webhook[] {
  const usual = webhookOptionsFor(new PolicyStore(namespace), namespace);
  return desiredWebhookConfiguration({ ...usual, ...options }).webhooks;
}

async function answerTo(webhooks: readonly Webhook[]): Promise<string> {
  const body = { ...(await getObject(cluster.client, configurationPath)), webhooks };
  const request = { method: 'PUT', path: configurationPath, body, query: { dryRun: 'All' } } as const;
  return (await failureOf(account.request(request)))?.message ?? 'allowed';
}

const store = (webhooks: readonly Webhook[] | null) =>
  mergePatch(cluster.client, configurationPath, { webhooks });

test('the account reads only its own ConfigMaps, and the Endpoints of the API servers', async () => {
  const statusOf = async (path: string, query = {}) =>
    (await failureOf(account.request({ method: 'GET', path: `/api/v1/${path}`, query })))?.status ?? 200;
  await expect.poll(() => statusOf(`namespaces/${namespace}/configmaps`), { timeout: 30_000 }).toBe(200);
  expect(await statusOf('namespaces/default/endpoints', { fieldSelector: 'metadata.name=kubernetes' })).toBe(
    200,
  );
  for (const path of [
    'configmaps',
    'endpoints',
    'namespaces/default/configmaps',
    'namespaces/default/endpoints',
  ])
    expect(await statusOf(path), path).toBe(403);
});

test('the account may register the canary’s entry for ConfigMaps, but no other, and may not widen it', async () => {
  // An API server takes a second to load a policy.
  await expect.poll(() => answerTo(entries({})), { timeout: 30_000 }).toContain(rejection);
  for (const options of [{}, { canaryFailsOpen: true }, { isWithdrawn: true }])
    expect(await answerTo(entries({ ...options, leasesOnly: true }))).toBe('allowed');
  const stored = entries({ leasesOnly: true, canaryFailsOpen: true });
  await store(stored);
  const namespaceSelector = stored[0]!.namespaceSelector!;
  expect(await answerTo(stored.map((each) => ({ ...each, namespaceSelector })))).toContain(rejection);
  await store(null);
});

test('during the rollout, an old replica may keep its entries and change their CA bundle, but nothing else', async () => {
  await store(entries({}));
  expect(await answerTo(entries({ caBundle: 'new' }))).toBe('allowed');
  expect(await answerTo(entries({ isWithdrawn: true }))).toContain(rejection);
  await store(null);
});

test('a replica works with these permissions, and registers nothing for older locks', async () => {
  await using replica = startServe({ kubeconfig, env: { LOCKWARDEN_LEASES_ONLY: 'true' } });
  await untilInCharge(cluster.client);
  const stored = listAt(await getObject(cluster.client, configurationPath), 'webhooks');
  const names = stored.map((each) => textAt(each, 'name'));
  expect(names).toContain('leases.lockwarden.dev');
  expect(names).not.toContain('records.lockwarden.dev');
  expect(replica.output).not.toMatch(/forbidden|watch on locks interrupted/i);
});
