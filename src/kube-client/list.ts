/** Lists a collection page by page, so that only one page at a time needs to be in memory. */
import { defaultRequestTimeoutMs, type KubeClient } from './client.ts';
import { KubeError, nullOnErrorKind } from './errors.ts';
import type { RequestOptions } from './requests.ts';
import { listAt, textAt } from '../general/json.ts';
import { collectionPath } from './paths.ts';
import {
  acceptHeaderFor,
  selectorQueryParams,
  parseWatchedObject,
  type WatchedObject,
  type WatchedResource,
} from './resource.ts';

/** LIMIT: as in client-go. A Lease is 1 to 2 KiB, so a page is about 1 MiB. */
const pageObjects = 500;
/** LIMIT: a larger page is requested again with fewer objects, down to one. Parsing takes about five times a page's size. */
const pageBytesMax = 8 * 1024 * 1024;
/** LIMIT: for a page of one object. Writers can inflate each Lease to 10 MiB with forged managedFields. */
const objectBytesMax = 64 * 1024 * 1024;
/** LIMIT: five million objects. An API server that sends more pages is broken. */
const pagesMax = 10_000;
/** LIMIT: the API server's own timeout for requests other than watches. */
const listTimeoutMs = 60_000;

/** Reads a collection's current resource version. The read is consistent, so the version is never stale. */
export async function readCurrentVersion<T>(
  client: KubeClient,
  resource: WatchedResource<T>,
  signal: AbortSignal,
): Promise<string> {
  return (await getPage(client, resource, { limit: 1, next: '', isSmall: true }, signal)).version;
}

/**
 * Lists a collection, and passes each page to `onPage`.
 *
 * @param isSmall whether the default request timeout applies, instead of the longer one for lists
 * @throws KubeError; `gone` if the continue token has expired, and the caller must start again
 */
export async function listPages<T>(
  client: KubeClient,
  resource: WatchedResource<T>,
  onPage: (objects: readonly WatchedObject<T>[], version: string) => void,
  signal?: AbortSignal,
  isSmall = resource.fieldSelector?.startsWith('metadata.name=') === true,
): Promise<void> {
  let next = '';
  /** The limits of the next pages. Only a page that was too large is split, so that a few large objects do not slow the whole list. */
  const limits: number[] = [];
  for (let pages = 0; pages < pagesMax; pages += 1) {
    const limit = limits.pop() ?? resource.pageObjects ?? pageObjects;
    const request = getPage(client, resource, { limit, next, isSmall }, signal);
    const page = await (limit > 1 ? request.catch(nullOnErrorKind('too-large')) : request);
    if (page === null) {
      limits.push(...Array.from({ length: 10 }, () => Math.ceil(limit / 10)));
      continue;
    }
    onPage(page.items, page.version);
    if (page.next === '') return;
    next = page.next;
  }
  throw new KubeError('malformed', `the list of \`${collectionPath(resource)}\` has no end`);
}

/** Lists all pages of a collection that fits into memory. @throws KubeError */
export async function list<T>(
  client: KubeClient,
  resource: WatchedResource<T>,
  signal?: AbortSignal,
): Promise<readonly T[]> {
  const objects: T[] = [];
  await listPages(client, resource, (page) => objects.push(...page.map(({ object }) => object)), signal);
  return objects;
}

/** Lists a collection in one request, for selectors that match only a few objects. @throws KubeError */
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
  signal?: AbortSignal,
): Promise<{ items: WatchedObject<T>[]; version: string; next: string }> {
  const { body } = await client.request({
    method: 'GET',
    path: collectionPath(resource),
    accept: acceptHeaderFor(resource, 'list'),
    // Without a resourceVersion, the API server lists the most recent state, and never a stale one from its cache.
    query: { limit: String(limit), ...(next !== '' && { continue: next }), ...selectorQueryParams(resource) },
    bytesMax: limit > 1 ? pageBytesMax : objectBytesMax,
    // With the shorter timeout, a lost request does not delay the following watch by a minute.
    timeoutMs: isSmall ? defaultRequestTimeoutMs : listTimeoutMs,
    signal,
  });
  const version = textAt(body, 'metadata', 'resourceVersion');
  if (version === '')
    throw new KubeError('malformed', `the answer for \`${collectionPath(resource)}\` is no list`);
  const items = listAt(body, 'items').flatMap((item) => parseWatchedObject<T>(item) ?? []);
  return { items, version, next: textAt(body, 'metadata', 'continue') };
}
