/**
 * The quota on the LockFences of one namespace, which limits how much they slow down everybody else's writes. The API server compares each
 * write with every admission policy binding, and prepares an evaluation for each binding that matches, whoever writes. Pure.
 */
import { listAt, objectAt } from '../../general/json.ts';
import type { FenceEntry, LockFence } from './api.ts';
import { hasSelectors } from './objects.ts';
import { kubectlResourceName, resourcesProtectedBy } from './resources.ts';
import type { ServedResources } from './served.ts';

/**
 * The most bindings for the fences of one namespace.
 * LIMIT: fits two fences with the longest `writes` list.
 */
export const fenceBindingsMax = 64;
/**
 * The most names in the fences of one namespace.
 * LIMIT: it counts all API groups, resources, namespaces and labels together, because the API server parses the selectors again for each
 * write.
 */
export const fenceNamesMax = 512;
/**
 * LIMIT: how many of a namespace's bindings may cover the same write outside it. Each adds about 0.2 ms to the write (`bench/fences.ts`),
 * so together they add a millisecond.
 */
export const bindingsPerWriteMax = 5;

/** The label that exempts a namespace from the quota. It goes on lockwarden's own namespace, because tenants can often label theirs. */
export function quotaExemptionLabel(namespace: string): string {
  return `fences.lockwarden.dev/${namespace}`;
}

/** Counts the API groups, resources, namespaces and labels that a fence names. `spec` need not be valid. */
export function countFenceNames(spec: unknown): number {
  const counts = listAt(spec, 'writes').map(
    (entry) =>
      ['apiGroups', 'resources', 'namespaces'].reduce((sum, key) => sum + listAt(entry, key).length, 0) +
      Object.keys(objectAt(entry, 'objects')).length,
  );
  return counts.reduce((sum, count) => sum + count, 0);
}

export const tooManyBindingsMessage = `the fences of a namespace may have ${fenceBindingsMax} bindings together`;
export const tooManyNamesMessage = `the fences of a namespace may name ${fenceNamesMax} API groups, resources, namespaces and labels together`;

/**
 * What one binding covers outside the fence's own namespace: a set of namespaces for each resource. The empty string means all namespaces,
 * or a cluster-scoped resource.
 */
type Reach = ReadonlyMap<string, ReadonlySet<string>>;

/** Counts one namespace's fences against the quota. Add them from the oldest to the newest, so that a new fence displaces no other. */
export class FenceQuota {
  readonly #served: ServedResources;
  #reaches: readonly Reach[] = [];
  #names = 0;

  constructor(served: ServedResources) {
    this.#served = served;
  }

  /** Counts a fence, and returns null if it fits. Otherwise it is not counted, and the result names the limit. */
  add(fence: LockFence): string | null {
    const names = this.#names + countFenceNames(fence);
    if (names > fenceNamesMax) return tooManyNamesMessage;
    const bindings = hasSelectors(fence) ? fence.writes.map((entry) => [entry]) : [fence.writes];
    if (this.#reaches.length + bindings.length > fenceBindingsMax) return tooManyBindingsMessage;
    const added = bindings.map((entries) => reachOf(entries, fence.namespace, this.#served));
    const reaches = [...this.#reaches, ...added];
    const crowded = [...new Set(added.flatMap((reach) => [...reach.keys()]))].find(
      (resource) => mostCovering(reaches, resource) > bindingsPerWriteMax,
    );
    if (crowded !== undefined)
      return `at most ${bindingsPerWriteMax} fences or entries of a namespace may cover the same \`${crowded}\` outside it, because each slows down every write there`;
    this.#reaches = reaches;
    this.#names = names;
    return null;
  }
}

function reachOf(entries: readonly FenceEntry[], own: string, served: ServedResources): Reach {
  const reach = new Map<string, ReadonlySet<string>>();
  for (const entry of entries) {
    const { apiGroups = [''], resources, namespaces = [''] } = entry;
    const others = new Set(namespaces.filter((name) => name !== own));
    const unknown = apiGroups
      .filter((group) => !served.has(group))
      .flatMap((apiGroup) => resources.map((name) => ({ apiGroup, name, isNamespaced: true })));
    for (const { apiGroup, name, isNamespaced } of [...resourcesProtectedBy(entry, served), ...unknown]) {
      // No namespace selector restricts a cluster-scoped resource, except Namespaces.
      const covered = isNamespaced || (apiGroup === '' && name === 'namespaces') ? others : new Set(['']);
      if (covered.size > 0) reach.set(kubectlResourceName(apiGroup, name), covered);
    }
  }
  return reach;
}

/** The most bindings that a single write of this resource can match. */
function mostCovering(reaches: readonly Reach[], resource: string): number {
  const counts = new Map<string, number>();
  for (const reach of reaches)
    for (const namespace of reach.get(resource) ?? [])
      counts.set(namespace, (counts.get(namespace) ?? 0) + 1);
  const everywhere = counts.get('') ?? 0;
  counts.delete('');
  return everywhere + Math.max(0, ...counts.values());
}
