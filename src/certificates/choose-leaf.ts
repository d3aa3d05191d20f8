/**
 * Chooses the TLS certificate (the *leaf*) that a replica serves. It switches to the *offered* leaf, the one in its Secret or folder, as
 * soon as every webhook's `caBundle` trusts it.
 *
 * INVARIANT: a replica never switches to a leaf that has expired or, if there are webhooks, that no `caBundle` trusts. One that only some
 * trust is a last resort. A replica stops serving a leaf shortly before its expiry.
 */
import { chainPemOf, pemOf, type CertificateWithKey, type LeafCertificate } from './certificate.ts';
import type { TrustState } from './observed-bundle.ts';
import type { CertificateOffer } from './source.ts';
import { trustAnchorsOf, leafProblem } from './verify.ts';

export interface LeafTrustStatus {
  /** Why API servers would reject the leaf for at least one webhook; null if they accept it for all. */
  readonly problem: string | null;
  /** Whether they would accept it for at least one webhook. */
  readonly works: boolean;
}

interface LeafChoice extends LeafTrustStatus {
  /** The best existing leaf; null to serve none. */
  readonly leaf: LeafCertificate | null;
  readonly why: string;
  /**
   * The CA with which the replica should issue its own leaf, because no existing one is good enough. Null if that is not needed or not
   * possible. If issuing fails, the replica serves `leaf`.
   */
  readonly issuer: CertificateWithKey | null;
}

interface Candidate extends LeafTrustStatus {
  readonly leaf: LeafCertificate;
  readonly leftMs: number;
}

/**
 * LIMIT: a leaf is dropped this long before its expiry: a second each for the error in the estimate of the API server's time, the interval
 * between checks, and a busy process.
 */
const expiryMarginMs = 3_000;

/** Chooses between the offered leaf, the one being served and none, and says whether the replica should issue its own. */
export function chooseLeaf(
  offer: CertificateOffer,
  servedLeaf: LeafCertificate | null,
  facts: TrustState,
): LeafChoice {
  const offered = offer.leaf && assess(offer.leaf, facts);
  const served = servedLeaf && assess(servedLeaf, facts);
  const isGood = (candidate: Candidate): boolean =>
    candidate.problem === null && candidate.leftMs > facts.lifetimes.selfIssueBeforeMs;

  if (offered !== null && isGood(offered)) {
    const isTooEarly = served !== null && isGood(served) && mustWait(served.leaf, offered.leaf, facts);
    if (isTooEarly) return { ...served, why: 'API servers may not trust the new CA yet', issuer: null };
    return { ...offered, why: 'it is the leaf in the Secret', issuer: null };
  }
  const why = offer.problem ?? offered?.problem ?? 'the leaf in the Secret is near its end';
  if (served !== null && isGood(served)) return { ...served, why, issuer: null };

  // INVARIANT: a replica issues its own leaf only if that would outlast the usable ones it has. Otherwise it would issue another at every
  // check.
  const usableMs = (each: Candidate | null) => (each?.problem === null ? each.leftMs : expiryMarginMs);
  const issuer = usableIssuer(offer, Math.max(usableMs(offered), usableMs(served)) + 1000, facts);
  if (offered?.works && isBetter(offered, served)) return { ...offered, why, issuer };
  // Keep the served leaf even if no `caBundle` trusts it: an API server with an older configuration may accept it.
  if (served !== null && served.leftMs > expiryMarginMs) return { ...served, why, issuer };
  return { leaf: null, problem: served?.problem ?? why, works: false, why, issuer };
}

function assess(leaf: LeafCertificate, facts: TrustState): Candidate {
  // Without webhooks there is no `caBundle`, and null makes `leafProblem` check only the leaf itself.
  const bundles = facts.bundles.length === 0 ? [null] : [...new Set(facts.bundles)];
  const soon = { ...facts, nowMs: facts.nowMs + expiryMarginMs };
  const problemSoon = (bundle: string | null): string | null =>
    leafProblem(leaf, bundle, soon) === null ? null : 'the certificate expires within seconds';
  const problems = bundles.map((bundle) => leafProblem(leaf, bundle, facts) ?? problemSoon(bundle));
  const problem = problems.find((each) => each !== null) ?? null;
  return { leaf, leftMs: leaf.certificate.notAfterMs - facts.nowMs, problem, works: problems.includes(null) };
}

/** Whether the offered leaf is better than the served one. A leaf that every `caBundle` trusts wins; in a tie, the later expiry wins. */
function isBetter(offered: Candidate, served: Candidate | null): boolean {
  if (!served?.works) return true;
  const isTie = (offered.problem === null) === (served.problem === null);
  return isTie ? offered.leftMs > served.leftMs : offered.problem === null;
}

/**
 * Whether it is too early to switch to the offered leaf. API servers get a fixed time to load the latest `caBundle`, unless every CA that
 * verifies the served leaf also verifies the offered one.
 */
function mustWait(served: LeafCertificate, offered: LeafCertificate, facts: TrustState): boolean {
  const { bundles, bundleSinceMs, nowMs, lifetimes } = facts;
  if (nowMs - bundleSinceMs >= lifetimes.publishDwellMs) return false;
  return bundles.some((bundle) => {
    const anchors = trustAnchorsOf(chainPemOf(offered), bundle, nowMs);
    return trustAnchorsOf(chainPemOf(served), bundle, nowMs).some((each) => !anchors.includes(each));
  });
}

/**
 * The CA with which the replica can issue its own leaf. Null unless the replica has the CA's key, a new leaf would be valid for
 * `minimumMs`, and every `caBundle` would trust it.
 */
function usableIssuer(
  { issuer, leaf }: CertificateOffer,
  minimumMs: number,
  facts: TrustState,
): CertificateWithKey | null {
  const { bundles, nowMs, lifetimes } = facts;
  if (!issuer?.certificate.isValidAt(nowMs)) return null;
  const newLeafMs = Math.min(lifetimes.leafValidityMs, issuer.certificate.notAfterMs - nowMs);
  if (newLeafMs < minimumMs) return null;
  const intermediates = leaf?.intermediates ?? [];
  // A `caBundle` may contain the issuing CA itself, or only an earlier CA that has cross-signed it.
  const chains = [issuer.certificate, ...intermediates]
    .filter(({ details }) => details.publicKey === issuer.certificate.details.publicKey)
    .map((each) => pemOf([each, ...intermediates]));
  const trusts = (bundle: string): boolean =>
    chains.some((each) => trustAnchorsOf(each, bundle, nowMs).length > 0);
  return bundles.every(trusts) ? issuer : null;
}
