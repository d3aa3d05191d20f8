/** Names and API requests that many integration tests need. */
import { createKubeClient, type KubeClient } from '../../../src/kube-client/client.ts';
import { objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { loadKubeconfig } from '../../../src/kube-client/login/kubeconfig.ts';
import { failureOf } from '../../support/kube-client/cluster.ts';

export const ownNamespace = 'lockwarden-system';
export const configurationsPath = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
export const configurationPath = `${configurationsPath}/lockwarden`;

export function clientFor(kubeconfig: string): KubeClient {
  return createKubeClient(loadKubeconfig({ file: kubeconfig }));
}

export function nameOf(object: unknown): string {
  return textAt(objectAt(object, 'metadata'), 'name');
}

export async function getObject(client: KubeClient, path: string): Promise<JsonObject> {
  return objectAt(await client.request({ method: 'GET', path }), 'body');
}

/** Returns null if the object does not exist. */
export async function findObject(client: KubeClient, path: string): Promise<JsonObject | null> {
  const failure = await failureOf(getObject(client, path));
  return failure?.kind === 'not-found' ? null : getObject(client, path);
}

export async function mergePatch(client: KubeClient, path: string, body: object): Promise<void> {
  await client.request({ method: 'PATCH', path, contentType: 'application/merge-patch+json', body });
}

export async function createOwnNamespace(client: KubeClient): Promise<void> {
  const body = { metadata: { name: ownNamespace } };
  await client.request({ method: 'POST', path: '/api/v1/namespaces', body });
}

/** The name of a namespaced object, or without `namespace` of a cluster-scoped one. */
interface ObjectName {
  readonly name: string;
  readonly namespace?: string;
}

/** Grants a ClusterRole to a ServiceAccount, with a RoleBinding or a ClusterRoleBinding. */
export async function bindClusterRole(
  client: KubeClient,
  { name, namespace }: ObjectName,
  role: string,
  account: Required<ObjectName>,
): Promise<void> {
  const apiGroup = 'rbac.authorization.k8s.io';
  const collection = namespace === undefined ? 'clusterrolebindings' : `namespaces/${namespace}/rolebindings`;
  const body = {
    metadata: { name },
    roleRef: { apiGroup, kind: 'ClusterRole', name: role },
    subjects: [{ kind: 'ServiceAccount', ...account }],
  };
  await client.request({ method: 'POST', path: `/apis/${apiGroup}/v1/${collection}`, body });
}

/** Creates a LockPolicy or a ClusterLockPolicy, and returns its path. */
export async function createPolicy(
  client: KubeClient,
  { name, namespace }: ObjectName,
  spec: object,
): Promise<string> {
  const apiVersion = 'lockwarden.dev/v1alpha1';
  const kind = namespace === undefined ? 'ClusterLockPolicy' : 'LockPolicy';
  const collection = namespace === undefined ? 'clusterlockpolicies' : `namespaces/${namespace}/lockpolicies`;
  const path = `/apis/${apiVersion}/${collection}`;
  await client.request({ method: 'POST', path, body: { apiVersion, kind, metadata: { name }, spec } });
  return `${path}/${name}`;
}
