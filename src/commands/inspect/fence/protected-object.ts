/** Finds writes that a fence covers, to try them as dry runs. */
import { collectionPath, objectPath, type ResourceCollection } from '../../../api-server/paths.ts';
import type { KubeObject } from '../../../api-server/objects.ts';
import { listWithoutPaging } from '../../../api-server/list.ts';
import type { KubeClient, KubeRequest } from '../../../api-server/client.ts';
import { nullOnErrorKind } from '../../../api-server/errors.ts';
import type { FencedResourceRule, LockFence } from '../../../enforcement/fence/api.ts';
import {
  describeResource,
  resourcesProtectedBy,
  type ProtectedResource,
} from '../../../enforcement/fence/resources.ts';
import type { ServedResources } from '../../../enforcement/fence/served.ts';

export interface FencedResourceToDryRun {
  /** The resource, such as `deployments.apps`. */
  readonly resource: string;
  /** Looks for an object now, and gives a patch of it. If there is none, it gives the creation of an empty one, or null. */
  readonly findWrite: () => Promise<KubeRequest | null>;
}

/** One target for each resource of each entry. `*` leaves out resources that store nothing, such as reviews. */
export function fencedResourcesToDryRun(
  client: KubeClient,
  fence: LockFence,
  served: ServedResources,
): readonly FencedResourceToDryRun[] {
  return fence.writes.flatMap((entry) =>
    resourcesProtectedBy(entry, served)
      .filter((each) => isPatchable(each) || !entry.resources.includes('*'))
      .map((each) => ({
        resource: describeResource(each.apiGroup, each.name),
        findWrite: () => findWrite(client, each, entry, fence.namespace),
      })),
  );
}

function isPatchable({ verbs }: ProtectedResource): boolean {
  return verbs.includes('list') && verbs.includes('patch');
}

async function findWrite(
  client: KubeClient,
  resource: ProtectedResource,
  entry: FencedResourceRule,
  own: string,
): Promise<KubeRequest | null> {
  const path = isPatchable(resource) ? await findObject(client, resource, entry, own) : null;
  const query = { dryRun: 'All' };
  // The patch must change something, because fences always allow a no-op write.
  const annotations = { 'lockwarden.dev/proof': new Date().toISOString() };
  const contentType = 'application/merge-patch+json';
  if (path !== null)
    return { method: 'PATCH', path, query, body: { metadata: { annotations } }, contentType };
  // A new Namespace would not be among the `namespaces` of the entry.
  if (!isPatchable(resource) || resource.name === 'namespaces') return null;
  const { apiVersion, kind, isNamespaced } = resource;
  const metadata = { generateName: 'lockwarden-proof-', annotations, labels: entry.objects ?? {} };
  const body = { apiVersion, kind, metadata };
  return {
    method: 'POST',
    path: collectionPath(collectionOf(resource, isNamespaced ? (entry.namespaces?.[0] ?? own) : '')),
    query,
    body,
  };
}

async function findObject(
  client: KubeClient,
  resource: ProtectedResource,
  { namespaces, objects = {} }: FencedResourceRule,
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
    const found = await listWithoutPaging(client, collectionOf(resource, namespace), { query }).catch(
      nullOnErrorKind('forbidden'),
    );
    const metadata = found?.[0]?.metadata;
    if (metadata !== undefined)
      return objectPath({ ...collectionOf(resource, metadata.namespace ?? ''), name: metadata.name ?? '' });
  }
  return null;
}

function collectionOf(
  { apiVersion, name }: ProtectedResource,
  namespace: string,
): ResourceCollection<KubeObject> {
  return { apiVersion, plural: name, namespace: namespace === '' ? null : namespace };
}
