/**
 * Identifies a cluster by the uid of its `kube-system` namespace. That namespace is as old as the cluster, and backup tools do not carry
 * its uid to another cluster.
 */
import type { KubeClient } from './client.ts';
import { nullIf } from './errors.ts';
import { listAt, textAt } from '../core/locks/json.ts';

/** Null if the namespace does not exist yet, or listing it is forbidden. @throws KubeError */
export async function clusterIdentity(client: KubeClient, signal: AbortSignal): Promise<string | null> {
  // A list instead of a get, because watching namespaces needs that permission anyway.
  const query = { fieldSelector: 'metadata.name=kube-system' };
  const response = await client
    .request({ method: 'GET', path: '/api/v1/namespaces', query, signal })
    .catch(nullIf('forbidden'));
  const [namespace] = listAt(response?.body, 'items');
  return textAt(namespace, 'metadata', 'uid') || null;
}
