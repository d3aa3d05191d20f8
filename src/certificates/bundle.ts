/** The CA bundle (`caBundle`): the CAs that API servers trust, in PEM. */
import { parseBlocks, pemOf, type Certificate, type Leaf } from './certificate.ts';
import type { ClusterFacts } from './observed-bundle.ts';
import type { Offer } from './source.ts';

type Published = Pick<ClusterFacts, 'bundles' | 'nowMs'>;

/** LIMIT: other CAs in a webhook entry are kept while they may be needed. A rotation leaves one or two behind. */
const extraAuthoritiesMax = 16;
/** LIMIT: the API server takes objects up to some 1.5 MB; a bundle of more than a thousand certificates is not plausible. */
const blocksMax = 1024;

/**
 * The bundle that every webhook entry should have; null if the source has no valid CA. Other CAs are kept until all replicas serve the
 * offered leaf. After that, they are old CAs or manual edits.
 *
 * INVARIANT: only this function computes it. Two writers with different bundles would erase each other's CAs.
 */
export function bundleToPublish({ leaf, caPem, isUnconfirmed }: Offer, facts: ClusterFacts): string | null {
  if (caPem === '') return null;
  const { replicas, bundles } = facts;
  if (!isUnconfirmed && replicas.length > 0 && notServing(leaf, replicas).length === 0) return caPem;
  const wide = widened(caPem, facts);
  // An existing order is kept. It has no meaning, and changing it would restart the wait for API servers.
  return bundles.find((each) => trustsAll(each, wide) && trustsAll(wide, each)) ?? wide;
}

/** The names of the replicas that do not serve `leaf`. */
export function notServing(leaf: Leaf | null, replicas: ClusterFacts['replicas']): readonly string[] {
  return replicas.filter((each) => each.servesLeaf !== leaf?.certificate.fingerprint).map(({ name }) => name);
}

/** `caPem` plus the published CAs. This only adds trust, so any replica may write it at any time. */
export function widened(caPem: string, published: Published): string {
  return caPem + pemOf(extraAuthorities(caPem, published).slice(0, extraAuthoritiesMax));
}

/** The published CAs that have not expired and are not in `caPem`. */
export function extraAuthorities(caPem: string, { bundles, nowMs }: Published): readonly Certificate[] {
  const extra = distinct(bundles.flatMap((bundle) => missingFrom(caPem, bundle)));
  return extra.filter((each) => !each.isExpiredAt(nowMs));
}

export function isPublished(bundles: readonly string[], caPem: string): boolean {
  return bundles.every((bundle) => trustsAll(bundle, caPem));
}

export function trustsAll(bundle: string, caPem: string): boolean {
  return missingFrom(bundle, caPem).length === 0;
}

/** The CAs in `caPem` that `bundle` does not have. */
export function missingFrom(bundle: string, caPem: string): readonly Certificate[] {
  const trusted = new Set(splitBundle(bundle).map(({ fingerprint }) => fingerprint));
  return splitBundle(caPem).filter(({ fingerprint }) => !trusted.has(fingerprint));
}

/** The distinct certificates in a bundle. Invalid ones are skipped, as API servers skip them. */
export function splitBundle(pem: string): readonly Certificate[] {
  return distinct(parseBlocks(pem, blocksMax).filter((each) => each !== null));
}

export function distinct(certificates: readonly Certificate[]): readonly Certificate[] {
  return [...new Map(certificates.map((each) => [each.fingerprint, each])).values()];
}
