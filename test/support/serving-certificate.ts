/** Issues a serving certificate from a throwaway CA. */
import { createAuthority, loadAuthority } from '../../src/certificates/authority.ts';
import { issueLeafPem } from '../../src/certificates/leaf.ts';

/** A leaf with the root to trust (`caBundle`). */
export interface ServingCertificate {
  readonly certPem: string;
  readonly keyPem: string;
  readonly notAfterMs: number;
  readonly caPem: string;
}

/** `hosts` are DNS names and IP addresses. */
export interface ServingCertificateRequest {
  readonly hosts: readonly string[];
  readonly nowMs: number;
  readonly validityMs: number;
  /** How long before `nowMs` the validity starts. */
  readonly backdateMs: number;
}

export async function issueServingCertificate(
  request: ServingCertificateRequest,
): Promise<ServingCertificate> {
  const { nowMs, validityMs, backdateMs } = request;
  const validity = { notBeforeMs: nowMs - backdateMs, notAfterMs: nowMs + validityMs };
  const { certificate, keyPem } = await createAuthority('lockwarden', validity);
  const leaf = await issueLeafPem(await loadAuthority(certificate.pem, keyPem), request.hosts, validity);
  return { ...leaf, caPem: certificate.pem, notAfterMs: certificate.notAfterMs };
}
