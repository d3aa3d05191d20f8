/**
 * Whether an API server would accept a certificate in a handshake.
 *
 * The rules are those of Go's verifier. Each certificate of the path is valid now. Each issuer is a CA whose path length and name
 * constraints allow it. Each CA in the bundle is trusted, self-signed or not. Host names are compared with the alternative names only.
 */
import { isIP } from 'node:net';
import { splitBundle } from './bundle.ts';
import { chainOf, readChain, whyNotLoadable, type Certificate, type Leaf } from './certificate.ts';
import { forbiddenName } from './name-constraints.ts';
import type { ClusterFacts } from './observed-bundle.ts';

export type Handshake = Pick<ClusterFacts, 'hosts' | 'nowMs'>;

export const untrusted = 'no authority that the webhook configuration trusts vouches for the certificate';

/** LIMIT: leaf, root, and an intermediate for each of the CAs that may be retired at once. */
const pathMax = 20;
const serverAuth = '1.3.6.1.5.5.7.3.1';
const anyUsage = '2.5.29.37.0';

/** Why a client that trusts `bundle` would reject `leaf`, or null. Without a bundle, only the leaf itself is checked. */
export function whyNotServable(leaf: Leaf, bundle: string | null, handshake: Handshake): string | null {
  const { hosts, nowMs } = handshake;
  const { notBeforeMs, notAfterMs } = leaf.certificate;
  const refusal = whyNotLoadable(leaf);
  if (refusal !== null) return `it cannot be served: ${refusal}`;
  if (nowMs < notBeforeMs) return `the certificate is valid only from ${instant(notBeforeMs)}`;
  if (nowMs >= notAfterMs) return `the certificate expired at ${instant(notAfterMs)}`;
  const missing = uncoveredHosts(leaf.certificate, hosts);
  if (missing.length > 0) return `the certificate does not name ${missing.join(', ')}`;
  if (!allowsServerAuth(leaf.certificate)) return 'the certificate may not be used by servers';
  if (bundle === null || anchorsOf(chainOf(leaf), bundle, nowMs).length > 0) return null;
  return whyUntrusted(leaf, splitBundle(bundle));
}

function whyUntrusted({ certificate, intermediates }: Leaf, anchors: readonly Certificate[]): string {
  if (anchors.length === 0) return 'the webhook configuration trusts no authority';
  const chain = [certificate, ...intermediates];
  for (const issuer of [...intermediates, ...anchors]) {
    if (!chain.some((each) => each.isSignedBy(issuer))) continue;
    const below = chain.flatMap(({ pem, names }) => (pem === issuer.pem ? [] : names.own));
    const name = forbiddenName(issuer.names, below);
    if (name !== null) return `the name constraints of an authority forbid ${name}`;
  }
  return untrusted;
}

/** The fingerprints of the CAs in `bundle` that verify the first certificate of `chainPem`. */
export function anchorsOf(chainPem: string, bundle: string, nowMs: number): readonly string[] {
  const [leaf, ...intermediates] = readChain(chainPem) ?? [];
  if (!leaf?.isValidAt(nowMs)) return [];

  /** `path` goes from the certificate that needs an issuer down to the leaf. */
  const leadsTo = (anchor: Certificate, path: readonly [Certificate, ...Certificate[]]): boolean => {
    const isIssuer = (issuer: Certificate): boolean =>
      issuer.x509.ca &&
      issuer.pathLength >= path.length - 1 &&
      issuer.isValidAt(nowMs) &&
      allowsServerAuth(issuer) &&
      path[0].isSignedBy(issuer) &&
      path.every(({ names }) => forbiddenName(issuer.names, names.own) === null);
    if (isIssuer(anchor)) return true;
    const unused = intermediates.filter((each) => !path.includes(each));
    return path.length < pathMax && unused.some((each) => isIssuer(each) && leadsTo(anchor, [each, ...path]));
  };
  const anchors = splitBundle(bundle).filter((anchor) => anchor.pem === leaf.pem || leadsTo(anchor, [leaf]));
  return anchors.map(({ fingerprint }) => fingerprint);
}

export function uncoveredHosts({ x509 }: Certificate, hosts: readonly string[]): readonly string[] {
  return hosts.filter((host) => {
    const match = isIP(host) === 0 ? x509.checkHost(host, { subject: 'never' }) : x509.checkIP(host);
    return match === undefined;
  });
}

function allowsServerAuth({ x509 }: Certificate): boolean {
  // Despite its type, `keyUsage` is null if the certificate has no extended key usage.
  const usages = x509.keyUsage as readonly string[] | null | undefined;
  return usages == null || usages.includes(serverAuth) || usages.includes(anyUsage);
}

function instant(ms: number): string {
  return new Date(ms).toISOString().replace('.000Z', 'Z');
}
