/**
 * Predicts whether an API server would accept a replica's certificate (the *leaf*) in a TLS handshake, and until when.
 *
 * The rules are those of Go's crypto/x509 and crypto/tls, and a test compares this code with Go. At least one path from the leaf to a
 * certificate in the `caBundle` must be valid.
 * LIMIT: a CA's `requireExplicitPolicy` constraint is not checked.
 */
import { isIP } from 'node:net';
import { formatRfc3339Seconds } from '../text/print/words.ts';
import { splitBundle } from './bundle.ts';
import {
  chainPemOf,
  commonNameOf,
  parseCertificateChain,
  openSslProblemOf,
  type Certificate,
  type LeafCertificate,
} from './certificate.ts';
import { sha1SignatureMessage } from './details.ts';
import { firstForbiddenName } from './name-constraints.ts';
import type { TrustState } from './observed-bundle.ts';

export type HandshakeFacts = Pick<TrustState, 'hosts' | 'nowMs'>;

/** A chain of certificates: the leaf first, and each certificate followed by its issuer. */
type Path = readonly [Certificate, ...Certificate[]];

export const untrustedMessage =
  'no authority that the webhook configuration trusts vouches for the certificate';

/** LIMIT: the search for a path gives up after this many signature checks, as Go's does. */
const signaturesMax = 100;
/** LIMIT: Go rejects a shorter key anywhere in a chain. */
const rsaBitsMin = 1024;
/** LIMIT: Go rejects a longer key in a certificate that the server sends. */
const rsaBitsMax = 8192;
const unusableKey = 'has a key of a type or size that API servers reject';
const serverAuth = '1.3.6.1.5.5.7.3.1';
const anyUsage = '2.5.29.37.0';

/**
 * Says why an API server that trusts `bundle` would reject the leaf, or returns null. If `bundle` is null, the path to a CA is not checked.
 */
export function leafProblem(
  leaf: LeafCertificate,
  bundle: string | null,
  handshake: HandshakeFacts,
): string | null {
  const { hosts, nowMs } = handshake;
  const problem = handshakeProblem(leaf) ?? pathProblem([leaf.certificate], nowMs);
  if (problem !== null) return problem;
  const missing = hostsMissingFrom(leaf.certificate, hosts);
  if (missing.length > 0) return `the certificate does not name ${missing.join(', ')}`;
  if (bundle !== null) {
    if (splitBundle(bundle).length === 0) return 'the webhook configuration trusts no authority';
    const path = bestPath(leaf, bundle, nowMs);
    const why = path === undefined ? untrustedMessage : pathProblem(path, nowMs);
    if (why !== null) return why;
  }
  const rejection = openSslProblemOf(leaf);
  return rejection === null ? null : `it cannot be served: ${rejection}`;
}

/** The certificate that expires first in the best path from `leaf` to `bundle`, including the leaf itself. */
export function firstToExpire(leaf: LeafCertificate, bundle: string, nowMs: number): Certificate {
  return earliestOf(bestPath(leaf, bundle, nowMs) ?? [leaf.certificate]);
}

/** The fingerprints of the CAs in `bundle` to which a valid path leads from the first certificate of `chainPem`. */
export function trustAnchorsOf(chainPem: string, bundle: string, nowMs: number): readonly string[] {
  const paths = pathsOf(chainPem, bundle).filter((path) => pathProblem(path, nowMs) === null);
  return [...new Set(paths.flatMap((path) => path.at(-1)?.fingerprint ?? []))];
}

/**
 * The hosts that a certificate does not name. As in Go, only subject alternative names count, and a wildcard matches exactly the first
 * label of a host.
 */
