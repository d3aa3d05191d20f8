/** Builds certificates field by field, so that a test can give them flaws that no library would write. */
import {
  constants,
  createPublicKey,
  generateKeyPairSync,
  sign,
  X509Certificate,
  type KeyObject,
} from 'node:crypto';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import * as asn from '@peculiar/asn1-x509';
import type { CertificateFiles } from '../../src/certificates/read-external.ts';

export const calledHost = 'lockwarden.lockwarden-system.svc';
export const nowMs = Date.UTC(2026, 5, 1);
const dayMs = 86_400_000;

const ec = (namedCurve: string, paramEncoding: 'named' | 'explicit' = 'named') =>
  generateKeyPairSync('ec', { namedCurve, paramEncoding });
const rsa = (modulusLength: number) => generateKeyPairSync('rsa', { modulusLength });

const generators = {
  'P-256': () => ec('P-256'),
  'P-224': () => ec('P-224'),
  'P-384': () => ec('P-384'),
  'P-521': () => ec('P-521'),
  secp256k1: () => ec('secp256k1'),
  'explicit P-256': () => ec('P-256', 'explicit'),
  'RSA 768': () => rsa(768),
  'RSA 1024': () => rsa(1024),
  'RSA 2048': () => rsa(2048),
  'RSA-PSS': () => generateKeyPairSync('rsa-pss', { modulusLength: 2048 }),
  Ed25519: () => generateKeyPairSync('ed25519'),
  Ed448: () => generateKeyPairSync('ed448'),
};
export type KeyType = keyof typeof generators;
export const keyTypes = Object.keys(generators) as readonly KeyType[];
const keys = new Map<string, KeyObject>();

/** Certificates with the same name and type of key share their key, as a renewed CA often does. */
function keyOf(name: string, type: KeyType): KeyObject {
  const id = `${name} ${type}`;
  if (!keys.has(id)) keys.set(id, generators[type]().privateKey);
  return keys.get(id)!;
}

export interface Spec {
  readonly name?: string;
  readonly key?: KeyType;
  /** The name of the certificate whose key it has. Default: its own. */
  readonly keyOf?: string;
  readonly hash?: 'md5' | 'sha1' | 'sha224' | 'sha256' | 'sha384' | 'sha512';
  /** An RSA issuer signs with PSS and SHA-256, and this many bytes of salt. */
  readonly salt?: number;
  /** The validity, in days from `nowMs`. */
  readonly days?: readonly [number, number];
  readonly serial?: number;
  readonly isVersion1?: boolean;
  /** Each replaces the usual one of its kind. */
  readonly extensions?: readonly asn.Extension[];
  /** The identifiers of usual extensions that are left out. */
  readonly without?: readonly string[];
}

export interface Issued {
  readonly name: string;
  readonly pem: string;
  readonly key: KeyObject;
}

export function extension(extnID: string, value: object, critical = false): asn.Extension {
  return new asn.Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) });
}

export const basicConstraints = (cA: boolean, pathLenConstraint?: number): asn.Extension =>
  extension(
    asn.id_ce_basicConstraints,
    new asn.BasicConstraints({ cA, ...(pathLenConstraint !== undefined && { pathLenConstraint }) }),
    true,
  );

export function altNames(...names: readonly (string | Partial<asn.GeneralName>)[]): asn.Extension {
  return extension(asn.id_ce_subjectAltName, new asn.SubjectAlternativeName(names.map(generalName)));
}

export function generalName(name: string | Partial<asn.GeneralName>): asn.GeneralName {
  return new asn.GeneralName(typeof name === 'string' ? { dNSName: name } : name);
}

export function commonName(utf8String: string): asn.Name {
  const value = new asn.AttributeValue({ utf8String });
  return new asn.Name([
    new asn.RelativeDistinguishedName([new asn.AttributeTypeAndValue({ type: '2.5.4.3', value })]),
  ]);
}

export const authority = (name: string, issuer: Issued | null, spec: Spec = {}): Issued =>
  issue({ name, days: [-400, 400], ...spec }, issuer, basicConstraints(true));

