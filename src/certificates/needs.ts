/** The CAs that one replica needs in the bundle. Replicas may have different sources, so each tells the leader what it needs. */
import { splitBundle } from './bundle.ts';
import { chainPemOfLeaf, type Certificate, type LeafCertificate } from './certificate.ts';
import type { ObservedTrustState } from './observed-bundle.ts';
import type { CertificateSourceContent } from './source.ts';
import { fingerprintsOfVerifyingCas } from './verify.ts';

/**
 * The CAs that a source needs in the bundle: all of lockwarden's own, or those of an external `ca.crt` that verify the leaf, since it may
 * hold hundreds.
 */
export function authoritiesRequiredBySource(
  { leaf, caPem, issuer }: CertificateSourceContent,
  nowMs: number,
): readonly Certificate[] {
  if (leaf === null || issuer !== undefined) return splitBundle(caPem);
  const anchors = fingerprintsOfVerifyingCas(chainPemOfLeaf(leaf), caPem, nowMs);
  return splitBundle(caPem).filter(({ fingerprint }) => anchors.includes(fingerprint));
}

/** The fingerprints of the CAs for the offered leaf, and for an older leaf that is still served. */
export function caFingerprintsNeededByReplica(
  offer: CertificateSourceContent,
  served: LeafCertificate | null,
  facts: ObservedTrustState,
): string[] {
  const { bundles, nowMs } = facts;
  const isOlder = served !== null && served.certificate.pem !== offer.leaf?.certificate.pem;
  const older = isOlder
    ? bundles.flatMap((bundle) => fingerprintsOfVerifyingCas(chainPemOfLeaf(served), bundle, nowMs))
    : [];
  return [
    ...new Set([
      ...authoritiesRequiredBySource(offer, nowMs).map(({ fingerprint }) => fingerprint),
      ...older,
    ]),
  ];
}
