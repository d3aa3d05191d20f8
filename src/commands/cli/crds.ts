/** lockwarden's CRDs, for `install` and `uninstall`. */
import { lockFenceResource } from '../../features/fences/api.ts';
import type { KubeObject } from '../../kube-client/objects.ts';
import type { ObjectLocation, Resource } from '../../kube-client/paths.ts';
import { apiGroup, policyResources } from '../../policy/api.ts';

/** The resources of the users' policies and fences, by kind. */
export const policyKinds = { ...policyResources, LockFence: lockFenceResource };

export const crdResource: Resource<KubeObject> = {
  apiVersion: 'apiextensions.k8s.io/v1',
  plural: 'customresourcedefinitions',
};

export function crdPlace({ plural }: { readonly plural: string }): ObjectLocation<KubeObject> {
  return { ...crdResource, name: `${plural}.${apiGroup}` };
}
