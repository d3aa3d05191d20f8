/**
 * The CAs that one replica needs in the `caBundle`. Replicas may get their leaves from different sources, so each reports its CAs to the
 * leader, which writes the bundle.
 */
import { splitBundle } from './bundle.ts';
import { chainPemOfLeaf, type Certificate, type LeafCertificate } from './certificate.ts';
import type { ObservedTrustState } from './observed-bundle.ts';
import type { CertificateSourceContent } from './source.ts';
import { fingerprintsOfVerifyingCas } from './verify.ts';

/** All CAs in lockwarden's own Secret. An external `ca.crt` may hold hundreds, so only those that verify the leaf count. */
export function authoritiesNeededByCertificateSource(
  { leaf, caPem, issuer }: CertificateSourceContent,
  nowMs: number,
): readonly Certificate[] {
  if (leaf === null || issuer !== undefined) return splitBundle(caPem);
  const anchors = fingerprintsOfVerifyingCas(chainPemOfLeaf(leaf), caPem, nowMs);
  return splitBundle(caPem).filter(({ fingerprint }) => anchors.includes(fingerprint));
}

/** For the leaf in the replica's Secret or folder, and for an older one that it still serves. */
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
      ...authoritiesNeededByCertificateSource(offer, nowMs).map(({ fingerprint }) => fingerprint),
      ...older,
    ]),
  ];
}
