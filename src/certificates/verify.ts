/**
 * Whether an API server would accept a certificate in a handshake, and until when.
 *
 * The rules are those of Go's crypto/x509 and crypto/tls, and a test compares the two. One path from the leaf to any certificate in the
 * bundle must be without a problem. LIMIT: a CA's demand for an explicit certificate policy is not checked.
 */
import { isIP } from 'node:net';
import { splitBundle } from './bundle.ts';
import {
  chainPemOfLeaf,
  commonNameOf,
  parseCertificateChain,
  whyOpenSslRejectsLeaf,
  type Certificate,
  type LeafCertificate,
} from './certificate.ts';
import { sha1SignatureMessage } from './details.ts';
import { firstNameViolatingConstraints } from './name-constraints.ts';
import type { ObservedTrustState } from './observed-bundle.ts';

export type HandshakeHostsAndTime = Pick<ObservedTrustState, 'hosts' | 'nowMs'>;

/** A leaf, and then the issuer of each certificate. */
type Path = readonly [Certificate, ...Certificate[]];

export const untrustedCertificateMessage =
  'no authority that the webhook configuration trusts vouches for the certificate';

/** LIMIT: Go gives up after so many signatures. */
const signaturesMax = 100;
/** LIMIT: Go rejects shorter RSA keys everywhere, and longer ones if a server sends them. */
const [rsaBitsMin, rsaBitsMax] = [1024, 8192];
const unusableKey = 'has a key of a type or size that API servers reject';
const serverAuth = '1.3.6.1.5.5.7.3.1';
const anyUsage = '2.5.29.37.0';

/** Why a client that trusts `bundle` would reject `leaf`, or null. Without a bundle, only the leaf itself is checked. */
export function whyLeafWouldBeRejected(
  leaf: LeafCertificate,
  bundle: string | null,
  handshake: HandshakeHostsAndTime,
): string | null {
  const { hosts, nowMs } = handshake;
  const problem = handshakeProblem(leaf) ?? pathProblem([leaf.certificate], nowMs);
  if (problem !== null) return problem;
  const missing = hostsMissingFromCertificate(leaf.certificate, hosts);
  if (missing.length > 0) return `the certificate does not name ${missing.join(', ')}`;
  if (bundle !== null) {
    if (splitBundle(bundle).length === 0) return 'the webhook configuration trusts no authority';
    const path = bestPath(leaf, bundle, nowMs);
    const why = path === undefined ? untrustedCertificateMessage : pathProblem(path, nowMs);
    if (why !== null) return why;
  }
  const rejection = whyOpenSslRejectsLeaf(leaf);
  return rejection === null ? null : `it cannot be served: ${rejection}`;
}

/** The certificate whose expiry ends the use of `leaf`: the leaf itself, or a CA that it depends on. */
export function firstToExpireInChain(leaf: LeafCertificate, bundle: string, nowMs: number): Certificate {
  return earliestOf(bestPath(leaf, bundle, nowMs) ?? [leaf.certificate]);
}

/** The fingerprints of the CAs in `bundle` that verify the first certificate of `chainPem`. */
export function fingerprintsOfVerifyingCas(
  chainPem: string,
  bundle: string,
  nowMs: number,
): readonly string[] {
  const paths = pathsOf(chainPem, bundle).filter((path) => pathProblem(path, nowMs) === null);
  return [...new Set(paths.flatMap((path) => path.at(-1)?.fingerprint ?? []))];
}

/** Only alternative names count, and a wildcard stands for the whole first label. */
export function hostsMissingFromCertificate(
  { x509, details }: Certificate,
  hosts: readonly string[],
): readonly string[] {
  const names = details.names.own.flatMap(({ type, value }) => (type === 'dns' ? value.toLowerCase() : []));
  return hosts.filter((host) => {
    if (isIP(host) !== 0) return x509.checkIP(host) === undefined;
    const name = host.toLowerCase().replace(/\.$/, '');
    return !names.includes(name) && !names.includes(name.replace(/^[^.]+\./, '*.'));
  });
}

/** The path that works for longest. If none works, the one that would last longest explains why. */
function bestPath(leaf: LeafCertificate, bundle: string, nowMs: number): Path | undefined {
  const endMs = (path: Path): number => earliestOf(path).notAfterMs;
  const paths = pathsOf(chainPemOfLeaf(leaf), bundle).toSorted((one, other) => endMs(other) - endMs(one));
  return paths.find((path) => pathProblem(path, nowMs) === null) ?? paths[0];
}

function earliestOf(path: Path): Certificate {
  return path.reduce((earliest, each) => (each.notAfterMs < earliest.notAfterMs ? each : earliest));
}

