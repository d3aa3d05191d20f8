/** Finds where a cluster serves the objects of the manifests. */
import { flowControlApi } from '../../inspect/cluster/reading/read-fit.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import type { KubeObject } from '../../kube-client/objects.ts';
import type { ObjectLocation } from '../../kube-client/paths.ts';
import { getApiResources } from '../../kube-client/requests.ts';
import { policyResources } from '../../policy/api.ts';
import { usageError } from '../../runtime/errors.ts';

/** An object of the manifests, with its location in the API. */
export interface Placed {
  readonly object: KubeObject;
  readonly place: ObjectLocation<KubeObject>;
}

/** Finds the API location of each object. Leaves out the objects whose kind the cluster does not have. @throws KubeError */
export async function placeKnown(
  client: KubeClient,
  objects: readonly KubeObject[],
): Promise<readonly Placed[]> {
  const versions = new Set(objects.map(({ apiVersion = '' }) => apiVersion));
  const served = new Map(
    await Promise.all([...versions].map(async (each) => [each, await resourcesOf(client, each)] as const)),
  );
  return objects.flatMap((object) => {
    const { apiVersion = '', kind, metadata: { name = '', namespace } = {} } = object;
    const resource = served.get(apiVersion)?.find((each) => each.kind === kind);
    if (resource?.name === undefined) return [];
    return {
      object,
      place: { apiVersion, plural: resource.name, name, ...(resource.namespaced === true && { namespace }) },
    };
  });
}

/**
 * Finds the API location of each object, and throws if the cluster lacks a kind. kubectl would apply all other objects, and leave replicas
 * that wait for a certificate, for example.
 * @throws LockwardenError; KubeError
 */
export async function placeAll(
  client: KubeClient,
  objects: readonly KubeObject[],
): Promise<readonly Placed[]> {
  const placed = await placeKnown(client, objects);
  const missing = objects.find((each) => !placed.some(({ object }) => object === each));
  if (missing === undefined) return placed;
  const remedy =
    missing.apiVersion === flowControlApi
      ? 'it needs `--component no-flow-control`'
      : 'lockwarden needs Kubernetes 1.30 or later, and some components need more';
  throw usageError(
    `the cluster has no ${missing.kind ?? ''} in ${missing.apiVersion ?? ''}, so nothing was changed; ${remedy} (docs/reference/installation.md#components)`,
  );
}

async function resourcesOf(client: KubeClient, apiVersion: string) {
  // The cluster is not asked about ClusterLockPolicies, because this run may be about to apply their CRD.
  const policy = policyResources.ClusterLockPolicy;
  if (apiVersion === policy.apiVersion)
    return [{ kind: 'ClusterLockPolicy', name: policy.plural, namespaced: false }];
  const served = await getApiResources(client, apiVersion).catch(nullOnErrorKind('not-found'));
  return (served?.resources ?? []).filter(({ name = '' }) => !name.includes('/'));
}
