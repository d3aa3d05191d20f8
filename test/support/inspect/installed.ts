/** The objects by which commands see that lockwarden runs and enforces. */
import type { JsonObject } from '../../../src/general/json.ts';
import { webhooksForPolicies } from '../../../src/inspect/admission/webhooks.ts';
import { PolicyStore } from '../../../src/policy/store.ts';
import { standInObjects } from '../../../src/features/stand-in/policies.ts';
import { standInScopeOf } from '../../../src/features/stand-in/scope-of-policies.ts';
import { lease, orders } from './leases.ts';
import type { Cluster } from './cluster.ts';
import { ownWebhookConfigurationApiPath, admissionObjectPathOf } from '../paths.ts';

export const ownNamespace = 'lockwarden-system';
export const own = `/api/v1/namespaces/${ownNamespace}`;
export const heartbeat = `/apis/coordination.k8s.io/v1/namespaces/${ownNamespace}/leases/lockwarden-guard`;
export const standIn = standInObjects({
  scope: standInScopeOf(new PolicyStore(ownNamespace), ownNamespace),
  ownNamespace,
  username: 'lockwarden',
});

export function install({ objects }: Pick<Cluster, 'objects'>, isLeasesOnly = false): void {
  objects.set(own, { metadata: metadataOf(ownNamespace) }).set(heartbeat, proof(2));
  const webhooks = webhooksForPolicies(new PolicyStore(ownNamespace, 'Deny', { isLeasesOnly }), ownNamespace);
  objects.set(ownWebhookConfigurationApiPath, { metadata: metadataOf('lockwarden'), webhooks });
  for (const object of standIn) objects.set(admissionObjectPathOf(object), object);
}

export function metadataOf(name: string): JsonObject {
  return { name, uid: name, resourceVersion: '1' };
}

export function proof(agoSeconds: number): JsonObject {
  const lock = { ...orders, namespace: ownNamespace, name: 'lockwarden-guard' };
  return lease(lock, { holder: 'replica-a', durationS: 10, renewedAgoMs: agoSeconds * 1_000 });
}
