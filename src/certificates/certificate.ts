/** Parses certificates and verifies signatures. Results are cached, because a replica checks the same few every second. */
import { createPrivateKey, hash, X509Certificate, type AsymmetricKeyDetails } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { messageOf } from '../runtime/errors.ts';
import { certificateDetailsOf, type CertificateDetails } from './details.ts';

/** LIMIT: a longer PEM block is not parsed. Even a certificate with an RSA key of 8192 bits takes only 3 KB. */
const pemMax = 16 * 1024;
/** LIMIT: this many results take a few megabytes at most, and only a few certificates are in use. */
const cacheMax = 1024;
/** LIMIT: a replica reads only a handful of chains and bundles, again and again. */
const recentMax = 32;
const blockPattern = /-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]*-----END CERTIFICATE-----/g;

/** A parsed X.509 certificate. */
export class Certificate {
  readonly x509: X509Certificate;
  /** The certificate in normalised PEM, with a final line feed, so that equal certificates have equal text. */
  readonly pem: string;
  readonly fingerprint: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly key: AsymmetricKeyDetails & { readonly type: string };
  readonly details: CertificateDetails;

  /** @throws if `pem` cannot be parsed */
  constructor(pem: string) {
    this.x509 = new X509Certificate(pem);
    this.pem = this.x509.toString();
    this.fingerprint = fingerprintOf(this.x509);
    this.notBeforeMs = Date.parse(this.x509.validFrom);
    this.notAfterMs = Date.parse(this.x509.validTo);
    if (Number.isNaN(this.notAfterMs - this.notBeforeMs)) throw new Error('invalid validity period');
    this.key = keyOf(this.x509);
    this.details = certificateDetailsOf(this.x509);
  }

  isValidAt(nowMs: number): boolean {
    return this.notBeforeMs <= nowMs && nowMs < this.notAfterMs;
  }

  isExpiredAt(nowMs: number): boolean {
    return this.notAfterMs <= nowMs;
  }

  /** Whether the other certificate's key has signed this one. Nothing else is checked. False if OpenSSL does not support the key type. */
  isSignedBy({ x509: issuer, fingerprint }: Certificate): boolean {
    const verify = (): boolean => this.x509.verify(issuer.publicKey);
    return cached(`signature ${this.fingerprint} ${fingerprint}`, verify) === true;
  }

  /** Whether `keyPem` is the private key of this certificate. */
  hasKey(keyPem: string): boolean {
    const check = (): boolean => this.x509.checkPrivateKey(createPrivateKey(keyPem));
    return cached(`key ${this.fingerprint} ${keyPem}`, check) === true;
  }
}

function keyOf(x509: X509Certificate): Certificate['key'] {
  try {
    return { ...x509.publicKey.asymmetricKeyDetails, type: x509.publicKey.asymmetricKeyType ?? 'unknown' };
  } catch {
    // A certificate with a key type that OpenSSL does not know may be an unused member of a bundle.
    return { type: 'unknown' };
  }
}

/** A certificate's common name, or its whole subject if it has none. */
export function commonNameOf({ x509 }: Certificate): string {
  const parts = x509.subject.split('\n');
  return parts.find((part) => part.startsWith('CN='))?.slice('CN='.length) ?? parts.join(', ');
}

export interface CertificateWithKey {
  readonly certificate: Certificate;
  readonly keyPem: string;
}

/**
 * The certificate that a replica serves, with its key and intermediates. If lockwarden's own CA issued it, the intermediates are
 * cross-signatures by earlier CAs.
 */
export interface LeafCertificate extends CertificateWithKey {
  readonly intermediates: readonly Certificate[];
}

export function chainPemOf({ certificate, intermediates }: LeafCertificate): string {
  return pemOf([certificate, ...intermediates]);
}

export function pemOf(certificates: readonly Certificate[]): string {
  return certificates.map(({ pem }) => pem).join('');
}

const recentBlocks = new Map<string, readonly (Certificate | null)[]>();

/** Parses the first `max` certificates of a PEM text. A certificate that cannot be parsed appears as null. */
export function parsePemCertificates(pem: string, max = Infinity): readonly (Certificate | null)[] {
  const known = recentBlocks.get(pem);
  if (known !== undefined) return known.slice(0, max);
  const blocks: readonly string[] = pem.match(blockPattern) ?? [];
  const certificates = blocks.slice(0, max).map((block) => {
    const parsed = block.length > pemMax ? null : cached(block, () => new Certificate(block));
    return parsed instanceof Certificate ? parsed : null;
  });
  // Cache the text only if it is nothing but certificates, because anything else may contain a private key.
  const isCacheable = pem.length <= pemMax && pem === certificates.map((each) => each?.pem).join('');
  if (isCacheable) {
    if (recentBlocks.size >= recentMax) recentBlocks.clear();
    recentBlocks.set(pem, certificates);
  }
  return certificates;
}

/** Parses all certificates of a PEM text. Null if the text has no certificate, or one that cannot be parsed. */
export function parseCertificateChain(pem: string): readonly [Certificate, ...Certificate[]] | null {
  const [first, ...rest] = parsePemCertificates(pem);
  return first != null && rest.every((each) => each !== null) ? [first, ...rest] : null;
}

/** Parses a certificate that lockwarden has just issued. @throws if it cannot be parsed */
export function readCertificate(pem: string): Certificate {
  const [certificate] = parsePemCertificates(pem);
  if (certificate == null) throw new Error('a certificate that was just issued cannot be read');
  return certificate;
}

/** OpenSSL's error on loading the leaf, for example for a key that is too short; null if it loads. */
export function openSslProblemOf(leaf: LeafCertificate): string | null {
  const cert = chainPemOf(leaf);
  const error = cached(`context ${cert} ${leaf.keyPem}`, () => {
    createSecureContext({ cert, key: leaf.keyPem });
    return null;
  });
  return error?.message ?? null;
}

/** A certificate's SHA-256 fingerprint, as 64 lower-case hexadecimal digits. */
export function fingerprintOf(x509: X509Certificate): string {
  return x509.fingerprint256.replaceAll(':', '').toLowerCase();
}

const cache = new Map<string, unknown>();

/**
 * Returns the cached result of `compute` for `input`, or the message of its error. The key is a hash, because `input` may contain a private
 * key.
 */
function cached<T>(input: string, compute: () => T): T | { readonly message: string } {
  const key = hash('sha256', input);
  if (!cache.has(key)) {
    if (cache.size >= cacheMax) cache.clear();
    try {
      cache.set(key, compute());
    } catch (error) {
      cache.set(key, { message: messageOf(error) });
    }
  }
  return cache.get(key) as T;
}