export const leaf = (issuer: Issued | null, spec: Spec = {}): Issued =>
  issue(spec, issuer, altNames(calledHost));

function issue(spec: Spec, issuer: Issued | null, usual: asn.Extension): Issued {
  const { name = 'leaf', days: [from, to] = [-60, 30], extensions = [], without = [] } = spec;
  const key = keyOf(spec.keyOf ?? name, spec.key ?? 'P-256');
  const signer = issuer ?? { name, key };
  const isLeftOut = without.includes(usual.extnID) || extensions.some((each) => each.extnID === usual.extnID);
  const all = [...(isLeftOut ? [] : [usual]), ...extensions];
  const [signatureAlgorithm, signed] = signatureOf(signer.key, spec);
  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'der' });
  const tbsCertificate = new asn.TBSCertificate({
    version: spec.isVersion1 ? asn.Version.v1 : asn.Version.v3,
    serialNumber: Int8Array.of(spec.serial ?? 1).buffer,
    signature: signatureAlgorithm,
    issuer: commonName(signer.name),
    validity: new asn.Validity({
      notBefore: new Date(nowMs + from * dayMs),
      notAfter: new Date(nowMs + to * dayMs),
    }),
    subject: commonName(name),
    subjectPublicKeyInfo: AsnConvert.parse(publicKey, asn.SubjectPublicKeyInfo),
    ...(!spec.isVersion1 && all.length > 0 && { extensions: new asn.Extensions(all) }),
  });
  const signatureValue = Uint8Array.from(signed(Buffer.from(AsnConvert.serialize(tbsCertificate)))).buffer;
  const der = AsnConvert.serialize(
    new asn.Certificate({ tbsCertificate, signatureAlgorithm, signatureValue }),
  );
  return { name, key, pem: new X509Certificate(Buffer.from(der)).toString() };
}

const rsaSignatures = { md5: 4, sha1: 5, sha224: 14, sha256: 11, sha384: 12, sha512: 13 };
const ecSignatures = { sha1: '1', sha224: '3.1', sha256: '3.2', sha384: '3.3', sha512: '3.4' };
/** SHA-256 for the message and for the mask. The length of the salt follows. */
const pssParameters =
  '3034a00f300d06096086480165030402010500a11c301a06092a864886f70d010108300d06096086480165030402010500a2030201';

function signatureOf(key: KeyObject, { hash = 'sha256', salt }: Spec) {
  const using = (algorithm: string, signed: (data: Buffer) => Buffer, parameters?: ArrayBuffer | null) =>
    [
      new asn.AlgorithmIdentifier({ algorithm, ...(parameters !== undefined && { parameters }) }),
      signed,
    ] as const;
  const type = key.asymmetricKeyType;
  if (type === 'ed25519' || type === 'ed448')
    return using(type === 'ed25519' ? '1.3.101.112' : '1.3.101.113', (data) => sign(null, data, key));
  if (type === 'ec') {
    // There is no ECDSA with MD5.
    const used = hash === 'md5' ? 'sha1' : hash;
    return using(`1.2.840.10045.4.${ecSignatures[used]}`, (data) => sign(used, data, key));
  }
  if (type === 'rsa' && salt === undefined)
    return using(`1.2.840.113549.1.1.${rsaSignatures[hash]}`, (data) => sign(hash, data, key), null);
  const options = { key, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: salt ?? 32 };
  const parameters = Uint8Array.from([...Buffer.from(pssParameters, 'hex'), options.saltLength]).buffer;
  return using('1.2.840.113549.1.1.10', (data) => sign('sha256', data, options), parameters);
}

/** The three files of an external certificate. The first certificate of `chain` is the leaf. */
export function filesOf(chain: readonly Issued[], trusted: readonly Issued[]): Required<CertificateFiles> {
  return {
    'tls.crt': Buffer.from(chain.map(({ pem }) => pem).join('')),
    'tls.key': Buffer.from(chain[0]!.key.export({ type: 'pkcs8', format: 'pem' })),
    'ca.crt': Buffer.from(trusted.map(({ pem }) => pem).join('')),
  };
}
