/** The CA bundle (`caBundle`): the CAs that API servers trust, in PEM. */
import { parsePemCertificates, pemOf, type Certificate, type LeafCertificate } from './certificate.ts';
import type { ObservedTrustState } from './observed-bundle.ts';
import type { CertificateSourceContent } from './source.ts';

type Published = Pick<ObservedTrustState, 'bundles' | 'nowMs'>;

/** LIMIT: other CAs in a webhook entry are kept while they may be needed. A rotation leaves one or two behind. */
const extraAuthoritiesMax = 16;
/** LIMIT: the API server takes objects up to some 1.5 MB; a bundle of more than a thousand certificates is not plausible. */
const blocksMax = 1024;

/**
 * The bundle that every webhook entry should have: the leader's CAs, and those published ones that a living replica needs. Null if the
 * leader's source has no valid CA.
 *
 * INVARIANT: only this function removes a CA. Two writers with different bundles would erase each other's CAs.
 */
export function bundleToPublish(offer: CertificateSourceContent, facts: ObservedTrustState): string | null {
  const { caPem } = offer;
  if (caPem === '') return null;
  const needed = neededByReplicas(offer, facts);
  const extra = otherPublishedAuthorities(caPem, facts).filter(
    (each) => needed?.includes(each.fingerprint) ?? true,
  );
  if (needed !== null && extra.length === 0) return caPem;
  const wide = caPem + pemOf(extra.slice(0, extraAuthoritiesMax));
  // An existing order is kept. It has no meaning, and changing it would restart the wait for API servers.
  return (
    facts.bundles.find((each) => bundleContainsAllCas(each, wide) && bundleContainsAllCas(wide, each)) ?? wide
  );
}

/** The fingerprints of the CAs that replicas need. Null if that is not known, so that any published CA may be needed. */
function neededByReplicas(
  { leaf, isUnconfirmed }: CertificateSourceContent,
  { replicas }: ObservedTrustState,
): string[] | null {
  // Earlier releases report only their leaf.
  const silent = replicas.filter(({ needs }) => needs === undefined);
  if (
    leaf === null ||
    isUnconfirmed ||
    replicas.length === 0 ||
    replicasNotServingLeaf(leaf, silent).length > 0
  )
    return null;
  return replicas.flatMap(({ needs }) => needs ?? []);
}

/** The names of the replicas that do not serve `leaf`. */
export function replicasNotServingLeaf(
  leaf: LeafCertificate | null,
  replicas: ObservedTrustState['replicas'],
): readonly string[] {
  return replicas.filter((each) => each.servesLeaf !== leaf?.certificate.fingerprint).map(({ name }) => name);
}

/** `bundle` plus the CAs in `caPem`. This only adds trust, so any replica may write it at any time. */
export function bundleWithAddedAuthorities(bundle: string, caPem: string): string {
  return pemOf(splitBundle(`${bundle}\n${caPem}`));
}

/** The published CAs that have not expired and are not in `caPem`. */
export function otherPublishedAuthorities(
  caPem: string,
  { bundles, nowMs }: Published,
): readonly Certificate[] {
  const extra = distinctCertificates(bundles.flatMap((bundle) => authoritiesMissingFrom(caPem, bundle)));
  return extra.filter((each) => !each.isExpiredAt(nowMs));
}

export function isCaInEveryBundle(bundles: readonly string[], caPem: string): boolean {
  return bundles.every((bundle) => bundleContainsAllCas(bundle, caPem));
}

export function bundleContainsAllCas(bundle: string, caPem: string): boolean {
  return authoritiesMissingFrom(bundle, caPem).length === 0;
}

/** The CAs in `caPem` that `bundle` does not have. */
export function authoritiesMissingFrom(bundle: string, caPem: string): readonly Certificate[] {
  const trusted = new Set(splitBundle(bundle).map(({ fingerprint }) => fingerprint));
  return splitBundle(caPem).filter(({ fingerprint }) => !trusted.has(fingerprint));
}

/** The distinct certificates in a bundle. Invalid ones are skipped, as API servers skip them. */
export function splitBundle(pem: string): readonly Certificate[] {
  return distinctCertificates(parsePemCertificates(pem, blocksMax).filter((each) => each !== null));
}

export function distinctCertificates(certificates: readonly Certificate[]): readonly Certificate[] {
  return [...new Map(certificates.map((each) => [each.fingerprint, each])).values()];
}
