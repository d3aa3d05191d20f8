/**
 * Parses and fully validates the CA Secret, because people edit Secrets, restore them from backups and copy them between clusters. If it is
 * invalid in any way, the leader reports why and creates a new CA.
 */
import { createPrivateKey } from 'node:crypto';
import { isObject, parseJson, textAt, type JsonObject } from '../general/json.ts';
import {
  retiredAuthoritiesMax,
  caSecretDataKeys,
  type CaSecretReading,
  type CaSecretState,
  type CaSecretDataKey,
} from './authority-state.ts';
import {
  parseCertificateChain,
  type Certificate,
  type CertificateWithKey,
  type LeafCertificate,
} from './certificate.ts';
import { objectNameLengthMax } from '../core/names/object-name.ts';

/** LIMIT: the longest real value, a chain with a cross-signature for each retired CA, takes 8 KB. */
const valueMax = 64 * 1024;
/** LIMIT: the cluster ID and the rotation token may be as long as an object's name. */
const nameMax = objectNameLengthMax;
/** LIMIT: how far in the future a timestamp may be. API servers of one cluster differ only by seconds. */
const aheadMaxMs = 5 * 60_000;
/** The most retired CAs or intermediates: the limit of manual rotations, plus two for scheduled ones. */
const listMax = retiredAuthoritiesMax + 2;
const keyPattern = /-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]+-----END [A-Z ]*PRIVATE KEY-----/;

/**
 * Parses the `data` of the CA Secret, or says why it is broken. Never throws. A Secret with none of lockwarden's data keys counts as
 * missing, because somebody created it for lockwarden to fill.
 *
 * @param cluster this cluster's ID, if known. A Secret made for another cluster is broken, because whoever can read its private keys there
 * must not be trusted here.
 */
export function parseCaSecret(
  data: JsonObject,
  nowMs: number,
  cluster: string | null = null,
): CaSecretReading {
  if (!caSecretDataKeys.some((key) => key in data)) return { kind: 'missing' };
  try {
    const state = new SecretReader(data, nowMs).state();
    const isOurs = cluster === null || state.cluster === null || state.cluster === cluster;
    check(isOurs, 'state.json', 'says that it was made for another cluster');
    return { kind: 'state', state };
  } catch (error) {
    return { kind: 'broken', why: error instanceof BrokenSecret ? error.message : 'it cannot be read' };
  }
}

class BrokenSecret extends Error {}

function check(condition: boolean, key: CaSecretDataKey, problem: string): asserts condition {
  if (!condition) throw new BrokenSecret(`\`${key}\` ${problem}`);
}

class SecretReader {
  readonly #data: JsonObject;
  readonly #latestMs: number;

  constructor(data: JsonObject, nowMs: number) {
    this.#data = data;
    this.#latestMs = nowMs + aheadMaxMs;
    for (const key of caSecretDataKeys) {
      const { [key]: value = '' } = data;
      check(
        typeof value === 'string' && /^[A-Za-z0-9+/\s]*(?:={1,2}\s*)?$/.test(value),
        key,
        'is not base64',
      );
      check(value.length <= valueMax, key, `is longer than ${valueMax} bytes`);
    }
  }

