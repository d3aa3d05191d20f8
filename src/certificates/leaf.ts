/** Issues the TLS serving certificate of lockwarden's webhook. */
import { isIP } from 'node:net';
import { x509 } from './x509.ts';
import { LockwardenError } from '../runtime/errors.ts';
import {
  generateNamedKeyPair,
  isCritical,
  loadAuthority,
  commonValidity,
  signCertificate,
  type NamedKeyPair,
  type ValidityPeriod,
} from './authority.ts';
import {
  readCertificate,
  type Certificate,
  type CertificateWithKey,
  type LeafCertificate,
} from './certificate.ts';
import { backdatedValidity } from './lifetimes.ts';
import type { TrustState } from './observed-bundle.ts';

export type IssueLeafOptions = Pick<TrustState, 'nowMs' | 'hosts' | 'lifetimes'>;

/** Issues a leaf for `hosts` that expires no later than its CA. It leaves out the `intermediates` that have expired. */
export async function issueLeaf(
  authority: CertificateWithKey,
  intermediates: readonly Certificate[],
  { nowMs, hosts, lifetimes }: IssueLeafOptions,
): Promise<LeafCertificate> {
  const issuer = await loadAuthority(authority.certificate.pem, authority.keyPem);
  const validity = commonValidity(backdatedValidity(nowMs, lifetimes.leafValidityMs), authority.certificate);
  const { certPem, keyPem } = await issueLeafPem(issuer, hosts, validity);
  const unexpired = intermediates.filter((each) => !each.isExpiredAt(nowMs));
  return { certificate: readCertificate(certPem), keyPem, intermediates: unexpired };
}

/** Generates a key, and signs a serving certificate for `hosts`. @throws LockwardenError `CertificateInvalid` if `hosts` is empty */
export async function issueLeafPem(
  issuer: NamedKeyPair,
  hosts: readonly string[],
  validity: ValidityPeriod,
): Promise<{ readonly certPem: string; readonly keyPem: string }> {
  if (hosts.length === 0) throw new LockwardenError('CertificateInvalid', 'a certificate needs a host name');
  // The common name is not a host name: clients match hosts only against the alternative names, and a common name over 64 characters would
  // be invalid.
  const subject = await generateNamedKeyPair('CN=lockwarden-webhook');
  const names = hosts.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }) as const);
  const isCa = false;
  const { pem } = await signCertificate(subject, issuer, validity, [
    new x509.BasicConstraintsExtension(isCa, undefined, isCritical),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, isCritical),
    new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
    new x509.SubjectAlternativeNameExtension(names),
  ]);
  return { certPem: pem, keyPem: subject.keyPem };
}
