/** Parses certificates and verifies signatures. Results are cached, because replicas check the same few every second. */
import { createPrivateKey, hash, X509Certificate, type AsymmetricKeyDetails } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { messageOf } from '../runtime/errors.ts';
import { certificateDetailsOf, type CertificateDetails } from './details.ts';

/** LIMIT: a certificate with an RSA key of 8192 bits takes 3 KB; anything much larger is not a certificate. */
const pemMax = 16 * 1024;
/** LIMIT: a few CAs and leaves are in use at any time; this many results stay below a few megabytes. */
const cacheMax = 1024;
/** LIMIT: a replica reads a handful of chains and bundles again and again. */
const recentMax = 32;
const blockPattern = /-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]*-----END CERTIFICATE-----/g;

export class Certificate {
  readonly x509: X509Certificate;
  /** One normalised PEM block with a final line feed, so equal certificates have equal text. */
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

  /** Whether `issuer` has signed this certificate. Nothing else is checked. False if OpenSSL does not support the key type. */
  isSignedBy({ x509: issuer, fingerprint }: Certificate): boolean {
    const verify = (): boolean => this.x509.verify(issuer.publicKey);
    return cached(`signature ${this.fingerprint} ${fingerprint}`, verify) === true;
  }

  hasKey(keyPem: string): boolean {
    const check = (): boolean => this.x509.checkPrivateKey(createPrivateKey(keyPem));
    return cached(`key ${this.fingerprint} ${keyPem}`, check) === true;
  }
}

function keyOf(x509: X509Certificate): Certificate['key'] {
  try {
    return { ...x509.publicKey.asymmetricKeyDetails, type: x509.publicKey.asymmetricKeyType ?? 'unknown' };
  } catch {
    // A key that OpenSSL does not know does no harm in a certificate that is not needed.
    return { type: 'unknown' };
  }
}

/** The common name, or the whole subject if there is none. */
export function commonNameOf({ x509 }: Certificate): string {
  // Despite its type, an empty subject is undefined in Node 22.
  const parts = (x509.subject as string | undefined)?.split('\n') ?? [];
  return parts.find((part) => part.startsWith('CN='))?.slice('CN='.length) ?? parts.join(', ');
}

export interface CertificateWithKey {
  readonly certificate: Certificate;
  readonly keyPem: string;
}

/** A serving certificate. With lockwarden's own CA, the intermediates are cross-signatures by earlier CAs. */
export interface LeafCertificate extends CertificateWithKey {
  readonly intermediates: readonly Certificate[];
}

export function chainPemOfLeaf({ certificate, intermediates }: LeafCertificate): string {
  return pemOf([certificate, ...intermediates]);
}

export function pemOf(certificates: readonly Certificate[]): string {
  return certificates.map(({ pem }) => pem).join('');
}

const recentBlocks = new Map<string, readonly (Certificate | null)[]>();

/** Parses the first `max` certificate blocks in `pem`. An invalid block gives null. */
export function parsePemCertificates(pem: string, max = Infinity): readonly (Certificate | null)[] {
  const known = recentBlocks.get(pem);
  if (known !== undefined) return known.slice(0, max);
  const blocks: readonly string[] = pem.match(blockPattern) ?? [];
  const certificates = blocks.slice(0, max).map((block) => {
    const parsed = block.length > pemMax ? null : cached(block, () => new Certificate(block));
    return parsed instanceof Certificate ? parsed : null;
  });
  // Only a text that is nothing but certificates is cached, because any other may contain a private key.
  if (pem.length <= pemMax && pem === certificates.map((each) => each?.pem).join('')) {
    if (recentBlocks.size >= recentMax) recentBlocks.clear();
    recentBlocks.set(pem, certificates);
  }
  return certificates;
}

/** The certificates in `pem`; null if there is none, or if one is invalid. */
export function parseCertificateChain(pem: string): readonly [Certificate, ...Certificate[]] | null {
  const [first, ...rest] = parsePemCertificates(pem);
  return first != null && rest.every((each) => each !== null) ? [first, ...rest] : null;
}

/** Parses a certificate that lockwarden has issued. */
export function readCertificate(pem: string): Certificate {
  const [certificate] = parsePemCertificates(pem);
  if (certificate == null) throw new Error('a certificate that was just issued cannot be read');
  return certificate;
}

/** Why OpenSSL refuses to serve a leaf, for example because its key is too short; null if it does not. */
export function whyOpenSslRejectsLeaf(leaf: LeafCertificate): string | null {
  const cert = chainPemOfLeaf(leaf);
  const error = cached(`context ${cert} ${leaf.keyPem}`, () => {
    createSecureContext({ cert, key: leaf.keyPem });
    return null;
  });
  return error?.message ?? null;
}

/** SHA-256, as 64 lower-case hexadecimal digits. */
export function fingerprintOf(x509: X509Certificate): string {
  return x509.fingerprint256.replaceAll(':', '').toLowerCase();
}

const cache = new Map<string, unknown>();

/** The result of `compute`, or its error. `input` is hashed, so that the cache holds no private key. */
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
