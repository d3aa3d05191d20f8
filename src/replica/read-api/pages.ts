/** Paginated lists in the Kubernetes format. */
import type { LockRef } from '../../core/lock.ts';
import type { ReadApiDependencies } from './context.ts';
import type { ContinueTokenCipher } from './continue-tokens.ts';
import { readApiGroupVersion, type ReadQuery } from './query.ts';
import { StatusError } from './status-error.ts';

type Sources = Pick<ReadApiDependencies, 'recent' | 'sources'>;

interface Page {
  readonly kind: string;
  readonly items: readonly object[];
  /** The position at which the next page starts, if there is one. */
  readonly next: string | undefined;
}

/** The same status code and reason as the API server uses. */
const expired = new StatusError(
  410,
  'Expired',
  'the continue token is of another replica, an earlier start of this one, or another question: begin anew, without it',
);

/**
 * One page of rejections or locks. INVARIANT: the caller is authorized for `query.namespace`, and no other namespace is returned. @throws
 * StatusError
 */
export function buildListResponsePage(
  context: Sources,
  query: ReadQuery,
  tokens: ContinueTokenCipher,
): object {
  // A token is not bound to `limit`, because that may change between pages.
  const scope = JSON.stringify([query.resource, query.namespace, query.sinceMs]);
  const position = query.continueToken === null ? '' : tokens.decrypt(scope, query.continueToken);
  if (position === null) throw expired;
  const pageOf = query.resource === 'locks' ? lockPage : rejectionPage;
  const { kind, items, next } = pageOf(context, query, position);
  const metadata = { continue: next === undefined ? '' : tokens.encrypt(scope, next) };
  return { kind, apiVersion: readApiGroupVersion, metadata, replica: context.sources.replica, items };
}

function rejectionPage({ recent }: Sources, query: ReadQuery, position: string): Page {
  const { rejections, next } = recent.list({ ...query, before: position === '' ? null : Number(position) });
  return { kind: 'RejectionList', items: rejections.map(({ record }) => record), next: next?.toString() };
}

/** Keeps only the first `limit` locks while it scans, which avoids sorting all locks of a 5,000-node cluster. */
function lockPage({ sources }: Sources, { namespace, limit }: ReadQuery, position: string): Page {
  const first: { readonly key: string; readonly lock: LockRef }[] = [];
  // The last key of the page so far, once a lock is known to come after it.
  let next: string | undefined;
  const trim = (): void => {
    const rest = first.sort((a, b) => (a.key < b.key ? -1 : 1)).splice(limit);
    if (rest.length > 0) next = first.at(-1)?.key;
  };
  for (const lock of sources.locks()) {
    if (namespace !== null && lock.namespace !== namespace) continue;
    const key = `${lock.namespace}/${lock.name}/${lock.kind}`;
    if (key > position && (next === undefined || key < next)) first.push({ key, lock });
    if (first.length > 2 * limit) trim();
  }
  trim();
  return { kind: 'LockList', items: first.flatMap(({ lock }) => sources.viewOf(lock) ?? []), next };
}
