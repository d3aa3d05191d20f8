/**
 * The sandbox's keys and certificates: one authority that lives as long as the control plane, a serving certificate for
 * the loopback address, a client certificate for the administrator, and the key that signs ServiceAccount tokens.
 */
import 'reflect-metadata';

import { generateKeyPairSync } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import * as x509 from '@peculiar/x509';

import {
  createAuthority,
  generateNamedKeyPair,
  loadAuthority,
  signCertificate,
} from '../../certificates/authority.ts';
import type { CertificateWithKey } from '../../certificates/certificate.ts';
import { systemClock } from '../../runtime/clock.ts';
import { loopback } from './free-port.ts';

export interface CertificateAndKeyPem {
  readonly certificate: string;
  readonly key: string;
}

/** The administrator's credentials, as PEM text. */
export interface Credentials {
  readonly authority: string;
  readonly admin: CertificateAndKeyPem;
}

const dayMs = 86_400_000;
/** LIMIT: no sandbox runs for a month. Nothing renews its certificates and tokens. */
export const credentialValiditySeconds = 30 * 86_400;

/** Generates new credentials, and writes the servers' files to `folder`, readable only by this user. */
export async function createCredentials(folder: string): Promise<Credentials> {
  const nowMs = systemClock().wallMs();
  // LIMIT: a day of backdating covers a clock that steps back.
  const validity = { notBeforeMs: nowMs - dayMs, notAfterMs: nowMs + credentialValiditySeconds * 1_000 };
  const authority = await createAuthority('lockwarden-sandbox-ca', validity);
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  const serving = await issue(authority, 'CN=lockwarden-sandbox', [
    new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
    new x509.SubjectAlternativeNameExtension([
      { type: 'ip', value: loopback },
      { type: 'dns', value: 'localhost' },
    ]),
  ]);
  // SOURCE: RBAC binds the group system:masters to cluster-admin; a client certificate's O is its group.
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

async function issue(
  authority: CertificateWithKey,
  name: string,
  extensions: x509.Extension[],
): Promise<CertificateAndKeyPem> {
  const subject = await generateNamedKeyPair(name);
  const issuer = await loadAuthority(authority.certificate.pem, authority.keyPem);
  const usage = new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true);
  const { pem } = await signCertificate(subject, issuer, authority.certificate, [usage, ...extensions]);
  return { certificate: pem, key: subject.keyPem };
}