  state(): CaSecretState {
    const { preparedAtMs, retiredAtMs, ...rest } = parseStateJson(this.#text('state.json'), this.#latestMs);
    const current = this.#authority('ca');
    check(current !== null || !('tls.crt' in this.#data), 'ca.crt', 'is missing');
    const leaf = current && this.#leaf(current);
    const next = this.#next(current, preparedAtMs);
    check(current !== null || next !== null, 'ca.crt', 'is missing');
    return { ...rest, current, next, leaf, retired: this.#retired(retiredAtMs) };
  }

  #authority(name: 'ca' | 'next-ca'): CertificateWithKey | null {
    if (!(`${name}.crt` in this.#data || `${name}.key` in this.#data)) return null;
    const certificate = this.#certificate(`${name}.crt`);
    check(certificate.x509.ca, `${name}.crt`, 'is not an authority');
    const keyPem = this.#key(name, certificate);
    // OpenSSL parses other keys too, but `loadAuthority` does not.
    const isP256 = createPrivateKey(keyPem).asymmetricKeyDetails?.namedCurve === 'prime256v1';
    const isPkcs8 = keyPem.includes('-----BEGIN PRIVATE KEY-----');
    check(isP256 && isPkcs8, `${name}.key`, 'is not a P-256 key in PKCS #8');
    return { certificate, keyPem };
  }

  #leaf(current: CertificateWithKey): LeafCertificate {
    const chain = parseCertificateChain(this.#text('tls.crt'));
    check(chain !== null, 'tls.crt', 'is cut short or is not a certificate chain');
    const [certificate, ...intermediates] = chain;
    check(intermediates.length <= listMax, 'tls.crt', 'holds too many certificates');
    this.#checkNotBefore(certificate, 'tls.crt');
    const keyPem = this.#key('tls', certificate);
    check(certificate.isSignedBy(current.certificate), 'tls.crt', 'was not signed by `ca.crt`');
    return { certificate, intermediates, keyPem };
  }

  #next(current: CertificateWithKey | null, preparedAtMs: number | null): CaSecretState['next'] {
    const next = this.#authority('next-ca');
    if (next === null) return null;
    check(preparedAtMs !== null, 'state.json', 'does not say when `next-ca.crt` was made');
    const key = 'next-ca-cross.crt';
    if (!(key in this.#data)) return { ...next, cross: null, preparedAtMs };
    const cross = this.#certificate(key);
    check(cross.hasKey(next.keyPem), key, 'is not about `next-ca.crt`');
    check(current !== null && cross.isSignedBy(current.certificate), key, 'was not signed by `ca.crt`');
    return { ...next, cross, preparedAtMs };
  }

  #retired(times: readonly number[]): CaSecretState['retired'] {
    const key = 'retired-ca.crt';
    const certificates = key in this.#data ? parseCertificateChain(this.#text(key)) : [];
    check(certificates !== null, key, 'is cut short or holds no certificates');
    check(certificates.length <= listMax, key, 'holds too many certificates');
    return certificates.map((certificate, index) => {
      const retiredAtMs = times[index];
      check(retiredAtMs !== undefined, 'state.json', `does not say when each of \`${key}\` retired`);
      return { certificate, retiredAtMs };
    });
  }

  #certificate(key: CaSecretDataKey): Certificate {
    const chain = parseCertificateChain(this.#text(key));
    check(chain?.length === 1, key, 'is cut short or is not one certificate');
    this.#checkNotBefore(chain[0], key);
    return chain[0];
  }

  #key(name: 'ca' | 'next-ca' | 'tls', certificate: Certificate): string {
    const keyPem = this.#text(`${name}.key`);
    check(keyPattern.test(keyPem), `${name}.key`, 'is cut short or is not a private key');
    check(certificate.hasKey(keyPem), `${name}.key`, `is not the key of \`${name}.crt\``);
    return keyPem;
  }

  #text(key: CaSecretDataKey): string {
    check(key in this.#data, key, 'is missing');
    return Buffer.from(textAt(this.#data, key), 'base64').toString();
  }

  #checkNotBefore({ notBeforeMs }: Certificate, key: CaSecretDataKey): void {
    check(notBeforeMs <= this.#latestMs, key, `is valid only from ${inFuture(notBeforeMs)}`);
  }
}

function parseStateJson(text: string, latestMs: number) {
  const key = 'state.json';
  const json = parseJson(text);
  check(json !== undefined, key, 'is cut short or is not JSON');
  check(isObject(json), key, 'is not a JSON object');
  const { version, retired = [] } = json;
  check(version === 1, key, 'is of another version than 1');
  check(Array.isArray(retired) && retired.length <= listMax, key, 'has no list of instants in `retired`');

  const time = (field: string, value = json[field]): number => {
    const ms = typeof value === 'string' && value.length <= 32 ? Date.parse(value) : Number.NaN;
    check(!Number.isNaN(ms), key, `has no instant in \`${field}\``);
    check(ms <= latestMs, key, `says \`${field}\` of ${inFuture(ms)}`);
    return ms;
  };
  const optionalTime = (field: string): number | null => (json[field] == null ? null : time(field));
  const optionalName = (field: string, what: string): string | null => {
    const value = json[field];
    if (value == null) return null;
    check(typeof value === 'string' && value.length <= nameMax, key, `has no ${what} in \`${field}\``);
    return value;
  };
  return {
    rotatedFor: optionalName('rotatedFor', 'token'),
    cluster: optionalName('cluster', 'name'),
    createdAtMs: time('created'),
    preparedAtMs: optionalTime('prepared'),
    switchedAtMs: optionalTime('switched'),
    confirmedAtMs: optionalTime('confirmed'),
    retiredAtMs: retired.map((each: unknown) => time('retired', each)),
  };
}

function inFuture(ms: number): string {
  return `${new Date(ms).toISOString()}, which is in the future`;
}
