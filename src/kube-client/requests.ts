/**
 * Typed requests for single objects. Responses are not validated, because the API server has validated its own objects. Each function
 * throws only a KubeError.
 */
import { isObject } from '../general/json.ts';
import type { KubeClient, KubeRequest, KubeResponse } from './client.ts';
import { KubeError, nullOnErrorKind } from './errors.ts';
import type { ApiGroupList, ApiResourceList, DeleteOptions, MergePatch } from './objects.ts';
import {
  collectionPath,
  apiGroupsPath,
  objectPath,
  groupVersionPath,
  type ResourceCollection,
  type ObjectLocation,
} from './paths.ts';

type Client = Pick<KubeClient, 'request'>;

export type RequestOptions = Omit<KubeRequest, 'method' | 'path' | 'body'>;

/** Reads an object. Null if the object does not exist, or its resource is not served. */
export function get<T>(
  client: Client,
  place: ObjectLocation<T>,
  options?: RequestOptions,
): Promise<T | null> {
  return getOrThrow(client, place, options).catch(nullOnErrorKind('not-found'));
}

/** Reads an object. @throws KubeError `not-found` if the object does not exist */
export function getOrThrow<T>(
  client: Client,
  place: ObjectLocation<T>,
  options?: RequestOptions,
): Promise<T> {
  return send(client, { ...options, method: 'GET', path: objectPath(place) });
}

export function getApiGroups(client: Client, options?: RequestOptions): Promise<ApiGroupList> {
  return send(client, { ...options, method: 'GET', path: apiGroupsPath });
}

export function getApiResources(
  client: Client,
  apiVersion: string,
  options?: RequestOptions,
): Promise<ApiResourceList> {
  return send(client, { ...options, method: 'GET', path: groupVersionPath(apiVersion) });
}

/** Creates an object, or POSTs to a subresource, such as a ServiceAccount's `token`. */
export function create<T>(
  client: Client,
  target: ResourceCollection<T> | (ObjectLocation<T> & { readonly subresource: string }),
  body: NoInfer<T>,
  options?: RequestOptions,
): Promise<T> {
  const path = 'subresource' in target ? objectPath(target) : collectionPath(target);
  return send(client, { ...options, method: 'POST', path, body });
}

/** Replaces an object. If `body` has a resource version, the write fails with a conflict unless that is the stored one. */
export function update<T>(
  client: Client,
  place: ObjectLocation<T>,
  body: NoInfer<T>,
  options?: RequestOptions,
): Promise<T> {
  return send(client, { ...options, method: 'PUT', path: objectPath(place), body });
}

/** Patches an object, by default with a JSON merge patch. */
export function patch<T>(
  client: Client,
  place: ObjectLocation<T>,
  body: MergePatch<NoInfer<T>>,
  options?: RequestOptions,
): Promise<T> {
  const contentType = 'application/merge-patch+json';
  return send(client, { contentType, ...options, method: 'PATCH', path: objectPath(place), body });
}

export async function remove(
  client: Client,
  place: ObjectLocation<unknown>,
  options?: RequestOptions & { readonly body?: DeleteOptions },
): Promise<void> {
  await client.request({ ...options, method: 'DELETE', path: objectPath(place) });
}

export interface ObjectRequest<T> extends RequestOptions {
  readonly method: 'GET' | 'POST' | 'PUT';
  readonly body?: T;
}

export interface ObjectResponse<T> extends Pick<KubeResponse, 'dateMs' | 'warnings'> {
  readonly object: T;
}

/**
 * Reads, creates or replaces an object. It is for callers that need the `Date` and `Warning` headers, or choose between create and update
 * at run time.
 */
export async function sendObjectRequest<T>(
  client: Client,
  place: ObjectLocation<T>,
  request: ObjectRequest<NoInfer<T>>,
): Promise<ObjectResponse<T>> {
  const path = request.method === 'POST' ? collectionPath(place) : objectPath(place);
  return answerTo(client, { ...request, path });
}

async function send<T>(client: Client, request: KubeRequest): Promise<T> {
  return (await answerTo<T>(client, request)).object;
}

async function answerTo<T>(client: Client, request: KubeRequest): Promise<ObjectResponse<T>> {
  const { body, dateMs, warnings } = await client.request(request);
  if (isObject(body)) return { object: body as T, dateMs, warnings };
  const message = `the answer for \`${request.path}\` is not an object; check the address of the API server`;
  throw new KubeError('malformed', message);
}
