/** Which objects a list or a watch selects, and the metadata that identifies each. */
import { parseVersion } from '../core/memory/resource-version.ts';
import { asText, fieldsOf, isObject, objectAt } from '../general/json.ts';
import type { ResourceCollection } from './paths.ts';

export type WatchedResource<T> = ResourceCollection<T> & ListWatchFilter<T>;

export interface ListWatchFilter<T> {
  /** Requests `PartialObjectMetadata`, so that the rest of each object never leaves the API server. */
  readonly metadataOnly?: boolean;
  /**
   * A field selector. Do not use `metadata.namespace=x` across all namespaces, because kube-apiserver 1.36 then continues a paged list from
   * the wrong place. Set `namespace` instead; `metadata.namespace!=x` is fine.
   */
  readonly fieldSelector?: string;
  /** A label selector. A watch reports an object that loses the label as deleted. */
  readonly labelSelector?: string;
  /** The number of objects on a page of a list. Make it small if the objects are large, because processing a page blocks the event loop. */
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

export function selectorQueryParams({
  fieldSelector,
  labelSelector,
}: ListWatchFilter<never>): Record<string, string> {
  return {
    ...(fieldSelector !== undefined && { fieldSelector }),
    ...(labelSelector !== undefined && { labelSelector }),
  };
}

/** An object from a list or a watch, with the metadata that identifies it. */
export interface WatchedObject<T> {
  /** Empty for a cluster-scoped object. */
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly resourceVersion: string;
  /** The parsed JSON, unconverted, so that timestamps keep their full precision. */
  readonly object: T;
}

/** Whether one resource version is lower than another. Both must be of the same collection. */
export function isOlderVersion(version: string, than: string): boolean {
  return (parseVersion(version) ?? 0) < (parseVersion(than) ?? 0);
}

/** An object whose deletion the watch has missed, so that its last state is unknown. */
export type ObjectDeletedUnseen = Pick<WatchedObject<unknown>, 'namespace' | 'name' | 'uid'>;

/** Reads the identifying metadata of an object from a list or a watch. Null if the object lacks a name or a resource version. */
export function parseWatchedObject<T>(value: unknown): WatchedObject<T> | null {
  if (!isObject(value)) return null;
  const { namespace, name, uid, resourceVersion } = fieldsOf(value['metadata']);
  if (typeof name !== 'string' || name === '') return null;
  if (typeof resourceVersion !== 'string' || resourceVersion === '') return null;
  return { namespace: asText(namespace), name, uid: asText(uid), resourceVersion, object: value as T };
}

/**
 * The `Accept` header for a list or a watch, which asks only for metadata if `metadataOnly` is set.
 * SOURCE: https://kubernetes.io/docs/reference/using-api/api-concepts/ (metadata-only fetches)
 */
export function acceptHeaderFor(resource: ListWatchFilter<never>, verb: 'list' | 'watch'): string {
  if (resource.metadataOnly !== true) return 'application/json';
  const kind = verb === 'list' ? 'PartialObjectMetadataList' : 'PartialObjectMetadata';
  return `application/json;as=${kind};g=meta.k8s.io;v=v1`;
}
