/**
 * Generates the keys and certificates of the embedded control plane: one CA, a serving certificate for the loopback address, a client
 * certificate for the administrator, and the key that signs ServiceAccount tokens.
 */
import { generateKeyPairSync } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { x509, type Extension } from '../certificates/x509.ts';

import {
  createAuthority,
  generateNamedKeyPair,
  loadAuthority,
  signCertificate,
} from '../certificates/authority.ts';
import type { CertificateWithKey } from '../certificates/certificate.ts';
import { systemClock } from '../runtime/clock.ts';
import { loopbackAddress } from './free-port.ts';

export interface PemPair {
  readonly certificate: string;
  readonly key: string;
}

/** What a client needs to log in as the administrator. `authority` is the CA certificate, as PEM. */
export interface ControlPlaneCredentials {
  readonly authority: string;
  readonly admin: PemPair;
}

const dayMs = 86_400_000;
/** LIMIT: certificates and tokens are never renewed. No demo or test runs for this long. */
export const credentialValiditySeconds = 30 * 86_400;

/** Generates all keys and certificates. Those of etcd and kube-apiserver are written to `folder`, for this user only. */
export async function createCredentials(folder: string): Promise<ControlPlaneCredentials> {
  const nowMs = systemClock().wallMs();
  // LIMIT: backdated by a day, in case this machine's clock is set back.
  const validity = { notBeforeMs: nowMs - dayMs, notAfterMs: nowMs + credentialValiditySeconds * 1_000 };
  const authority = await createAuthority('lockwarden-sandbox-ca', validity);
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const serving = await issue(authority, 'CN=lockwarden-sandbox', [
    new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
    new x509.SubjectAlternativeNameExtension([
      { type: 'ip', value: loopbackAddress },
      { type: 'dns', value: 'localhost' },
    ]),
  ]);
  // SOURCE: a client certificate's organization (O) is its group, and RBAC binds the group system:masters to cluster-admin.
  const admin = await issue(authority, 'O=system:masters, CN=sandbox-admin', [
    new x509.ExtendedKeyUsageExtension([clientAuth]),
  ]);
  const tokenKeys = generateKeyPairSync('ec', { namedCurve: 'P-256' });

  const files = {
    'ca.crt': authority.certificate.pem,
    'server.crt': serving.certificate,
    'server.key': serving.key,
    'service-account.key': tokenKeys.privateKey.export({ type: 'pkcs8', format: 'pem' }),
    'service-account.pub': tokenKeys.publicKey.export({ type: 'spki', format: 'pem' }),
  };
  for (const [name, pem] of Object.entries(files)) await writeFile(join(folder, name), pem, { mode: 0o600 });
  return { authority: files['ca.crt'], admin };
}

async function issue(authority: CertificateWithKey, name: string, extensions: Extension[]): Promise<PemPair> {
  const subject = await generateNamedKeyPair(name);
  const issuer = await loadAuthority(authority.certificate.pem, authority.keyPem);
  const usage = new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true);
  const { pem } = await signCertificate(subject, issuer, authority.certificate, [usage, ...extensions]);
  return { certificate: pem, key: subject.keyPem };
}