/** Every path of signatures from the first certificate of `chainPem` into `bundle`, valid or not. */
function pathsOf(chainPem: string, bundle: string): readonly Path[] {
  const [leaf, ...intermediates] = parseCertificateChain(chainPem) ?? [];
  if (leaf === undefined) return [];
  const anchors = splitBundle(bundle);
  if (anchors.some(({ pem }) => pem === leaf.pem)) return [[leaf]];
  let signatures = 0;
  const extend = (path: Path, last: Certificate): readonly Path[] => {
    const signs = (issuer: Certificate): boolean =>
      issuer.details.subject === last.details.issuer &&
      (signatures += 1) <= signaturesMax &&
      !path.some((each) => isSameEntity(each, issuer)) &&
      last.isSignedBy(issuer);
    return [
      ...anchors.filter(signs).map((anchor): Path => [...path, anchor]),
      ...intermediates.filter(signs).flatMap((issuer) => extend([...path, issuer], issuer)),
    ];
  };
  return extend([leaf], leaf);
}

function isSameEntity({ details: one, x509 }: Certificate, other: Certificate): boolean {
  const { subject, publicKey } = other.details;
  const hasSameNames = x509.subjectAltName === other.x509.subjectAltName;
  return one.subject === subject && one.publicKey === publicKey && hasSameNames;
}

/** A client parses every certificate that it is sent, even one that it does not need. */
function handshakeProblem({ certificate: leaf, intermediates }: LeafCertificate): string | null {
  for (const each of [leaf, ...intermediates]) {
    const isTooLong = (each.key.modulusLength ?? 0) > rsaBitsMax;
    const flaw = isTooLong ? `has an RSA key of more than ${rsaBitsMax} bits` : each.details.flaws.parsing;
    if (flaw !== null) return `${describeCertificate(each, leaf)} ${flaw}`;
  }
  // Even a self-signed leaf is sent only if the client announces its kind of signature. Go announces SHA-1 too.
  const { signature } = leaf.details.flaws;
  if (signature !== null && signature !== sha1SignatureMessage) return `the certificate ${signature}`;
  // Go verifies the signature of a certificate with P-224, but not that of a handshake.
  return leaf.key.namedCurve === 'secp224r1' ? `the certificate ${unusableKey}` : null;
}

function pathProblem(path: Path, nowMs: number): string | null {
  for (const [index, each] of path.entries()) {
    const isAnchor = index === path.length - 1;
    const flaw =
      flawAt(each, nowMs) ??
      // Nobody checks the signature of a certificate that is trusted.
      (isAnchor ? null : each.details.flaws.signature) ??
      (index === 0 ? null : flawAsIssuer(each, index - 1, isAnchor));
    if (flaw !== null) return `${describeCertificate(each, path[0])} ${flaw}`;
    const below = path.slice(0, index).flatMap(({ details }) => details.names.own);
    const name = firstNameViolatingConstraints(each.details.names, below);
    if (name !== null) return `the name constraints of an authority forbid ${name}`;
  }
  return null;
}

/** The flaw that makes a certificate unusable anywhere in a chain; null if it has none. */
function flawAt({ x509, key, details, notBeforeMs, notAfterMs }: Certificate, nowMs: number): string | null {
  const flaw = details.flaws.parsing ?? details.flaws.extension;
  if (flaw !== null) return flaw;
  if (!['rsa', 'ec', 'ed25519'].includes(key.type) || (key.modulusLength ?? Infinity) < rsaBitsMin)
    return unusableKey;
  if (nowMs < notBeforeMs) return `is valid only from ${instant(notBeforeMs)}`;
  if (nowMs >= notAfterMs) return `expired at ${instant(notAfterMs)}`;
  // Despite its type, `keyUsage` is null if the certificate has no extended key usage.
  const usages = (x509.keyUsage as readonly string[] | null | undefined) ?? [anyUsage];
  return usages.includes(serverAuth) || usages.includes(anyUsage) ? null : 'may not be used by servers';
}

function flawAsIssuer({ details }: Certificate, intermediatesBelow: number, isAnchor: boolean) {
  if (!details.isVersion3 && !isAnchor) return 'is of X.509 version 1, which only a root may be';
  const isTooDeep = intermediatesBelow > details.pathLength;
  return isTooDeep
    ? `has more CAs below it than its path length of ${details.pathLength} allows`
    : details.flaws.asIssuer;
}

/** `the certificate` for the leaf, and otherwise the name of the CA. */
export function describeCertificate(certificate: Certificate, leaf: Certificate): string {
  // LIMIT: a common name has at most 64 characters, and a subject without one may be very long.
  return certificate === leaf
    ? 'the certificate'
    : `the authority \`${commonNameOf(certificate).slice(0, 64)}\``;
}

function instant(ms: number): string {
  return new Date(ms).toISOString().replace('.000Z', 'Z');
}
