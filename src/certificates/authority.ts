/**
 * Creates certificate authorities (CAs) and signs certificates.
 *
 * The X.509 library is @peculiar/x509 on WebCrypto. node-forge, the usual choice, has no ECDSA, and generating its RSA key blocks the event
 * loop for 140 ms. A P-256 key takes almost no time to generate, and its handshakes cost the server least.
 */
import { KeyObject, randomBytes, webcrypto } from 'node:crypto';
import { x509, type Extension, type Name, type PublicKey } from './x509.ts';
import { readCertificate, type Certificate, type CertificateWithKey } from './certificate.ts';

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;

/** The time in which a certificate is valid. Certificates round both ends down to whole seconds. */
export type ValidityPeriod = Pick<Certificate, 'notBeforeMs' | 'notAfterMs'>;

/** The subject or the issuer of a certificate. */
export interface NamedKeyPair {
  readonly name: Name | string;
  readonly publicKey: PublicKey | webcrypto.CryptoKey;
  readonly privateKey: webcrypto.CryptoKey;
  /** The private key in PKCS #8. */
  readonly keyPem: string;
}

/** Marks an extension that a verifier must understand, or else reject the certificate. */
export const isCritical = true;
const isCa = true;

const caExtensions = [
  // No path length limit, because a limit of 0 would keep the CA from cross-signing its successor.
  new x509.BasicConstraintsExtension(isCa, undefined, isCritical),
  new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, isCritical),
];

/** Generates a P-256 key pair for the subject `name`. @param name a distinguished name, such as `CN=lockwarden` */
export async function generateNamedKeyPair(name: string): Promise<NamedKeyPair> {
  const isExtractable = true;
  const keys = await webcrypto.subtle.generateKey(algorithm, isExtractable, ['sign', 'verify']);
  const keyPem = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' });
  return { ...keys, name, keyPem };
}

/**
 * Imports a CA's certificate and key, so that it can sign.
 *
 * @throws if the certificate cannot be parsed, or the key is not a P-256 key in PKCS #8
 */
export async function loadAuthority(certPem: string, keyPem: string): Promise<NamedKeyPair> {
  const { subjectName: name, publicKey } = new x509.X509Certificate(certPem);
  const der = x509.PemConverter.decodeFirst(keyPem);
  const isExtractable = false;
  const privateKey = await webcrypto.subtle.importKey('pkcs8', der, algorithm, isExtractable, ['sign']);
  return { name, publicKey, privateKey, keyPem };
}

/** Creates a self-signed CA with the common name `name`. */
export async function createAuthority(name: string, validity: ValidityPeriod): Promise<CertificateWithKey> {
  const identity = await generateNamedKeyPair(`CN=${name}`);
  return {
    certificate: await signCertificate(identity, identity, validity, caExtensions),
    keyPem: identity.keyPem,
  };
}

/** Makes an intermediate with which clients that trust only `current` also accept what `next` issues. */
export async function crossSign(next: CertificateWithKey, current: CertificateWithKey): Promise<Certificate> {
  const subject = await loadAuthority(next.certificate.pem, next.keyPem);
  const issuer = await loadAuthority(current.certificate.pem, current.keyPem);
  return signCertificate(
    subject,
    issuer,
    commonValidity(next.certificate, current.certificate),
    caExtensions,
  );
}

export async function signCertificate(
  subject: NamedKeyPair,
  issuer: NamedKeyPair,
  { notBeforeMs, notAfterMs }: ValidityPeriod,
  extensions: readonly Extension[],
): Promise<Certificate> {
  const signed = await x509.X509CertificateGenerator.create({
    // SOURCE: RFC 5280, 4.1.2.2 requires a serial number to be unique for its CA, positive, and at most 20 octets long.
    serialNumber: randomBytes(16).toString('hex'),
    subject: subject.name,
    issuer: issuer.name,
    notBefore: new Date(notBeforeMs - (notBeforeMs % 1000)),
    notAfter: new Date(notAfterMs - (notAfterMs % 1000)),
    publicKey: subject.publicKey,
    signingKey: issuer.privateKey,
    signingAlgorithm: algorithm,
    extensions: [
      ...extensions,
      await x509.SubjectKeyIdentifierExtension.create(subject.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
    ],
  });
  return readCertificate(signed.toString('pem'));
}

/** The period in which both are valid. */
export function commonValidity(one: ValidityPeriod, other: ValidityPeriod): ValidityPeriod {
  return {
    notBeforeMs: Math.max(one.notBeforeMs, other.notBeforeMs),
    notAfterMs: Math.min(one.notAfterMs, other.notAfterMs),
  };
}
