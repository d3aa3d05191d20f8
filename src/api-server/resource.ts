/** Collections that can be listed and watched, and the fields that identify their objects. */
import { parseVersion } from '../core/resource-version.ts';
import { asText, fieldsOf, isObject, objectAt } from '../core/locks/json.ts';
import type { ResourceCollection } from './paths.ts';

/** A collection, and which of its objects to list or watch. */
export type WatchedResource<T> = ResourceCollection<T> & ListWatchFilter<T>;

export interface ListWatchFilter<T> {
  /** Ask for `PartialObjectMetadata`: the rest of each object then never leaves the API server. */
  readonly metadataOnly?: boolean;
  /**
   * Do not use `metadata.namespace=x` on the collection of all namespaces: kube-apiserver 1.36 then continues a list from
   * the wrong place. Set `namespace` instead; `metadata.namespace!=x` is fine.
   */
  readonly fieldSelector?: string;
  /** `key=value`; an object that loses its label is reported as deleted. */
  readonly labelSelector?: string;
  /** The objects in one page of a list, if they are large. Nothing else runs while a page is taken in. */
  readonly pageObjects?: number;
  /** A client-side filter, applied right after parsing. Default: all objects pass. */
  readonly passes?: (object: T) => boolean;
}

export function labelsOf(object: unknown): Readonly<Record<string, string>> {
  const labels = objectAt(object, 'metadata', 'labels');
  return Object.fromEntries(
    Object.entries(labels).filter((entry): entry is [string, string] => typeof entry[1] === 'string'),
  );
}

/** The part of a query that selects objects. */
export function selectorQueryParams({
  fieldSelector,
  labelSelector,
}: ListWatchFilter<never>): Record<string, string> {
  return {
    ...(fieldSelector !== undefined && { fieldSelector }),
    ...(labelSelector !== undefined && { labelSelector }),
  };
}

/** An object as the API server sent it, with its identifying fields extracted. */
export interface WatchedObject<T> {
  /** Empty for a cluster-scoped object. */
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  /** The object itself, raw: times keep every digit that was written. */
  readonly object: T;
}

/** Whether a resource version is lower than another one of the same collection. */
export function isOlderResourceVersion(version: string, than: string): boolean {
  return (parseVersion(version) ?? 0) < (parseVersion(than) ?? 0);
}

/** A deleted object whose last state was not seen. */
export type ObjectDeletedUnseen = Pick<WatchedObject<unknown>, 'namespace' | 'name' | 'uid'>;

/** Extracts the identifying fields of an object. Null if it lacks a name or a version. */
export function parseWatchedObject<T>(value: unknown): WatchedObject<T> | null {
  if (!isObject(value)) return null;
  const { namespace, name, uid, resourceVersion } = fieldsOf(value['metadata']);
  if (
    typeof name !== 'string' ||
    typeof resourceVersion !== 'string' ||
    name === '' ||
    resourceVersion === ''
  )
    return null;
  return { namespace: asText(namespace), name, uid: asText(uid), resourceVersion, object: value as T };
}

/**
 * The Accept header for a list or a watch of `resource`.
 * SOURCE: https://kubernetes.io/docs/reference/using-api/api-concepts/ (metadata-only fetches)
 */
export function acceptHeaderFor(resource: ListWatchFilter<never>, verb: 'list' | 'watch'): string {
  if (resource.metadataOnly !== true) return 'application/json';
  const kind = verb === 'list' ? 'PartialObjectMetadataList' : 'PartialObjectMetadata';
  return `application/json;as=${kind};g=meta.k8s.io;v=v1`;
}
