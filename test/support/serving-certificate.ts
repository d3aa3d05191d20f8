/** A certificate to serve, under an authority made for it alone, whose key is forgotten at once. */
import { createAuthority, loadAuthority } from '../../src/certificates/authority.ts';
import { issueLeaf } from '../../src/certificates/leaf.ts';

/** A leaf with the root to trust (`caBundle`). */
export interface ServingCertificate {
  readonly certPem: string;
  readonly keyPem: string;
  readonly notAfterMs: number;
  readonly caPem: string;
}

/** What to issue. `hosts` are DNS names and IP addresses; times in milliseconds. */
export interface ServingCertificateRequest {
  readonly hosts: readonly string[];
  readonly nowMs: number;
  readonly validityMs: number;
  /** How far before now it is valid already. */
  readonly backdateMs: number;
}

export async function issueServingCertificate(
  request: ServingCertificateRequest,
): Promise<ServingCertificate> {
  const { nowMs, validityMs, backdateMs } = request;
  const validity = { notBeforeMs: nowMs - backdateMs, notAfterMs: nowMs + validityMs };
  const { certificate, keyPem } = await createAuthority('lockwarden', validity);
  const leaf = await issueLeaf(await loadAuthority(certificate.pem, keyPem), request.hosts, validity);
  return { ...leaf, caPem: certificate.pem, notAfterMs: certificate.notAfterMs };
}
