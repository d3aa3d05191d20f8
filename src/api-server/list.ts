/** Listing a collection page by page, so that no more than a page of it is ever in memory. */
import { defaultRequestTimeoutMs, type KubeClient } from './client.ts';
import { KubeError, nullOnErrorKind } from './errors.ts';
import type { RequestOptions } from './requests.ts';
import { listAt, textAt } from '../core/locks/json.ts';
import { collectionPath } from './paths.ts';
import {
  acceptHeaderFor,
  selectorQueryParams,
  parseWatchedObject,
  type WatchedObject,
  type WatchedResource,
} from './resource.ts';

/** LIMIT: client-go's page size. A lease is 1 to 2 KiB, so a page is about 1 MiB. */
const pageObjects = 500;
/**
 * LIMIT: a page of leases whose writers planted stamps in every one could reach 500 times 10 MiB. A page beyond 64 MiB
 * is asked for again in smaller pieces, down to a single object.
 */
const pageBytesMax = 64 * 1024 * 1024;
/** LIMIT: five million objects; an API server that continues a list beyond that is broken. */
const pagesMax = 10_000;
/** LIMIT: the API server's own timeout for a request that is not a watch. */
const listTimeoutMs = 60_000;

/** The version that a list would have now: that of etcd, not of a cache that lags behind. */
export async function readCurrentResourceVersion<T>(
  client: KubeClient,
  resource: WatchedResource<T>,
  signal: AbortSignal,
): Promise<string> {
  return (await getPage(client, resource, { limit: 1, next: '', isSmall: true }, signal)).version;
}

/**
 * Lists `resource` from the API server's present state and hands over each page as it arrives, with the resource version of the list.
 *
 * @param isSmall whether a page must arrive within the usual timeout of a request
 * @throws KubeError; `gone` if the list takes longer than etcd keeps its history, and the caller must start again
 */
export async function listPages<T>(
  client: KubeClient,
  resource: WatchedResource<T>,
  onPage: (objects: readonly WatchedObject<T>[], version: string) => void,
  signal: AbortSignal,
  isSmall = resource.fieldSelector?.startsWith('metadata.name=') === true,
): Promise<void> {
  let next = '';
  let limit = resource.pageObjects ?? pageObjects;
  for (let pages = 0; pages < pagesMax; pages += 1) {
    const request = getPage(client, resource, { limit, next, isSmall }, signal);
    const page = await (limit > 1 ? request.catch(nullOnErrorKind('too-large')) : request);
    if (page === null) {
      limit = Math.ceil(limit / 10);
      continue;
    }
    onPage(page.items, page.version);
    if (page.next === '') return;
    next = page.next;
  }
  throw new KubeError('malformed', `the list of \`${collectionPath(resource)}\` has no end`);
}

/** All objects of a collection that is small enough to be in memory at once. @throws KubeError */
export async function list<T>(
  client: KubeClient,
  resource: WatchedResource<T>,
  signal = new AbortController().signal,
): Promise<readonly T[]> {
  const objects: T[] = [];
  await listPages(client, resource, (page) => objects.push(...page.map(({ object }) => object)), signal);
  return objects;
}

/** The few objects that a selector leaves, in one request without pages. @throws KubeError */
export async function listWithoutPaging<T>(
  client: Pick<KubeClient, 'request'>,
  resource: WatchedResource<T>,
  options?: RequestOptions,
): Promise<readonly T[]> {
  const selection = {
    accept: acceptHeaderFor(resource, 'list'),
    query: { ...options?.query, ...selectorQueryParams(resource) },
  };
  const { body } = await client.request({
    ...options,
    ...selection,
    method: 'GET',
    path: collectionPath(resource),
  });
  return listAt(body, 'items') as readonly T[];
}

async function getPage<T>(
  client: KubeClient,
  resource: WatchedResource<T>,
  { limit, next, isSmall }: { readonly limit: number; readonly next: string; readonly isSmall: boolean },
  signal: AbortSignal,
): Promise<{ items: WatchedObject<T>[]; version: string; next: string }> {
  const { body } = await client.request({
    method: 'GET',
    path: collectionPath(resource),
    accept: acceptHeaderFor(resource, 'list'),
    // No resourceVersion: the most recent state, never an older one from a cache that lags behind.
    query: { limit: String(limit), ...(next !== '' && { continue: next }), ...selectorQueryParams(resource) },
    bytesMax: pageBytesMax,
    // A watch waits for this request, so a lost one must not cost a minute if the answer is a single object.
    timeoutMs: isSmall ? defaultRequestTimeoutMs : listTimeoutMs,
    signal,
  });
  const version = textAt(body, 'metadata', 'resourceVersion');
  if (version === '')
    throw new KubeError('malformed', `the answer for \`${collectionPath(resource)}\` is no list`);
  const items = listAt(body, 'items').flatMap((item) => parseWatchedObject<T>(item) ?? []);
  return { items, version, next: textAt(body, 'metadata', 'continue') };
}
