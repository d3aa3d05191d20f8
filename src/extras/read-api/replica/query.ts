/** Parses a request's query string. That comes before authorization, so errors must reveal nothing about the cluster. */
import { isValidName } from '../../../policy/names.ts';
import { StatusError } from './status-error.ts';
import type { RecentRejectionsFilter } from '../../../webhook/log/recent-rejections.ts';

/** The API group that RBAC rules name to grant access. The API server stores no objects of it. */
export const readApiRbacGroup = 'review.lockwarden.dev';
export const readApiGroupVersion = `${readApiRbacGroup}/v1`;

export const readApiResources = ['rejections', 'locks'] as const;

export type ReadApiResource = (typeof readApiResources)[number];

export interface ReadQuery extends Pick<RecentRejectionsFilter, 'namespace' | 'sinceMs' | 'limit'> {
  readonly resource: ReadApiResource;
  readonly verb: 'list' | 'watch';
  readonly continueToken: string | null;
}

/** LIMIT: a page of 500 typical rejections is some 350 KiB, and 3 MiB with the longest possible ones. */
const limitMax = 500;
const limitDefault = 100;

/** @throws StatusError */
export function parseReadQuery(resource: ReadApiResource, query: string): ReadQuery {
  const parameters = new URLSearchParams(query);
  const keys = [...parameters.keys()];
  const known: readonly string[] = queryParameters[resource];
  if (keys.some((key) => !known.includes(key))) throw badRequest(`the parameters are ${known.join(', ')}`);
  if (new Set(keys).size < keys.length) throw badRequest('a parameter can be given only once');
  const namespace = parameters.get('namespace') ?? '';
  if (namespace !== '' && !isValidName(namespace, 'namespace'))
    throw badRequest('`namespace` is no name of a namespace');
  const limit = limitOf(parameters.get('limit'));
  const watch = parameters.get('watch') ?? 'false';
  if (watch !== 'true' && watch !== 'false') throw badRequest('`watch` is true or false');
  const sinceMs = sinceOf(parameters.get('since'));
  const continueToken = parameters.get('continue');
  if (watch === 'true' && continueToken !== null)
    throw badRequest('a watch has no pages: leave `continue` out');
  return {
    resource,
    verb: watch === 'true' ? 'watch' : 'list',
    namespace: namespace === '' ? null : namespace,
    limit,
    continueToken: continueToken === '' ? null : continueToken,
    sinceMs,
  };
}

export const queryParameters: Readonly<Record<ReadApiResource, readonly string[]>> = {
  rejections: ['namespace', 'limit', 'continue', 'since', 'watch'],
  // No `watch`, because clients can watch the Leases at the API server.
  locks: ['namespace', 'limit', 'continue'],
};

/** Parses the page size. client-go sends `limit=0` for "no limit", which gets the default page size. */
function limitOf(text: string | null): number {
  if (text === null || text === '' || text === '0') return limitDefault;
  if (/^\d{1,4}$/.test(text) && Number(text) >= 1 && Number(text) <= limitMax) return Number(text);
  throw badRequest(`\`limit\` is a number from 1 to ${limitMax}`);
}

function sinceOf(text: string | null): number | null {
  if (text === null) return null;
  const ms = Date.parse(text);
  if (/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d)$/.test(text) && !Number.isNaN(ms))
    return ms;
  throw badRequest('`since` is a time such as 2026-03-01T03:12:03Z (RFC 3339)');
}

function badRequest(message: string): StatusError {
  return new StatusError(400, 'BadRequest', message);
}
