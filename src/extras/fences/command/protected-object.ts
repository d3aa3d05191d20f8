/** Builds the dry runs with which `lockwarden fence prove` tests a fence: one write for each resource that the fence covers. */
import { collectionPath, objectPath, type ResourceCollection } from '../../../kube-client/paths.ts';
import type { KubeObject } from '../../../kube-client/objects.ts';
import { listWithoutPaging } from '../../../kube-client/list.ts';
import type { KubeClient, KubeRequest } from '../../../kube-client/client.ts';
import { nullOnErrorKind } from '../../../kube-client/errors.ts';
import type { FenceEntry, LockFence } from '../api.ts';
import { kubectlResourceName, resourcesProtectedBy, type ProtectedResource } from '../resources.ts';
import type { ServedResources } from '../served.ts';

export interface TrialTarget {
  /** Such as `deployments.apps`. */
  readonly resource: string;
  /** Finds a dry run that patches an existing object, or else creates an empty one. Null if neither is possible. */
  readonly findWrite: () => Promise<KubeRequest | null>;
}

/** The resources on which to test a fence. A `*` skips resources that store nothing, such as SubjectAccessReviews. */
export function trialTargetsOf(
  client: KubeClient,
  fence: LockFence,
  served: ServedResources,
): readonly TrialTarget[] {
  return fence.writes.flatMap((entry) =>
    resourcesProtectedBy(entry, served)
      .filter((each) => isPatchable(each) || !entry.resources.includes('*'))
      .map((each) => ({
        resource: kubectlResourceName(each.apiGroup, each.name),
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
  entry: FenceEntry,
  fenceNamespace: string,
): Promise<KubeRequest | null> {
  const path = isPatchable(resource) ? await findObject(client, resource, entry, fenceNamespace) : null;
  const query = { dryRun: 'All' };
  // The patch sets an annotation to the current time, because fences always allow a write that changes nothing.
  const annotations = { 'lockwarden.dev/proof': new Date().toISOString() };
  const contentType = 'application/merge-patch+json';
  if (path !== null)
    return { method: 'PATCH', path, query, body: { metadata: { annotations } }, contentType };
  // Never try to create a Namespace: its generated name would not be among the `namespaces` that the fence covers.
  if (!isPatchable(resource) || resource.name === 'namespaces') return null;
  const { apiVersion, kind, isNamespaced } = resource;
  const metadata = { generateName: 'lockwarden-proof-', annotations, labels: entry.objects ?? {} };
  const body = { apiVersion, kind, metadata };
  return {
    method: 'POST',
    path: collectionPath(
      collectionOf(resource, isNamespaced ? (entry.namespaces?.[0] ?? fenceNamespace) : ''),
    ),
    query,
    body,
  };
}

async function findObject(
  client: KubeClient,
  resource: ProtectedResource,
  { namespaces, objects = {} }: FenceEntry,
  fenceNamespace: string,
): Promise<string | null> {
  const isNamespace = resource.apiGroup === '' && resource.name === 'namespaces';
  const labels = Object.entries(objects).map(([key, value]) => `${key}=${value}`);
  // For Namespaces, `namespaces` selects the objects themselves, by name.
  if (isNamespace && namespaces !== undefined)
    labels.push(`kubernetes.io/metadata.name in (${namespaces.join()})`);
  const query = { limit: '1', labelSelector: labels.join(',') };
  // The candidates' own namespace comes first, because they most likely may write there.
  for (const namespace of resource.isNamespaced ? (namespaces ?? [fenceNamespace, '']) : ['']) {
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
