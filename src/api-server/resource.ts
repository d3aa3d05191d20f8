/** Collections that can be listed and watched, and the fields that identify their objects. */
import { parseVersion } from '../core/resource-version.ts';
import { asText, fieldsOf, isObject, objectAt, type JsonObject } from '../core/locks/json.ts';

/** A collection of the API, as this layer reads it. */
export interface WatchedResource {
  /** Path of the collection: `/apis/coordination.k8s.io/v1/leases`. */
  readonly path: string;
  /** Ask for `PartialObjectMetadata`: the rest of each object then never leaves the API server. */
  readonly metadataOnly?: boolean;
  /**
   * Do not use `metadata.namespace=x` on the collection of all namespaces: kube-apiserver 1.36 then continues a list from
   * the wrong place. Name the namespace in the path; `metadata.namespace!=x` is fine.
   */
  readonly fieldSelector?: string;
  /** `key=value`; an object that loses its label is reported as deleted. */
  readonly labelSelector?: string;
  /** The objects in one page of a list, if they are large. Nothing else runs while a page is taken in. */
  readonly pageObjects?: number;
  /** A client-side filter, applied right after parsing. Default: all objects pass. */
  readonly passes?: (object: JsonObject) => boolean;
}

/** Restricts a collection to one namespace. Null leaves it unchanged. */
export function scopedToNamespace(resource: WatchedResource, namespace: string | null): WatchedResource {
  if (namespace === null) return resource;
  const [, api = '', plural = ''] = /^(.*)\/([^/]+)$/.exec(resource.path) ?? [];
  return { ...resource, path: `${api}/namespaces/${namespace}/${plural}` };
}

export function labelsOf(object: unknown): Readonly<Record<string, string>> {
  const labels = objectAt(object, 'metadata', 'labels');
  return Object.fromEntries(
    Object.entries(labels).filter((entry): entry is [string, string] => typeof entry[1] === 'string'),
  );
}

/** The part of a query that selects objects. */
export function selectorsOf({ fieldSelector, labelSelector }: WatchedResource): Record<string, string> {
  return {
    ...(fieldSelector !== undefined && { fieldSelector }),
    ...(labelSelector !== undefined && { labelSelector }),
  };
}

/** An object as the API server sent it, with its identifying fields extracted. */
export interface WatchedObject {
  /** Empty for a cluster-scoped object. */
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  /** The object itself, raw: times keep every digit that was written. */
  readonly object: JsonObject;
}

/** Whether a resource version is lower than another one of the same collection. */
export function isOlder(version: string, than: string): boolean {
  return (parseVersion(version) ?? 0) < (parseVersion(than) ?? 0);
}

/** A deleted object whose last state was not seen. */
export type VanishedObject = Pick<WatchedObject, 'namespace' | 'name' | 'uid'>;

/** Null if the object lacks a name or a version. */
export function watchedObject(value: unknown): WatchedObject | null {
  if (!isObject(value)) return null;
  const { namespace, name, uid, resourceVersion } = fieldsOf(value['metadata']);
  if (
    typeof name !== 'string' ||
    typeof resourceVersion !== 'string' ||
    name === '' ||
    resourceVersion === ''
  )
    return null;
  return { namespace: asText(namespace), name, uid: asText(uid), resourceVersion, object: value };
}

/**
 * The Accept header for a list or a watch of `resource`.
 * SOURCE: https://kubernetes.io/docs/reference/using-api/api-concepts/ (metadata-only fetches)
 */
export function acceptFor(resource: WatchedResource, verb: 'list' | 'watch'): string {
  if (resource.metadataOnly !== true) return 'application/json';
  const kind = verb === 'list' ? 'PartialObjectMetadataList' : 'PartialObjectMetadata';
  return `application/json;as=${kind};g=meta.k8s.io;v=v1`;
}
