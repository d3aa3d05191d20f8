/** Finds objects that a fence protects, to try writes on. */
import type { KubeClient } from '../../../api-server/client.ts';
import { nullIf } from '../../../api-server/errors.ts';
import type { FenceEntry, LockFence } from '../../../enforcement/fence/api.ts';
import {
  describeResource,
  protectedBy,
  type ProtectedResource,
} from '../../../enforcement/fence/resources.ts';
import type { Served } from '../../../enforcement/fence/served.ts';
import { listAt, textAt } from '../../../core/locks/json.ts';

export interface Target {
  /** Such as `deployments.apps`. */
  readonly resource: string;
  /** The API path of one of its objects; null: none was found. */
  readonly path: string | null;
}

/** One target for each resource that an entry names. For `*`, the resources that have objects. @throws KubeError */
export async function protectedObjects(
  client: KubeClient,
  fence: LockFence,
  served: Served,
): Promise<readonly Target[]> {
  const targets = new Map<string, Target>();
  for (const entry of fence.writes)
    for (const each of protectedBy(entry, served)) {
      const isPatchable = ['list', 'patch'].every((verb) => each.verbs.includes(verb));
      const path = isPatchable ? await findObject(client, each, entry, fence.namespace) : null;
      const resource = describeResource(each.apiGroup, each.name);
      if (path !== null || !entry.resources.includes('*')) targets.set(path ?? resource, { resource, path });
    }
  return [...targets.values()];
}

async function findObject(
  client: KubeClient,
  resource: ProtectedResource,
  { namespaces, objects = {} }: FenceEntry,
  own: string,
): Promise<string | null> {
  const isNamespace = resource.apiGroup === '' && resource.name === 'namespaces';
  const labels = Object.entries(objects).map(([key, value]) => `${key}=${value}`);
  // The namespaces of an entry also select among the Namespaces themselves.
  if (isNamespace && namespaces !== undefined)
    labels.push(`kubernetes.io/metadata.name in (${namespaces.join()})`);
  const query = { limit: '1', labelSelector: labels.join(',') };
  // Try the candidates' own namespace first, because they most likely have write access there.
  for (const namespace of resource.isNamespaced ? (namespaces ?? [own, '']) : ['']) {
    const found = await client
      .request({ method: 'GET', path: pathOf(resource, namespace), query })
      .catch(nullIf('forbidden'));
    const [item] = listAt(found?.body, 'items');
    if (item !== undefined)
      return `${pathOf(resource, textAt(item, 'metadata', 'namespace'))}/${encodeURIComponent(textAt(item, 'metadata', 'name'))}`;
  }
  return null;
}

function pathOf({ root, name }: ProtectedResource, namespace: string): string {
  return namespace === '' ? `${root}/${name}` : `${root}/namespaces/${namespace}/${name}`;
}
