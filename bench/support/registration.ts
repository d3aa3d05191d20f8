/** Registers the webhooks that are compared with lockwarden. */
import type { KubeClient } from '../../src/kube-client/client.ts';
import type { JsonObject } from '../../src/general/json.ts';
import type { Peer } from './peer.ts';
import { ownWebhookConfigurationApiPath, webhookConfigurationsApiPath } from '../../test/support/paths.ts';

/** lockwarden's own entry for Leases. */
export const leasesEntryName = 'leases.lockwarden.dev';

/** The webhook names, which appear in the API server's metrics. */
export const peerEntryName = 'bench.lockwarden.dev';
export const conditionalEntryName = 'conditional.bench.lockwarden.dev';
const configurationName = 'lockwarden-bench';
const conditionalName = 'lockwarden-bench-conditional';

const groups = { leases: 'coordination.k8s.io', configmaps: '' } as const;

export interface Calls {
  readonly namespace: string;
  readonly resources: readonly (keyof typeof groups)[];
  /** By default, only updates. */
  readonly operations?: readonly string[];
}

/** Registers the peer for these resources in one namespace. Like most webhooks, it has no match conditions. */
export async function registerPeer(client: KubeClient, peer: Peer, calls: Calls): Promise<void> {
  await register(client, configurationName, { ...entryFor(peer, calls), name: peerEntryName });
}

/** Registers the peer for the labelled Leases of a namespace, with the match conditions of lockwarden's own webhook. */
export async function registerConditionalPeer(
  client: KubeClient,
  peer: Peer,
  { namespace, labels }: { readonly namespace: string; readonly labels: JsonObject },
): Promise<void> {
  const { body } = await client.request({ method: 'GET', path: ownWebhookConfigurationApiPath });
  const { webhooks } = body as { readonly webhooks: readonly JsonObject[] };
  const own = webhooks.find(({ name }) => name === leasesEntryName);
  if (own?.['matchConditions'] === undefined) throw new Error('lockwarden has no entry for Leases');
  await register(client, conditionalName, {
    ...entryFor(peer, { namespace, resources: ['leases'] }),
    name: conditionalEntryName,
    objectSelector: { matchLabels: labels },
    matchConditions: own['matchConditions'],
  });
}

export async function unregisterConditionalPeer(client: KubeClient): Promise<void> {
  await client.request({ method: 'DELETE', path: `${webhookConfigurationsApiPath}/${conditionalName}` });
}

function entryFor(
  { url, caPem }: Peer,
  { namespace, resources, operations = ['UPDATE'] }: Calls,
): JsonObject {
  return {
    clientConfig: { url, caBundle: btoa(caPem) },
    rules: resources.map((resource) => ({
      apiGroups: [groups[resource]],
      apiVersions: ['v1'],
      operations,
      resources: [resource],
    })),
    namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': namespace } },
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
    failurePolicy: 'Fail',
    timeoutSeconds: 2,
  };
}

async function register(client: KubeClient, name: string, webhook: JsonObject): Promise<void> {
  const body = { metadata: { name }, webhooks: [webhook] };
  await client.request({ method: 'POST', path: webhookConfigurationsApiPath, body });
}
