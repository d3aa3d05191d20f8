/** Reads whether the manifests suit a cluster's nodes, ports and APIs, for `install` and `status`. Every function throws KubeError. */
import { listAt, textAt } from '../../../general/json.ts';
import type { KubeClient } from '../../../kube-client/client.ts';
import { listWithoutPaging } from '../../../kube-client/list.ts';
import type { Deployment, Node } from '../../../kube-client/objects.ts';
import { collectionPath } from '../../../kube-client/paths.ts';
import { get, getApiGroups } from '../../../kube-client/requests.ts';
import {
  apiServerEndpoints,
  disruptionBudgets,
  networkPolicies,
  nodes,
} from '../../../kube-client/resources.ts';
import { allReplicas, closedPorts, countUsableNodes, findBlockedDrain } from '../checks/fit.ts';
import { nullOnKubeError } from '../../../kube-client/errors.ts';
import { deploymentPlace } from './installation.ts';

export const flowControlApi = 'flowcontrol.apiserver.k8s.io/v1';

/** LIMIT: a Node takes some 10 kB, and a larger cluster is assumed to have room for every replica. */
const nodesMax = 20;

export async function readServedApis(client: KubeClient): Promise<readonly string[]> {
  const { groups = [] } = await getApiGroups(client);
  return groups.flatMap(({ versions = [] }) => versions.map(({ groupVersion = '' }) => groupVersion));
}

/**
 * Reads the ports behind the Service `kubernetes`. Network plugins see these, which need not be the kubeconfig's. Null if it lists none.
 */
export async function readApiServerPorts(client: KubeClient): Promise<readonly number[] | null> {
  const listed = await get(client, apiServerEndpoints);
  const all = (listed?.subsets ?? []).flatMap(({ ports = [] }) => ports.flatMap(({ port }) => port ?? []));
  return all.length === 0 ? null : [...new Set(all)];
}

/** How many nodes can run the replicas. Null if the cluster has none yet, and Infinity if it has more than `nodesMax`. */
export async function readNodeCount(client: KubeClient, deployment: Deployment): Promise<number | null> {
  const query = { limit: String(nodesMax) };
  const { body } = await client.request({ method: 'GET', path: collectionPath(nodes), query });
  if (textAt(body, 'metadata', 'continue') !== '') return Infinity;
  return countUsableNodes(listAt(body, 'items') as readonly Node[], deployment) || null;
}

/**
 * Describes a port of the API server that NetworkPolicies close to the replicas, or returns null. Not every network plugin enforces
 * NetworkPolicies, so ask only if replicas do not work.
 */
export async function readClosedPort(client: KubeClient, namespace: string): Promise<string | null> {
  const deployment = await get(client, deploymentPlace(namespace));
  if (deployment === null || deployment.spec?.replicas === 0) return null;
  const policies = await listWithoutPaging(client, { ...networkPolicies, namespace });
  const [port] = closedPorts(policies, deployment, (await readApiServerPorts(client)) ?? []);
  return port === undefined
    ? null
    : `lockwarden’s NetworkPolicy does not open the API server’s port ${port}; add it to \`spec.egress\`, or to the Helm value \`networkPolicy.apiServerPorts\``;
}

/** Warns if lockwarden's PodDisruptionBudget is too strict or too loose for the cluster's nodes. Null if it fits. */
export async function readBudgetNote(client: KubeClient, namespace: string): Promise<string | null> {
  const deployment = await get(client, deploymentPlace(namespace));
  // In the demo, the Deployment has no pods that a drain could evict.
  if (deployment === null || (deployment.status?.replicas ?? 0) === 0) return null;
  const budget = (await get(client, { ...disruptionBudgets, namespace, name: 'lockwarden' })) ?? {};
  const count = await nullOnKubeError(readNodeCount(client, deployment));
  const note = (text: string): string =>
    `lockwarden’s PodDisruptionBudget ${text} (docs/operations.md#nodes)`;
  if (budget.spec?.maxUnavailable === allReplicas && count !== null && count > 1)
    return note('lets a drain stop all replicas at once, although several nodes can run them');
  const mayStop = Number(budget.spec?.maxUnavailable);
  const replicas = deployment.spec?.replicas ?? 1;
  const stricter = { spec: { maxUnavailable: mayStop - 1 } };
  const isLoose = mayStop > 1 && replicas > 1 && replicas - mayStop < 2;
  if (isLoose && count !== null && findBlockedDrain(stricter, deployment, count) === null)
    return note(
      `lets a drain stop ${mayStop} replicas at once, although there are enough nodes for a stricter one`,
    );
  const blocked = findBlockedDrain(budget, deployment, count);
  return blocked && note(`would block a drain, because ${blocked.why}`);
}

/** Says how to install in a cluster without the API for flow control. Null if the cluster has it. */
export async function readFlowControlNote(client: KubeClient): Promise<string | null> {
  return (await readServedApis(client)).includes(flowControlApi)
    ? null
    : 'there is no API for flow control, so Helm needs `flowControl=false`, and kustomize the component `no-flow-control`';
}
