/**
 * The interface through which a replica gets its serving certificate: from lockwarden's own CA (`secret-store.ts`), or from an external
 * issuer (`external-source.ts`).
 */
import type { CertificateWithKey, LeafCertificate } from './certificate.ts';
import type { ObservedTrustState } from './observed-bundle.ts';

export interface ServingCertificateSource {
  /** Starts watching the Secret or folder that holds the certificate. The API server need not be reachable yet. */
  start(): void;
  stop(): Promise<void>;
  /** The serving certificate and CAs that the Secret or folder currently holds. Null until the first read has finished. */
  read(facts: ObservedTrustState): CertificateSourceContent | null;
}

/** The serving certificate and CAs that a Secret or a folder currently provides, or the reason why they are unusable. */
export interface CertificateSourceContent {
  readonly leaf: LeafCertificate | null;
  /**
   * Why the Secret or folder holds no usable serving certificate. For an external certificate, the other fields then hold the last valid
   * certificate and CAs, if there were any.
   */
  readonly problem?: string;
  /** The CAs that API servers must trust, in PEM; empty if there are none. */
  readonly caPem: string;
  /** The CA that signed the serving certificate, with its private key. Absent for an externally issued certificate. */
  readonly issuer?: CertificateWithKey;
  /** True from the switch to a new CA until the leader has recorded that all replicas serve a certificate of that CA. */
  readonly isUnconfirmed?: boolean;
}

export function unusableCertificateSource(problem: string): CertificateSourceContent {
  return { leaf: null, problem, caPem: '' };
}
