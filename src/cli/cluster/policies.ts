/** Reads the policies of a cluster, and the labels of namespaces, by which policies select locks. */
import type { KubeClient } from '../../api-server/client.ts';
import { labelsOf, scopedToNamespace } from '../../api-server/resource.ts';
import { apiVersion, clusterLockPolicy, lockPolicy } from '../../policy/api.ts';
import type { PolicyRef } from '../../policy/policy-ref.ts';
import { PolicyStore } from '../../policy/store.ts';
import { readObject } from './installation.ts';
import { limitIfDenied, listEach } from './read.ts';

/** Reads as much as RBAC allows. `limits` describes the rest. */
export async function readPolicies(
  client: KubeClient,
  namespace: string | null,
  ownNamespace: string,
): Promise<{ readonly store: PolicyStore; readonly limits: readonly string[] }> {
  const store = new PolicyStore(ownNamespace);
  const namespaces = { path: '/api/v1/namespaces', metadataOnly: true };
  const reads = [
    ...listPolicies(client, namespace, store),
    listEach(client, namespaces, ({ name, object }) => store.putNamespace(name, labelsOf(object))),
  ];
  const limits = reads.map((read) => limitIfDenied('what policies say is not complete', read));
  return { store, limits: (await Promise.all(limits)).flat() };
}

/** Reads all policies that may cover one namespace. It needs no permission to list namespaces. @throws KubeError */
export async function requirePolicies(
  client: KubeClient,
  namespace: string,
  ownNamespace: string,
): Promise<PolicyStore> {
  const store = new PolicyStore(ownNamespace);
  const [, { body }, own] = await Promise.all([
    Promise.all(listPolicies(client, namespace, store)),
    client.request({ method: 'GET', path: `/api/v1/namespaces/${namespace}` }),
    // A label of lockwarden's namespace sets the default enforcement. Not every user may read it.
    readObject(client, `/api/v1/namespaces/${ownNamespace}`),
  ]);
  store.putNamespace(namespace, labelsOf(body));
  if (own.kind === 'found') store.putNamespace(ownNamespace, labelsOf(own.object));
  return store;
}

function listPolicies(client: KubeClient, namespace: string | null, store: PolicyStore): Promise<void>[] {
  const list = (kind: PolicyRef['kind'], plural: string, scope: string | null): Promise<void> =>
    listEach(client, scopedToNamespace({ path: `/apis/${apiVersion}/${plural}` }, scope), (policy) => {
      const ref = { kind, namespace: policy.namespace, name: policy.name };
      store.put({ ref, generation: 0, spec: policy.object['spec'] });
    });
  return [
    list('LockPolicy', lockPolicy.plural, namespace),
    list('ClusterLockPolicy', clusterLockPolicy.plural, null),
  ];
}
