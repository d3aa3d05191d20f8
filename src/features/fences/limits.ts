/**
 * The quota on the LockFences of one namespace, which limits how much they slow down everybody else's writes. The API server compares each
 * write with every admission policy binding, and prepares an evaluation for each binding that matches, whoever writes. Pure.
 */
import { listAt, objectAt } from '../../core/locks/json.ts';
import type { FencedResourceRule, LockFence } from './api.ts';
import { hasNamespaceOrLabelSelectors } from './objects.ts';
import { kubectlResourceNameOf, resourcesProtectedBy } from './resources.ts';
import type { ServedResources } from './served.ts';

/** LIMIT: the most admission policy bindings for one namespace's fences. It fits two fences with the longest `writes` list. */
export const policyBindingsPerNamespaceMax = 64;
/**
 * LIMIT: the most API groups, resources, namespaces and labels that the fences of one namespace may name together, because the API server
 * parses the selectors again for each write.
 */
export const fenceSpecNamesPerNamespaceMax = 512;
/**
 * LIMIT: the most admission policy bindings of one namespace's fences that may cover the same write outside that namespace. Each adds about
 * 0.2 ms to the write (`bench/fences.ts`), so together they add a millisecond.
 */
export const policyBindingsPerWriteMax = 5;

/**
 * The label by which an administrator exempts a namespace from the quota on fences. It goes on lockwarden's own namespace, because tenants
 * can often label theirs.
 */
export function fenceQuotaExemptionLabel(namespace: string): string {
  return `fences.lockwarden.dev/${namespace}`;
}

/** Counts the API groups, resources, namespaces and labels that a fence's `spec` names. The `spec` need not be valid. */
export function countNamesInFenceSpec(spec: unknown): number {
  const counts = listAt(spec, 'writes').map(
    (entry) =>
      ['apiGroups', 'resources', 'namespaces'].reduce((sum, key) => sum + listAt(entry, key).length, 0) +
      Object.keys(objectAt(entry, 'objects')).length,
  );
  return counts.reduce((sum, count) => sum + count, 0);
}

export const tooManyPolicyBindingsMessage = `the fences of a namespace may have ${policyBindingsPerNamespaceMax} bindings together`;
export const tooManyFenceSpecNamesMessage = `the fences of a namespace may name ${fenceSpecNamesPerNamespaceMax} API groups, resources, namespaces and labels together`;

/**
 * The writes outside the fence's own namespace that one admission policy binding covers, as a set of namespaces for each resource. The
 * empty string means all namespaces, or a cluster-scoped resource.
 */
type Reach = ReadonlyMap<string, ReadonlySet<string>>;

/**
 * Counts how much of a namespace's quota its fences use. Add the fences from the oldest to the newest, so that a new fence displaces no
 * other.
 */
export class FenceQuota {
  readonly #served: ServedResources;
  #reaches: readonly Reach[] = [];
  #names = 0;

  constructor(served: ServedResources) {
    this.#served = served;
  }

  /** Counts the fence against its namespace's quota and returns null, or describes the limit that it would exceed. */
  add(fence: LockFence): string | null {
    const names = this.#names + countNamesInFenceSpec(fence);
    if (names > fenceSpecNamesPerNamespaceMax) return tooManyFenceSpecNamesMessage;
    const bindings = hasNamespaceOrLabelSelectors(fence)
      ? fence.writes.map((entry) => [entry])
      : [fence.writes];
    if (this.#reaches.length + bindings.length > policyBindingsPerNamespaceMax)
      return tooManyPolicyBindingsMessage;
    const added = bindings.map((entries) => reachOf(entries, fence.namespace, this.#served));
    const reaches = [...this.#reaches, ...added];
    const crowded = [...new Set(added.flatMap((reach) => [...reach.keys()]))].find(
      (resource) => mostCovering(reaches, resource) > policyBindingsPerWriteMax,
    );
    if (crowded !== undefined)
      return `at most ${policyBindingsPerWriteMax} fences or entries of a namespace may cover the same \`${crowded}\` outside it, because each slows down every write there`;
    this.#reaches = reaches;
    this.#names = names;
    return null;
  }
}

function reachOf(entries: readonly FencedResourceRule[], own: string, served: ServedResources): Reach {
  const reach = new Map<string, ReadonlySet<string>>();
  for (const entry of entries) {
    const { apiGroups = [''], resources, namespaces = [''] } = entry;
    const others = new Set(namespaces.filter((name) => name !== own));
    const unknown = apiGroups
      .filter((group) => !served.has(group))
      .flatMap((apiGroup) => resources.map((name) => ({ apiGroup, name, isNamespaced: true })));
    for (const { apiGroup, name, isNamespaced } of [...resourcesProtectedBy(entry, served), ...unknown]) {
      // A cluster-scoped resource other than Namespaces counts as covered everywhere, because no namespace selector restricts it.
      const covered = isNamespaced || (apiGroup === '' && name === 'namespaces') ? others : new Set(['']);
      if (covered.size > 0) reach.set(kubectlResourceNameOf(apiGroup, name), covered);
    }
  }
  return reach;
}

/** The largest number of admission policy bindings that a single write of this resource can match. */
function mostCovering(reaches: readonly Reach[], resource: string): number {
  const counts = new Map<string, number>();
  for (const reach of reaches)
    for (const namespace of reach.get(resource) ?? [])
      counts.set(namespace, (counts.get(namespace) ?? 0) + 1);
  const everywhere = counts.get('') ?? 0;
  counts.delete('');
  return everywhere + Math.max(0, ...counts.values());
}
