/** Computes and compares the `caBundle` of lockwarden's webhooks: the CAs that API servers trust, in PEM. */
import { parsePemCertificates, pemOf, type Certificate, type LeafCertificate } from './certificate.ts';
import type { TrustState } from './observed-bundle.ts';
import type { CertificateOffer } from './source.ts';

type Published = Pick<TrustState, 'bundles' | 'nowMs'>;

/**
 * LIMIT: a `caBundle` keeps at most this many CAs besides the leader's, for replicas that may still need them. A rotation leaves only one
 * or two such CAs behind.
 */
const extraAuthoritiesMax = 16;
/**
 * LIMIT: at most this many certificates of a `caBundle` are parsed. The API server accepts objects up to about 1.5 MB, so more than a
 * thousand certificates are not plausible.
 */
const blocksMax = 1024;

/**
 * Computes the `caBundle` that the leader should write: its own CAs, plus the published ones that a live replica still needs. Null if the
 * leader has no valid CA.
 *
 * INVARIANT: only this function removes a CA from the bundle. Two writers that both remove CAs would erase each other's.
 */
export function bundleToPublish(offer: CertificateOffer, facts: TrustState): string | null {
  const { caPem } = offer;
  if (caPem === '') return null;
  const needed = neededByReplicas(offer, facts);
  const mayBeNeeded = ({ fingerprint }: Certificate) => needed === null || needed.includes(fingerprint);
  const extra = publishedCasExcept(caPem, facts).filter(mayBeNeeded);
  if (needed !== null && extra.length === 0) return caPem;
  const wanted = caPem + pemOf(extra.slice(0, extraAuthoritiesMax));
  // Reuse a published bundle with the same CAs in another order: reordering would restart the wait for API servers.
  return facts.bundles.find((each) => trustsAll(each, wanted) && trustsAll(wanted, each)) ?? wanted;
}

/** The fingerprints of the CAs that live replicas need. Null if they are unknown, so that every published CA must stay. */
function neededByReplicas(
  { leaf, isUnconfirmed }: CertificateOffer,
  { replicas }: TrustState,
): string[] | null {
  if (leaf === null || isUnconfirmed || replicas.length === 0) return null;
  if (replicas.some(({ needs }) => needs === undefined)) return null;
  return replicas.flatMap(({ needs }) => needs ?? []);
}

/** The names of the replicas that do not serve `leaf`. */
export function replicasWithoutLeaf(
  leaf: LeafCertificate | null,
  replicas: TrustState['replicas'],
): readonly string[] {
  return replicas.filter((each) => each.servesLeaf !== leaf?.certificate.fingerprint).map(({ name }) => name);
}

/** Adds the CAs of `caPem` to a bundle. It removes no CA, so any replica may write the result, not only the leader. */
export function widenBundle(bundle: string, caPem: string): string {
  return pemOf(splitBundle(`${bundle}\n${caPem}`));
}

/** The unexpired CAs that are in some webhook's `caBundle`, but not in `caPem`. */
export function publishedCasExcept(caPem: string, { bundles, nowMs }: Published): readonly Certificate[] {
  const extra = distinctCertificates(bundles.flatMap((bundle) => casMissingFrom(caPem, bundle)));
  return extra.filter((each) => !each.isExpiredAt(nowMs));
}

/** Whether each of the bundles contains every CA of `caPem`. */
export function isTrustedByAll(bundles: readonly string[], caPem: string): boolean {
  return bundles.every((bundle) => trustsAll(bundle, caPem));
}

/** Whether `bundle` contains every CA of `caPem`. */
export function trustsAll(bundle: string, caPem: string): boolean {
  return casMissingFrom(bundle, caPem).length === 0;
}

export function casMissingFrom(bundle: string, caPem: string): readonly Certificate[] {
  const trusted = new Set(splitBundle(bundle).map(({ fingerprint }) => fingerprint));
  return splitBundle(caPem).filter(({ fingerprint }) => !trusted.has(fingerprint));
}

/** Parses a bundle into its certificates. It skips duplicates, and unparsable certificates as API servers do. */
export function splitBundle(pem: string): readonly Certificate[] {
  return distinctCertificates(parsePemCertificates(pem, blocksMax).filter((each) => each !== null));
}

export function distinctCertificates(certificates: readonly Certificate[]): readonly Certificate[] {
  return [...new Map(certificates.map((each) => [each.fingerprint, each])).values()];
}
