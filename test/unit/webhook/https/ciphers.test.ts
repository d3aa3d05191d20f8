/** Offers each cipher suite that Node.js knows to the listener, which serves both the webhook and the read API. */
// Keep this import first: @peculiar/x509 needs the polyfill.
import 'reflect-metadata';
import { KeyObject, webcrypto } from 'node:crypto';
import { once } from 'node:events';
import { connect, getCiphers } from 'node:tls';
import { X509CertificateGenerator } from '@peculiar/x509';
import { expect, it } from 'vitest';
import { certificate, startWebhook } from '../../../support/webhook/https.ts';

async function issueRsaCertificate(): Promise<typeof certificate> {
  const publicExponent = Uint8Array.of(1, 0, 1);
  const algorithm = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256', modulusLength: 2048, publicExponent };
  const isExtractable = true;
  const keys = await webcrypto.subtle.generateKey(algorithm, isExtractable, ['sign', 'verify']);
  const issued = await X509CertificateGenerator.createSelfSigned({
    name: 'CN=rsa',
    keys,
    signingAlgorithm: algorithm,
  });
  const keyPem = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' });
  return { ...certificate, certPem: issued.toString('pem'), keyPem };
}

/** Whether a handshake succeeds in which the client offers only this suite. */
async function accepts(port: number, suite: string): Promise<boolean> {
  const options = suite.startsWith('TLS_')
    ? ({ minVersion: 'TLSv1.3', ciphers: suite } as const)
    : ({ maxVersion: 'TLSv1.2', ciphers: `${suite}@SECLEVEL=0` } as const);
  const socket = connect({ port, host: '127.0.0.1', rejectUnauthorized: false, ...options });
  const isAccepted = await once(socket, 'secureConnect').then(
    () => true,
    () => false,
  );
  socket.destroy();
  return isAccepted;
}

async function acceptedSuites(port: number): Promise<readonly string[]> {
  const accepted = [];
  for (const suite of getCiphers().map((name) => name.toUpperCase()))
    if (await accepts(port, suite)) accepted.push(suite);
  return accepted.toSorted();
}

it.each([
  ['ECDSA', certificate],
  ['RSA', await issueRsaCertificate()],
])('with an %s certificate, only AEAD suites with forward secrecy are accepted', async (kind, served) => {
  const { port, listener } = await startWebhook();
  listener.reload(served);
  const expected = [
    `ECDHE-${kind}-AES128-GCM-SHA256`,
    `ECDHE-${kind}-AES256-GCM-SHA384`,
    `ECDHE-${kind}-CHACHA20-POLY1305`,
    'TLS_AES_128_GCM_SHA256',
    'TLS_AES_256_GCM_SHA384',
    'TLS_CHACHA20_POLY1305_SHA256',
  ];
  expect(await acceptedSuites(port)).toEqual(expected);
  // New client CAs replace the whole TLS context.
  listener.trustClients(certificate.caPem);
  expect(await acceptedSuites(port)).toEqual(expected);
});
