/** The source of the serving certificate: lockwarden's own CA (`secret-store.ts`), or an external issuer (`external-source.ts`). */
import type { CertificateWithKey, LeafCertificate } from './certificate.ts';
import type { ObservedTrustState } from './observed-bundle.ts';

export interface ServingCertificateSource {
  /** Starts watching. The API server need not be reachable yet. */
  start(): void;
  stop(): Promise<void>;
  /** The source's present leaf and CAs. Null if nothing has been read yet. */
  read(facts: ObservedTrustState): CertificateSourceContent | null;
}

/** The current content of a source. */
export interface CertificateSourceContent {
  readonly leaf: LeafCertificate | null;
  /** Why the source has no usable leaf. An external source then offers its last good leaf and CAs, if it has had any. */
  readonly problem?: string;
  /** The CAs that API servers must trust, in PEM; empty if there are none. */
  readonly caPem: string;
  /** The CA of the leaf, if lockwarden has its key. */
  readonly issuer?: CertificateWithKey;
  /** Whether the leader has yet to confirm that all replicas have switched to this CA. */
  readonly isUnconfirmed?: boolean;
}

export function unusableCertificateSource(problem: string): CertificateSourceContent {
  return { leaf: null, problem, caPem: '' };
}