export function hostsMissingFrom(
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

/** The valid path that expires last. If none is valid, the invalid one that expires last, so that its problem can be reported. */
function bestPath(leaf: LeafCertificate, bundle: string, nowMs: number): Path | undefined {
  const endMs = (path: Path): number => earliestOf(path).notAfterMs;
  const paths = pathsOf(chainPemOf(leaf), bundle).toSorted((one, other) => endMs(other) - endMs(one));
  return paths.find((path) => pathProblem(path, nowMs) === null) ?? paths[0];
}

function earliestOf(path: Path): Certificate {
  return path.reduce((earliest, each) => (each.notAfterMs < earliest.notAfterMs ? each : earliest));
}

/** Every path from the first certificate of `chainPem` to `bundle`, valid or not. */
function pathsOf(chainPem: string, bundle: string): readonly Path[] {
  const [leaf, ...intermediates] = parseCertificateChain(chainPem) ?? [];
  if (leaf === undefined) return [];
  const anchors = splitBundle(bundle);
  if (anchors.some(({ pem }) => pem === leaf.pem)) return [[leaf]];
  let signatures = 0;
  const extend = (path: Path, last: Certificate): readonly Path[] => {
    const signs = (issuer: Certificate): boolean => {
      if (issuer.details.subject !== last.details.issuer) return false;
      signatures += 1;
      if (signatures > signaturesMax) return false;
      const isInPath = path.some((each) => isSameEntity(each, issuer));
      return !isInPath && last.isSignedBy(issuer);
    };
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

/** Why Go's client would fail before it verifies the chain. It parses every certificate that the server sends, even unneeded ones. */
function handshakeProblem({ certificate: leaf, intermediates }: LeafCertificate): string | null {
  for (const each of [leaf, ...intermediates]) {
    const isTooLong = (each.key.modulusLength ?? 0) > rsaBitsMax;
    const flaw = isTooLong ? `has an RSA key of more than ${rsaBitsMax} bits` : each.details.flaws.parsing;
    if (flaw !== null) return `${describeCertificate(each, leaf)} ${flaw}`;
  }
  // A TLS server sends its certificate, even a self-signed one, only if the client advertises the certificate's signature algorithm. Go
  // advertises SHA-1, so SHA-1 does not fail at this stage.
  const { signature } = leaf.details.flaws;
  if (signature !== null && signature !== sha1SignatureMessage) return `the certificate ${signature}`;
  // Go accepts a P-224 key for signing certificates, but not for signing a TLS handshake.
  return leaf.key.namedCurve === 'secp224r1' ? `the certificate ${unusableKey}` : null;
}

function pathProblem(path: Path, nowMs: number): string | null {
  for (const [index, each] of path.entries()) {
    const isAnchor = index === path.length - 1;
    // A verifier does not check the root's signature.
    const signatureFlaw = isAnchor ? null : each.details.flaws.signature;
    const issuerFlaw = index === 0 ? null : flawAsIssuer(each, index - 1, isAnchor);
    const flaw = flawAtAnyPosition(each, nowMs) ?? signatureFlaw ?? issuerFlaw;
    if (flaw !== null) return `${describeCertificate(each, path[0])} ${flaw}`;
    const below = path.slice(0, index).flatMap(({ details }) => details.names.own);
    const name = firstForbiddenName(each.details.names, below);
    if (name !== null) return `the name constraints of an authority forbid ${name}`;
  }
  return null;
}

function flawAtAnyPosition(certificate: Certificate, nowMs: number): string | null {
  const { x509, key, details, notBeforeMs, notAfterMs } = certificate;
  const flaw = details.flaws.parsing ?? details.flaws.extension;
  if (flaw !== null) return flaw;
  const isKnownType = ['rsa', 'ec', 'ed25519'].includes(key.type);
  const isTooShort = (key.modulusLength ?? Infinity) < rsaBitsMin;
  if (!isKnownType || isTooShort) return unusableKey;
  if (nowMs < notBeforeMs) return `is valid only from ${formatRfc3339Seconds(notBeforeMs)}`;
  if (nowMs >= notAfterMs) return `expired at ${formatRfc3339Seconds(notAfterMs)}`;
  // Despite its declared type, Node's `keyUsage` is null if the certificate has no extended key usage.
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

/** The words for the leaf in a message. Replicas store them, to tell the leaf from a CA. */
export const leafDescription = 'the certificate';

/** Names a certificate of a chain for a message: as the leaf, or as an authority with its common name. */
export function describeCertificate(certificate: Certificate, leaf: Certificate): string {
  // LIMIT: 64 characters are the maximum for a common name. A CA without one is shown by its subject, which may be very long.
  return certificate === leaf
    ? leafDescription
    : `the authority \`${commonNameOf(certificate).slice(0, 64)}\``;
}
