/** Reads the installation that a cluster already has, and checks that the cluster can take the new one. */
import { lockFenceResource } from '../../features/fences/api.ts';
import { ownBindingLocation } from '../../inspect/cluster/own-namespace.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import { listWithoutPaging } from '../../kube-client/list.ts';
import type { KubeObject } from '../../kube-client/objects.ts';
import { ownerOf } from '../../kube-client/owner.ts';
import { get, getApiResources } from '../../kube-client/requests.ts';
import { labelsOf } from '../../kube-client/resource.ts';
import { clusterRoles, namespaces } from '../../kube-client/resources.ts';
import { apiGroup } from '../../policy/api.ts';
import { enforcementLabel } from '../../policy/built-in.ts';
import { LockwardenError, usageError } from '../../runtime/errors.ts';
import type { Traces } from './components.ts';
import { deploymentPlace } from './rollout.ts';

/** Without a Deployment, an earlier run may still have labelled the namespace. */
export interface Installed {
  readonly enforcement: string | null;
  readonly traces: Traces | null;
}

export const nothingInstalled: Installed = { enforcement: null, traces: null };

/** @throws LockwardenError `AlreadyGuarded` if another tool manages it; KubeError */
export async function readInstalled(client: KubeClient, namespace: string): Promise<Installed> {
  const deployment = await get(client, deploymentPlace(namespace));
  const owner =
    ownerOf(deployment, ['spec', 'template']) ?? ownerOf(await get(client, ownBindingLocation), ['subjects']);
  if (owner !== null)
    throw new LockwardenError(
      'AlreadyGuarded',
      `${owner.name} manages lockwarden in \`${namespace}\`, so nothing was changed; upgrade it with that tool, and change its settings in ${owner.place}`,
    );
  const own = await get(client, { ...namespaces, name: namespace });
  const isLasting = own?.metadata?.deletionTimestamp === undefined;
  const enforcement = (isLasting ? labelsOf(own)[enforcementLabel] : null) ?? null;
  if (deployment === null || !isLasting) return { enforcement, traces: null };
  const exists = async (apiVersion: string, plural: string, place: object = {}): Promise<boolean> =>
    (await get(client, { apiVersion, plural, name: 'lockwarden', ...place })) !== null;
  const has = {
    failoverRole: (await get(client, { ...clusterRoles, name: 'lockwarden-failover' })) !== null,
    priorityLevel: await exists('flowcontrol.apiserver.k8s.io/v1', 'prioritylevelconfigurations'),
    serviceMonitor: await exists('monitoring.coreos.com/v1', 'servicemonitors', { namespace }),
    prometheusRule: await exists('monitoring.coreos.com/v1', 'prometheusrules', { namespace }),
  };
  return { enforcement, traces: { deployment, enforcement, has } };
}

/** Without the component, their admission policies would go on rejecting, and nobody would update them. @throws LockwardenError; KubeError */
export async function requireNoFences(client: KubeClient): Promise<void> {
  const fences = await listWithoutPaging(client, lockFenceResource).catch(nullOnErrorKind('not-found'));
  if (fences !== null && fences.length > 0)
    throw usageError(
      'delete your LockFences before you remove the component; `kubectl get lockfences -A` lists them',
    );
}

/** kubectl would apply all other objects, and leave replicas that wait for a certificate, for example. @throws LockwardenError; KubeError */
export async function requireKinds(client: KubeClient, objects: readonly KubeObject[]): Promise<void> {
  for (const [apiVersion, ofVersion] of Map.groupBy(objects, (each) => each.apiVersion ?? '')) {
    if (apiVersion.startsWith(`${apiGroup}/`)) continue;
    const served = await getApiResources(client, apiVersion).catch(nullOnErrorKind('not-found'));
    const missing = ofVersion.find(
      ({ kind }) => served?.resources?.some((each) => each.kind === kind) !== true,
    );
    if (missing !== undefined)
      throw usageError(
        `the cluster has no ${missing.kind ?? ''} in ${apiVersion}, so nothing was changed; lockwarden needs Kubernetes 1.30 or later, and some components need more (docs/install-options.md#components)`,
      );
  }
}
