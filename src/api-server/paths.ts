/**
 * Says where objects are in the API, and is the only place that builds their paths. Callers add to a resource by spreading it:
 * `{ ...pods, namespace }` is a collection, and `{ ...pods, namespace, name }` one object.
 */

/** A resource of the API whose objects have the type `T`. */
export interface Resource<T> {
  /** The group and version, such as `v1` or `coordination.k8s.io/v1`. */
  readonly apiVersion: string;
  readonly plural: string;
  /** Never set. It carries `T` to the functions that read and write. */
  readonly objectType?: T;
}

/** The objects of a resource in one namespace. Without a namespace: those of the whole cluster. */
export interface ResourceCollection<T> extends Resource<T> {
  readonly namespace?: string | null | undefined;
}

export interface ObjectApiLocation<T> extends ResourceCollection<T> {
  readonly name: string;
  /** A subresource, such as `status` or `log`. */
  readonly subresource?: string;
}

/** The path at which the API server lists its API groups. */
export const apiGroupsPath = '/apis';

/** The path of an API version, at which the API server lists its resources. */
export function groupVersionPath(apiVersion: string): string {
  return `/${apiVersion.includes('/') ? 'apis' : 'api'}/${apiVersion}`;
}

export function collectionPath({ apiVersion, plural, namespace }: ResourceCollection<unknown>): string {
  const scope = typeof namespace === 'string' ? `/namespaces/${encodeURIComponent(namespace)}` : '';
  return `${groupVersionPath(apiVersion)}${scope}/${plural}`;
}

export function objectPath(place: ObjectApiLocation<unknown>): string {
  const path = `${collectionPath(place)}/${encodeURIComponent(place.name)}`;
  return place.subresource === undefined ? path : `${path}/${place.subresource}`;
}
