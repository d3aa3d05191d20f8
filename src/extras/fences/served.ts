/** Asks API discovery which resources exist in the API groups that fences name. */
import { getApiGroups, getApiResources } from '../../kube-client/requests.ts';
import type { ApiGroupList, ApiResourceList } from '../../kube-client/objects.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { KubeError } from '../../kube-client/errors.ts';
import type { LockFence } from './api.ts';

export interface ServedResource {
  readonly name: string;
  readonly kind?: string;
  /** Such as `apps/v1`. */
  readonly apiVersion: string;
  readonly isNamespaced: boolean;
  readonly verbs: readonly string[];
  readonly subresources: readonly string[];
}

/**
 * The resources that a cluster serves, by API group and resource name. A group that does not exist has an empty map; one that could not be
 * read is missing.
 */
export type ServedResources = ReadonlyMap<string, ReadonlyMap<string, ServedResource>>;

/**
 * Reads the resources of the API groups that these fences name. It omits groups that get no answer, such as one of an aggregated API server
 * that is down.
 */
export async function readServedResources(
  client: KubeClient,
  fences: readonly Pick<LockFence, 'writes'>[],
  signal?: AbortSignal,
): Promise<ServedResources> {
  const groups = new Set(fences.flatMap(({ writes }) => writes.flatMap(({ apiGroups = [''] }) => apiGroups)));
  // Only groups that exist are asked, so that made-up names in a fence cause no requests.
  const index = [...groups].some((group) => group !== '')
    ? await getApiGroups(client, { signal }).catch(nullIfFailed)
    : null;
  const served = new Map<string, ReadonlyMap<string, ServedResource>>();
  for (const group of groups) {
    const versions = versionsOf(group, index);
    if (versions === null) continue;
    const lists = await Promise.all(
      versions.map((each) => getApiResources(client, each, { signal }).catch(nullIfFailed)),
    );
    if (!lists.every((list) => Array.isArray(list?.resources))) continue;
    const resources = versions.flatMap((each, position) => resourcesIn(lists[position] ?? {}, each));
    // Discovery lists a group's preferred version first. Reversing lets it win for a resource that several versions serve.
    served.set(group, new Map(resources.toReversed().map((each) => [each.name, each])));
  }
  return served;
}

function nullIfFailed(error: unknown): null {
  if (error instanceof KubeError && error.kind !== 'aborted') return null;
  throw error;
}

/** The API versions of a group. Empty if the group does not exist, and null if discovery has failed. */
function versionsOf(group: string, index: ApiGroupList | null): readonly string[] | null {
  if (group === '') return ['v1'];
  if (index?.groups == null) return null;
  const found = index.groups.find(({ name }) => name === group);
  return found?.versions?.map(({ groupVersion = '' }) => groupVersion) ?? [];
}

function resourcesIn({ resources = [] }: ApiResourceList, apiVersion: string): readonly ServedResource[] {
  const paths = resources.map(({ name = '' }) => name.split('/'));
  return resources.flatMap(({ name = '', kind = '', namespaced, verbs }) => {
    if (name.includes('/')) return [];
    const subresources = paths.flatMap(([parent, child]) => (parent === name ? (child ?? []) : []));
    return { name, kind, apiVersion, isNamespaced: namespaced === true, verbs: verbs ?? [], subresources };
  });
}
