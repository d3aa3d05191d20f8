/** lockwarden's CRDs, for `install` and `uninstall`. */
import type { KubeObject } from '../../kube-client/objects.ts';
import type { ObjectLocation, Resource } from '../../kube-client/paths.ts';
import { apiGroup, policyResources } from '../../policy/api.ts';
import { storedFences } from '../../webhook/registration/fence-names.ts';

/** The resources of the users' policies and fences, by kind. */
export const policyKinds = { ...policyResources, LockFence: storedFences };

export const crdResource: Resource<KubeObject> = {
  apiVersion: 'apiextensions.k8s.io/v1',
  plural: 'customresourcedefinitions',
};

export function crdPlace({ plural }: { readonly plural: string }): ObjectLocation<KubeObject> {
  return { ...crdResource, name: `${plural}.${apiGroup}` };
}
