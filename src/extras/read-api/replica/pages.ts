/** Builds the read API's paginated lists of rejections and locks, in the format of Kubernetes lists. */
import type { LockRef } from '../../../core/lock.ts';
import type { ReadApiDependencies } from './context.ts';
import type { ContinueTokenCipher } from './continue-tokens.ts';
import { readApiGroupVersion, type ReadQuery } from './query.ts';
import { StatusError } from './status-error.ts';

type Sources = Pick<ReadApiDependencies, 'recent' | 'sources'>;

interface Page {
  readonly kind: string;
  readonly items: readonly object[];
  /** Where the next page starts. Undefined on the last page. */
  readonly next: string | undefined;
}

/** The error for a continue token that is not valid here. It has the same code and reason as the API server's. */
const expired = new StatusError(
  410,
  'Expired',
  'the continue token is of another replica, an earlier start of this one, or another question: begin anew, without it',
);

/**
 * Builds one page of a list.
 * INVARIANT: the caller is already authorized for `query.namespace`, and no items of other namespaces are returned.
 * @throws StatusError
 */
export async function listPageOf(
  context: Sources,
  query: ReadQuery,
  tokens: ContinueTokenCipher,
): Promise<object> {
  // The token is not bound to `limit`, because the page size may change between pages.
  const scope = JSON.stringify([query.resource, query.namespace, query.sinceMs]);
  const position = query.continueToken === null ? '' : tokens.decrypt(scope, query.continueToken);
  if (position === null) throw expired;
  const isFirstOfRejections = query.resource === 'rejections' && position === '';
  const saved = isFirstOfRejections ? await context.sources.saved?.(query) : undefined;
  const pageOf = query.resource === 'locks' ? lockPage : rejectionPage;
  const { kind, items, next } = pageOf(context, query, position);
  const metadata = { continue: next === undefined ? '' : tokens.encrypt(scope, next) };
  const { replica, excludedKinds } = context.sources;
  return {
    kind,
    apiVersion: readApiGroupVersion,
    metadata,
    replica,
    ...(excludedKinds && { excludedKinds }),
    items,
    ...(saved && { saved }),
  };
}

function rejectionPage({ recent }: Sources, query: ReadQuery, position: string): Page {
  const { rejections, next } = recent.list({ ...query, before: position === '' ? null : Number(position) });
  return { kind: 'RejectionList', items: rejections.map(({ record }) => record), next: next?.toString() };
}

/** One page of locks. It keeps only the first `limit` keys, which avoids sorting all locks of a 5,000-node cluster. */
function lockPage({ sources }: Sources, { namespace, limit }: ReadQuery, position: string): Page {
  const first: { readonly key: string; readonly lock: LockRef }[] = [];
  // The key of the page's last lock so far. Undefined until a lock does not fit on the page.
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
