/**
 * Computes the CAs that one replica needs in the webhooks' `caBundle`. Replicas may get their certificates from different sources, so each
 * replica reports its CAs to the leader, which writes the bundle.
 */
import { splitBundle } from './bundle.ts';
import { chainPemOfLeaf, type Certificate, type LeafCertificate } from './certificate.ts';
import type { ObservedTrustState } from './observed-bundle.ts';
import type { CertificateSourceContent } from './source.ts';
import { fingerprintsOfVerifyingCas } from './verify.ts';

/**
 * The CAs that must be in the `caBundle` for a replica's certificate source. With lockwarden's own CA, these are all CAs in the Secret. An
 * external `ca.crt` may hold hundreds of CAs, so only those that verify the serving certificate count.
 */
export function authoritiesNeededByCertificateSource(
  { leaf, caPem, issuer }: CertificateSourceContent,
  nowMs: number,
): readonly Certificate[] {
  if (leaf === null || issuer !== undefined) return splitBundle(caPem);
  const anchors = fingerprintsOfVerifyingCas(chainPemOfLeaf(leaf), caPem, nowMs);
  return splitBundle(caPem).filter(({ fingerprint }) => anchors.includes(fingerprint));
}

/**
 * The fingerprints of the CAs that a replica needs in the `caBundle`: for the latest certificate in its Secret or folder, and for an older
 * certificate that it still serves.
 */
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
