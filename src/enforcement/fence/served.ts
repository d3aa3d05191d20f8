/** Asks the API server which resources the API groups of fences have. */
import type { KubeClient } from '../../api-server/client.ts';
import { KubeError } from '../../api-server/errors.ts';
import { at, listAt, textAt } from '../../core/locks/json.ts';
import type { LockFence } from './api.ts';

export interface ServedResource {
  readonly name: string;
  readonly kind?: string;
  /** The path of its API version, such as `/apis/apps/v1`. */
  readonly root: string;
  readonly isNamespaced: boolean;
  readonly verbs: readonly unknown[];
  readonly subresources: readonly string[];
}

/** The resources of each API group, by name. A group that does not exist has none. A group that is not in the map is not known. */
export type Served = ReadonlyMap<string, ReadonlyMap<string, ServedResource>>;

/** Leaves out the groups that get no answer, such as one of an aggregated API server that is down. */
export async function readServed(
  client: KubeClient,
  fences: readonly Pick<LockFence, 'writes'>[],
  signal?: AbortSignal,
): Promise<Served> {
  const get = async (path: string): Promise<unknown> => {
    try {
      return (await client.request({ method: 'GET', path, signal })).body;
    } catch (error) {
      if (error instanceof KubeError && error.kind !== 'aborted') return null;
      throw error;
    }
  };
  const groups = new Set(fences.flatMap(({ writes }) => writes.flatMap(({ apiGroups = [''] }) => apiGroups)));
  // Only groups that exist are asked for, so that invented names cause no requests.
  const index = [...groups].some((group) => group !== '') ? await get('/apis') : null;
  const served = new Map<string, ReadonlyMap<string, ServedResource>>();
  for (const group of groups) {
    const roots = rootsOf(group, index);
    if (roots === null) continue;
    const lists = await Promise.all(roots.map(get));
    if (!lists.every((list) => Array.isArray(at(list, 'resources')))) continue;
    const resources = roots.flatMap((root, position) => resourcesIn(lists[position], root));
    // The preferred version comes first, and wins.
    served.set(group, new Map(resources.toReversed().map((each) => [each.name, each])));
  }
  return served;
}

/** The paths of a group's versions; null if they are not known. */
function rootsOf(group: string, index: unknown): readonly string[] | null {
  if (group === '') return ['/api/v1'];
  if (!Array.isArray(at(index, 'groups'))) return null;
  const found = listAt(index, 'groups').find((each) => textAt(each, 'name') === group);
  return listAt(found, 'versions').map((version) => `/apis/${textAt(version, 'groupVersion')}`);
}

function resourcesIn(list: unknown, root: string): readonly ServedResource[] {
  const all = listAt(list, 'resources');
  const paths = all.map((resource) => textAt(resource, 'name').split('/'));
  return all.flatMap((resource) => {
    const name = textAt(resource, 'name');
    if (name.includes('/')) return [];
    const subresources = paths.flatMap(([parent, child]) => (parent === name ? (child ?? []) : []));
    const isNamespaced = at(resource, 'namespaced') === true;
    return {
      name,
      kind: textAt(resource, 'kind'),
      root,
      isNamespaced,
      verbs: listAt(resource, 'verbs'),
      subresources,
    };
  });
}
