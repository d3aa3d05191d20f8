/**
 * Chooses the certificate that a replica serves: the one that its source offers, as soon as every webhook entry verifies it.
 *
 * INVARIANT: a replica never switches to a leaf that has expired or that no entry verifies. It uses one that only some entries verify only
 * if there is nothing better. A leaf is withdrawn shortly before it expires.
 */
import { chainPemOfLeaf, pemOf, type CertificateWithKey, type LeafCertificate } from './certificate.ts';
import type { ObservedTrustState } from './observed-bundle.ts';
import type { CertificateSourceContent } from './source.ts';
import { fingerprintsOfVerifyingCas, whyLeafWouldBeRejected } from './verify.ts';

export interface LeafTrustStatus {
  /** Why calls through at least one webhook entry fail, or null. */
  readonly problem: string | null;
  /** Whether calls through at least one webhook entry succeed. */
  readonly works: boolean;
}

export interface ServingCertificateChoice extends LeafTrustStatus {
  /** The best existing leaf; null: serve nothing. */
  readonly leaf: LeafCertificate | null;
  readonly why: string;
  /** If set, the replica should issue a leaf for itself with this CA, and use `leaf` only if that fails. */
  readonly issuer: CertificateWithKey | null;
}

interface Candidate extends LeafTrustStatus {
  readonly leaf: LeafCertificate;
  readonly leftMs: number;
}

/**
 * LIMIT: how long before its expiry a leaf is withdrawn. A replica knows the API server's time to within a second or so, and checks its
 * leaf once a second; another second is for a busy process.
 */
const expiryMarginMs = 3_000;

export function chooseServingCertificate(
  offer: CertificateSourceContent,
  servedLeaf: LeafCertificate | null,
  facts: ObservedTrustState,
): ServingCertificateChoice {
  const offered = offer.leaf && assess(offer.leaf, facts);
  const served = servedLeaf && assess(servedLeaf, facts);
  const isGood = (candidate: Candidate): boolean =>
    candidate.problem === null && candidate.leftMs > facts.lifetimes.breakGlassMs;

  if (offered !== null && isGood(offered)) {
    if (served !== null && isGood(served) && mustWait(served.leaf, offered.leaf, facts))
      return { ...served, why: 'API servers may not trust the new CA yet', issuer: null };
    return { ...offered, why: 'it is the leaf in the Secret', issuer: null };
  }
  const why = offer.problem ?? offered?.problem ?? 'the leaf in the Secret is near its end';
  if (served !== null && isGood(served)) return { ...served, why, issuer: null };

  // INVARIANT: a new leaf must expire later than the existing ones, or it would be issued again and again.
  const usableMs = [offered, served].map((each) => (each?.problem === null ? each.leftMs : expiryMarginMs));
  const issuer = usableIssuer(offer, Math.max(...usableMs) + 1000, facts);
  if (offered?.works && isBetter(offered, served)) return { ...offered, why, issuer };
  // Even if no entry verifies the served leaf, an API server with an older configuration may.
  if (served !== null && served.leftMs > expiryMarginMs) return { ...served, why, issuer };
  return { leaf: null, problem: served?.problem ?? why, works: false, why, issuer };
}

function assess(leaf: LeafCertificate, facts: ObservedTrustState): Candidate {
  const bundles = facts.bundles.length === 0 ? [null] : [...new Set(facts.bundles)];
  const soon = { ...facts, nowMs: facts.nowMs + expiryMarginMs };
  const problems = bundles.map(
    (bundle) =>
      whyLeafWouldBeRejected(leaf, bundle, facts) ??
      (whyLeafWouldBeRejected(leaf, bundle, soon) === null ? null : 'the certificate expires within seconds'),
  );
  const problem = problems.find((each) => each !== null) ?? null;
  return { leaf, leftMs: leaf.certificate.notAfterMs - facts.nowMs, problem, works: problems.includes(null) };
}

/** Prefers a leaf that all entries verify, then the one that expires later. */
function isBetter(offered: Candidate, served: Candidate | null): boolean {
  if (!served?.works) return true;
  const isTie = (offered.problem === null) === (served.problem === null);
  return isTie ? offered.leftMs > served.leftMs : offered.problem === null;
}

/**
 * Whether an API server that accepts `served` might not accept `offered` yet. It accepts both if it trusts a CA that both lead to.
 * Otherwise it needs the configuration that this replica already sees, and is given time to load it.
 */
function mustWait(served: LeafCertificate, offered: LeafCertificate, facts: ObservedTrustState): boolean {
  const { bundles, bundleSinceMs, nowMs, lifetimes } = facts;
  if (nowMs - bundleSinceMs >= lifetimes.publishDwellMs) return false;
  return bundles.some((bundle) => {
    const anchors = fingerprintsOfVerifyingCas(chainPemOfLeaf(offered), bundle, nowMs);
    return fingerprintsOfVerifyingCas(chainPemOfLeaf(served), bundle, nowMs).some(
      (each) => !anchors.includes(each),
    );
  });
}

/** The offer's CA, if a new leaf of it would last for `minimumMs` and every entry would verify it. */
function usableIssuer(
  { issuer, leaf }: CertificateSourceContent,
  minimumMs: number,
  facts: ObservedTrustState,
): CertificateWithKey | null {
  const { bundles, nowMs, lifetimes } = facts;
  if (!issuer?.certificate.isValidAt(nowMs)) return null;
  if (Math.min(lifetimes.leafValidityMs, issuer.certificate.notAfterMs - nowMs) < minimumMs) return null;
  const intermediates = leaf?.intermediates ?? [];
  // An entry trusts the CA itself, or an earlier one that has cross-signed its key.
  const chains = [issuer.certificate, ...intermediates]
    .filter(({ details }) => details.publicKey === issuer.certificate.details.publicKey)
    .map((each) => pemOf([each, ...intermediates]));
  const trusts = (bundle: string): boolean =>
    chains.some((each) => fingerprintsOfVerifyingCas(each, bundle, nowMs).length > 0);
  return bundles.every(trusts) ? issuer : null;
}
