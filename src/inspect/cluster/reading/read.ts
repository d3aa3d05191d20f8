/** Helpers for reading from a cluster on behalf of a user who may lack some permissions. */
import type { KubeClient } from '../../../kube-client/client.ts';
import {
  isKubeError,
  isObjectNotFound,
  resultOrKubeError,
  nullOnErrorKind,
} from '../../../kube-client/errors.ts';
import { listPages, list } from '../../../kube-client/list.ts';
import type { Lease, Pod } from '../../../kube-client/objects.ts';
import { get, getOrThrow } from '../../../kube-client/requests.ts';
import type { WatchedObject, WatchedResource } from '../../../kube-client/resource.ts';
import { leases, namespaces, pods } from '../../../kube-client/resources.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { nodeLeaseNamespace } from '../../../policy/built-in.ts';
import { replicaSelector } from '../../../webhook/replica/names.ts';

/** Which cluster and namespace a command reads, and where lockwarden is installed. */
export interface ReadScope {
  readonly client: KubeClient;
  readonly clock: Clock;
  /** The namespace of the locks. Null means all. */
  readonly namespace: string | null;
  readonly ownNamespace: string;
  /** Whether the question is about the team of `namespace`. No other namespace's locks, pods or labels are then listed. */
  readonly isOfTeam?: boolean;
}

/**
 * Lists a resource page by page, and visits each object. A resource that the API server does not serve counts as empty.
 *
 * @throws KubeError
 */
export async function forEachListed<T>(
  client: KubeClient,
  resource: WatchedResource<T>,
  visit: (object: WatchedObject<T>) => void,
): Promise<void> {
  await listPages(client, resource, (page) => page.forEach(visit)).catch(nullOnErrorKind('not-found'));
}

/** Like `forEachListed`, but returns the objects. @throws KubeError */
export async function listServed<T>(client: KubeClient, resource: WatchedResource<T>): Promise<readonly T[]> {
  return (await list(client, resource).catch(nullOnErrorKind('not-found'))) ?? [];
}

/** Awaits a read, and returns a warning if it is forbidden. Other errors are thrown. */
export async function warningIfForbidden(
  consequence: string,
  read: Promise<unknown>,
): Promise<readonly string[]> {
  try {
    await read;
    return [];
  } catch (error) {
    if (!isKubeError(error, 'forbidden')) throw error;
    return [`${consequence}: ${error.message}`];
  }
}

/** Whether a namespace is known not to exist. A failed request gives false, as this only feeds a hint. */
export async function isNamespaceMissing(client: KubeClient, namespace: string): Promise<boolean> {
  return isObjectNotFound(await resultOrKubeError(getOrThrow(client, { ...namespaces, name: namespace })));
}

/**
 * Reads the Lease of a pod's node. Null if the pod has no node, or the node has no Lease.
 *
 * @throws KubeError
 */
export async function readNodeLease(client: KubeClient, pod: Pod | null | undefined): Promise<Lease | null> {
  const name = pod?.spec?.nodeName;
  return name ? get(client, { ...leases, namespace: nodeLeaseNamespace, name }) : null;
}

/** @throws KubeError */
export function listReplicaPods(client: KubeClient, ownNamespace: string): Promise<readonly Pod[]> {
  return listServed(client, { ...pods, namespace: ownNamespace, labelSelector: replicaSelector });
}
