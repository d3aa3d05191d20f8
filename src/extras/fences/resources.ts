/** Works out which API resources the `writes` list of a fence covers. Pure. */
import type { FenceEntry } from './api.ts';
import type { ServedResources, ServedResource } from './served.ts';

/**
 * Matches the resources that no fence can protect, as `GROUP/RESOURCE`. Every candidate needs Leases and Events (objects.ts), and the API
 * server never applies admission policies to admission policies or their bindings.
 */
const unprotectable =
  /^(coordination\.k8s\.io\/lease(candidate)?s|(events\.k8s\.io)?\/events|admissionregistration\.k8s\.io\/\w+admissionpolic\w+)$/;

export function isFenceable(apiGroup: string, resource: string): boolean {
  return !unprotectable.test(`${apiGroup}/${resource}`);
}

export interface ProtectedResource extends ServedResource {
  readonly apiGroup: string;
}

/** The resources that an entry protects, among those that are known to be served. */
export function resourcesProtectedBy(
  { apiGroups = [''], resources }: FenceEntry,
  served: ServedResources,
): readonly ProtectedResource[] {
  return [...new Set(apiGroups)].flatMap((apiGroup) =>
    [...(served.get(apiGroup)?.values() ?? [])]
      .filter(({ name }) => resources.includes('*') || resources.includes(name))
      .filter(({ name }) => isFenceable(apiGroup, name))
      .map((resource) => ({ ...resource, apiGroup })),
  );
}

/** Such as `configmaps` or `deployments.apps`. */
export function kubectlResourceName(apiGroup: string, resource: string): string {
  return apiGroup === '' ? resource : `${resource}.${apiGroup}`;
}

function group(
  apiVersion: string,
  namespaced: string,
  clusterScoped = '',
): ReadonlyMap<string, ServedResource> {
  const resourcesOf = (
    names: string,
    { isNamespaced }: { readonly isNamespaced: boolean },
  ): [string, ServedResource][] =>
    (names.match(/\S+/g) ?? []).map((each) => {
      const [name = '', ...subresources] = each.split('/');
      return [name, { name, apiVersion, isNamespaced, verbs: [], subresources }];
    });
  return new Map([
    ...resourcesOf(namespaced, { isNamespaced: true }),
    ...resourcesOf(clusterScoped, { isNamespaced: false }),
  ]);
}

/**
 * The resources that are assumed when no cluster can be asked: those of the API groups that have not changed since Kubernetes 1.21. Only
 * the subresources whose writes carry no labels are listed.
 * SOURCE: https://github.com/kubernetes/kubernetes/tree/master/api/discovery
 */
export const builtInResources: ServedResources = new Map([
  [
    '',
    group(
      'v1',
      `bindings configmaps endpoints events limitranges persistentvolumeclaims pods/binding/eviction podtemplates
       replicationcontrollers/scale resourcequotas secrets serviceaccounts services`,
      'componentstatuses namespaces nodes persistentvolumes',
    ),
  ],
  [
    'apps',
    group('apps/v1', 'controllerrevisions daemonsets deployments/scale replicasets/scale statefulsets/scale'),
  ],
  ['batch', group('batch/v1', 'cronjobs jobs')],
]);
