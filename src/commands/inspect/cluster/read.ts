/** Reads from a cluster for a user who may lack permissions. */
import type { KubeClient } from '../../../api-server/client.ts';
import { isKubeErrorOfKind, isObjectNotFoundError, KubeError } from '../../../api-server/errors.ts';
import { listPages } from '../../../api-server/list.ts';
import type { Lease, Pod } from '../../../api-server/objects.ts';
import { get, getOrThrow } from '../../../api-server/requests.ts';
import type { WatchedObject, WatchedResource } from '../../../api-server/resource.ts';
import { leases, namespaces, pods } from '../../../api-server/resources.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { nodeLeaseNamespace } from '../../../policy/built-in.ts';
import { replicaSelector } from '../../../stored/names.ts';

export interface ClientAndNamespaces {
  readonly client: KubeClient;
  readonly clock: Clock;
  /** The namespace of the locks; null: all namespaces. */
  readonly namespace: string | null;
  readonly ownNamespace: string;
}

/** Resolves to the KubeError instead of rejecting with it, for a read whose failure is an answer too. */
export function resultOrKubeError<T>(read: Promise<T>): Promise<T | KubeError> {
  return read.catch((error: unknown) => {
    if (error instanceof KubeError) return error;
    throw error;
  });
}

/** Resolves to null if the request is denied or fails, for a read that only adds a hint. */
export async function nullOnKubeError<T>(read: Promise<T>): Promise<T | null> {
  const result = await resultOrKubeError(read);
  return result instanceof KubeError ? null : result;
}

/** Calls `visit` for each object. A kind that the API server does not serve counts as empty. @throws KubeError */
export async function forEachListedObject<T>(
  client: KubeClient,
  resource: WatchedResource<T>,
  visit: (object: WatchedObject<T>) => void,
): Promise<void> {
  try {
    await listPages(client, resource, (page) => page.forEach(visit), new AbortController().signal);
  } catch (error) {
    if (!isKubeErrorOfKind(error, 'not-found')) throw error;
  }
}

/** Resolves to one caveat that starts with `consequence` if RBAC denies the read, else to none. */
export async function warningIfForbidden(
  consequence: string,
  read: Promise<unknown>,
): Promise<readonly string[]> {
  try {
    await read;
    return [];
  } catch (error) {
    if (!isKubeErrorOfKind(error, 'forbidden')) throw error;
    return [`${consequence}: ${error.message}`];
  }
}

/** True only if the API server says so. This is for a hint, so a request that is denied or fails is no error. */
export async function isNamespaceMissing(client: KubeClient, namespace: string): Promise<boolean> {
  return isObjectNotFoundError(
    await resultOrKubeError(getOrThrow(client, { ...namespaces, name: namespace })),
  );
}

/** The heartbeat of a pod's node. Null if there is none. @throws KubeError */
export async function readNodeLease(client: KubeClient, pod: Pod | null | undefined): Promise<Lease | null> {
  const name = pod?.spec?.nodeName;
  return name ? get(client, { ...leases, namespace: nodeLeaseNamespace, name }) : null;
}

/** The pods of lockwarden. @throws KubeError */
export async function listReplicaPods(client: KubeClient, ownNamespace: string): Promise<readonly Pod[]> {
  const replicas: Pod[] = [];
  const resource = { ...pods, namespace: ownNamespace, labelSelector: replicaSelector };
  await forEachListedObject(client, resource, ({ object }) => replicas.push(object));
  return replicas;
}
