import 'reflect-metadata';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer } from 'node:tls';
import { AsnConvert } from '@peculiar/asn1-schema';
import {
  GeneralName,
  GeneralSubtree,
  GeneralSubtrees,
  id_ce_nameConstraints,
  NameConstraints,
} from '@peculiar/asn1-x509';
import {
  BasicConstraintsExtension,
  ExtendedKeyUsageExtension,
  Extension,
  KeyUsagesExtension,
  KeyUsageFlags,
  PublicKey,
  SubjectAlternativeNameExtension,
} from '@peculiar/x509';
import { describe, expect, it } from 'vitest';
import {
  generateNamedKeyPair,
  signCertificate,
  type NamedKeyPair,
} from '../../../src/certificates/authority.ts';
import { caBundleOfState, type CaSecretState } from '../../../src/certificates/authority-state.ts';
import { chainPemOf, type LeafCertificate } from '../../../src/certificates/certificate.ts';
import { trustAnchorsOf, untrustedMessage, leafProblem } from '../../../src/certificates/verify.ts';
import { parseExternalCertificate } from '../../../src/certificates/read-external.ts';
import * as chains from '../../support/chains.ts';
import { bundle, day, hosts, hour, rotated, stable, t0 } from './support/rotation.ts';

type Issued = NamedKeyPair & LeafCertificate & { readonly pem: string };

const validity = { notBeforeMs: t0 - hour, notAfterMs: t0 + day };

/** A certificate that is signed by `by`, or by itself. */
async function make(
  name: string,
  extensions: readonly Extension[],
  by: NamedKeyPair | null,
): Promise<Issued> {
  const identity = await generateNamedKeyPair(`CN=${name}`);
  const certificate = await signCertificate(identity, by ?? identity, validity, extensions);
  return { ...identity, certificate, pem: certificate.pem, intermediates: [] };
}

const ca = (pathLength?: number): Extension[] => [
  new BasicConstraintsExtension(true, pathLength, true),
  new KeyUsagesExtension(KeyUsageFlags.keyCertSign, true),
];
const san = (dns = 'a.svc'): Extension => new SubjectAlternativeNameExtension([{ type: 'dns', value: dns }]);
const typeOf = (name: string): 'dns' | 'ip' => (/^[0-9.]+$|:/.test(name.split('/')[0] ?? '') ? 'ip' : 'dns');
const sans = (names: readonly string[]): Extension =>
  new SubjectAlternativeNameExtension(names.map((value) => ({ type: typeOf(value), value })));

interface Subtrees {
  readonly permitted?: readonly string[];
  readonly excluded?: readonly string[];
}

function nameConstraints({ permitted, excluded }: Subtrees): Extension {
  const subtrees = (names: readonly string[]): GeneralSubtrees =>
    new GeneralSubtrees(
      names.map((name) => {
        const base = typeOf(name) === 'ip' ? { iPAddress: name } : { dNSName: name };
        return new GeneralSubtree({ base: new GeneralName(base) });
      }),
    );
  const constraints = new NameConstraints({
    ...(permitted !== undefined && { permittedSubtrees: subtrees(permitted) }),
    ...(excluded !== undefined && { excludedSubtrees: subtrees(excluded) }),
  });
  return new Extension(id_ce_nameConstraints, true, AsnConvert.serialize(constraints));
}

const verify = (leaf: LeafCertificate, trusted: string, nowMs = t0) =>
  leafProblem(leaf, trusted, { hosts: ['a.svc'], nowMs });

/** A leaf below an intermediate below `root`. */
async function below(root: Issued, middle: readonly Extension[], leaf: readonly Extension[] = [san()]) {
  const intermediate = await make('middle', middle, root);
  return { ...(await make('leaf', leaf, intermediate)), intermediates: [intermediate.certificate] };
}

describe('a leaf', () => {
  it('must be valid, name the hosts, and be trusted', async () => {
    const state = await stable();
    const other = await stable();
    const why = (changed: object, trusted: string | null = bundle(state)) =>
      leafProblem(state.leaf!, trusted, { hosts, nowMs: t0, ...changed });
    const { notAfterMs, notBeforeMs } = state.leaf!.certificate;
    expect(why({ nowMs: notBeforeMs })).toBeNull();
    expect(why({ nowMs: notBeforeMs - 1 })).toBe('the certificate is valid only from 2026-01-02T02:04:05Z');
    expect(why({ nowMs: notAfterMs - 1 })).toBeNull();
    expect(why({ nowMs: notAfterMs })).toBe('the certificate expired at 2026-02-01T03:04:05Z');
    expect(why({ hosts: [...hosts, 'b.svc', '::1'] })).toBe('the certificate does not name b.svc, ::1');
    expect(why({}, '')).toBe('the webhook configuration trusts no authority');
    expect(why({}, bundle(other))).toBe(untrustedMessage);
    expect(why({}, null)).toBeNull();
  });

  it('must have a key that OpenSSL accepts', async () => {
    const root = await make('root', ca(), null);
    const short = generateKeyPairSync('rsa', { modulusLength: 1024 });
    const publicKey = new PublicKey(short.publicKey.export({ type: 'spki', format: 'der' }));
    const keyPem = short.privateKey.export({ type: 'pkcs8', format: 'pem' });
    const certificate = await signCertificate({ ...root, publicKey }, root, validity, [san()]);
    expect(verify({ ...root, certificate, keyPem }, root.pem)).toMatch(
      /^it cannot be served: .*key too small/,
    );
  });

  it('may be self-signed', async () => {
    const leaf = await make('a.svc', [san()], null);
    expect(verify(leaf, leaf.pem)).toBeNull();
  });

  it('is verified through an intermediate, which may itself be the trust anchor', async () => {
    const root = await make('root', ca(), null);
    const leaf = await below(root, ca(0));
    expect(verify(leaf, root.pem)).toBeNull();
    expect(verify(leaf, leaf.intermediates[0]!.pem)).toBeNull();
    expect(verify({ ...leaf, intermediates: [] }, root.pem)).toBe(untrustedMessage);
  });

  it('is rejected if the path is too long, an issuer is no CA, or a signature is forged', async () => {
    const tight = await make('root', ca(0), null);
    expect(verify(await below(tight, ca()), tight.pem)).toBe(
      'the authority `root` has more CAs below it than its path length of 0 allows',
    );
    const room = await make('root', ca(1), null);
    expect(verify(await below(room, ca()), room.pem)).toBeNull();
    const noSigner = 'the authority `middle` may not sign certificates';
    expect(verify(await below(room, [san()]), room.pem)).toBe(noSigner);
    const cannotSign = [
      new BasicConstraintsExtension(true, undefined, true),
      new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    ];
    expect(verify(await below(room, cannotSign), room.pem)).toBe(noSigner);
    const impostor = await make('root', ca(1), null);
    expect(verify(await below(impostor, ca()), room.pem)).toBe(untrustedMessage);
  });

  it('is not verified by an authority that has expired', async () => {
    const root = await generateNamedKeyPair('CN=root');
    const { pem } = await signCertificate(root, root, { ...validity, notAfterMs: t0 }, ca());
    const leaf = await make('leaf', [san()], root);
    expect([verify(leaf, pem, t0 - 1000), verify(leaf, pem, t0)]).toEqual([
      null,
      'the authority `root` expired at 2026-01-02T03:04:05Z',
    ]);
  });

  it.each<[string, Subtrees, readonly string[], string | null]>([
    ['a permitted domain', { permitted: ['svc'] }, ['a.svc', 'A.SVC'], null],
    ['the domain itself', { permitted: ['a.svc'] }, ['a.svc'], null],
    ['another permitted domain', { permitted: ['example.org'] }, ['a.svc'], 'a.svc'],
    ['one name that is not permitted', { permitted: ['svc'] }, ['a.svc', 'b.example.org'], 'b.example.org'],
    ['a domain that ends alike', { permitted: ['vc'] }, ['a.svc'], 'a.svc'],
    ['only what is below a domain', { permitted: ['.a.svc'] }, ['a.svc'], 'a.svc'],
    ['an excluded domain', { excluded: ['svc'] }, ['a.svc'], 'a.svc'],
    ['constraints on addresses alone', { permitted: ['10.0.0.0/8'] }, ['a.svc', '10.1.2.3'], null],
    ['an address outside', { permitted: ['10.0.0.0/8'] }, ['a.svc', '127.0.0.1'], '127.0.0.1'],
    ['an excluded address', { excluded: ['2001:db8::/32'] }, ['a.svc', '2001:db8::1'], '2001:db8::1'],
  ])('obeys name constraints: %s', async (_, subtrees, names, forbidden) => {
    const root = await make('root', [...ca(), nameConstraints(subtrees)], null);
    const leaf = [sans(names)];
    const why = forbidden === null ? null : `the name constraints of an authority forbid ${forbidden}`;
    expect(verify(await below(root, ca(), leaf), root.pem)).toBe(why);
  });

  it('is for servers, and named in its alternative names', async () => {
    const root = await make('root', ca(), null);
    const client = [san(), new ExtendedKeyUsageExtension(['1.3.6.1.5.5.7.3.2'])];
    expect(verify(await below(root, ca(), client), root.pem)).toBe(
      'the certificate may not be used by servers',
    );
    const any = [san(), new ExtendedKeyUsageExtension(['2.5.29.37.0'])];
    expect(verify(await below(root, ca(), any), root.pem)).toBeNull();
    const named = await make('a.svc', [], root);
    expect(verify(named, root.pem)).toBe('the certificate does not name a.svc');
  });
});

describe('a handshake during a rotation', () => {
  /** Connects with what `trusted` trusts; resolves with null, or with the code of the rejection. */
  async function handshake(served: CaSecretState, trusted: string): Promise<string | null> {
    const server = createServer({ cert: chainPemOf(served.leaf!), key: served.leaf!.keyPem });
    server.on('tlsClientError', () => undefined);
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const socket = connect({ host: '127.0.0.1', port, ca: trusted });
    try {
      await once(socket, 'secureConnect');
      return null;
    } catch (error) {
      return (error as NodeJS.ErrnoException).code ?? 'unknown';
    } finally {
      socket.destroy();
      server.close();
    }
  }

  it('succeeds with the old CA, the new CA, or both', async () => {
    const nowMs = Date.now();
    const before = await stable(nowMs);
    const after = await rotated(before, nowMs);
    const old = caBundleOfState(before, nowMs);
    const now = after.current!.certificate.pem;
    expect(await handshake(before, old)).toBeNull();
    expect(await handshake(after, old)).toBeNull();
    expect(await handshake(after, now)).toBeNull();
    expect(await handshake(after, old + now)).toBeNull();
    // What the cross-signature is good for.
    const bare = { ...after, leaf: { ...after.leaf!, intermediates: [] } };
    expect(await handshake(bare, old)).not.toBeNull();
    expect(await handshake(before, now)).not.toBeNull();
  });

  it('succeeds for a client that has missed two rotations', async () => {
    const nowMs = Date.now();
    const first = await stable(nowMs);
    const last = await rotated(await rotated(first, nowMs), nowMs);
    expect(last.leaf!.intermediates).toHaveLength(2);
    expect(await handshake(last, caBundleOfState(first, nowMs))).toBeNull();
    expect(trustAnchorsOf(chainPemOf(last.leaf!), caBundleOfState(last, nowMs), nowMs)).toHaveLength(3);
  });
});

describe('a path', () => {
  it('leads to a wildcard certificate for one label of a host', async () => {
    const root = await make('root', ca(), null);
    expect(verify(await make('leaf', [san('*.svc')], root), root.pem)).toBeNull();
  });

  it('does not lead to a CA that has the issuer’s key under another name', async () => {
    const root = await make('root', ca(), null);
    const { name } = await generateNamedKeyPair('CN=renamed');
    const renamed = await signCertificate({ ...root, name }, { ...root, name }, validity, ca());
    expect(verify(await make('leaf', [san()], root), renamed.pem)).toBe(untrustedMessage);
  });

  it('may have two CAs with the same name but different keys', async () => {
    const root = await make('middle', ca(), null);
    expect(verify(await below(root, ca()), root.pem)).toBeNull();
  });

  it('is found although the chain has a self-signed copy of the intermediate', async () => {
    const root = await make('root', ca(), null);
    const middle = await make('middle', ca(), root);
    const copy = await signCertificate(middle, middle, validity, ca());
    const leaf = { ...(await make('leaf', [san()], middle)), intermediates: [copy, middle.certificate] };
    expect(verify(leaf, root.pem)).toBeNull();
  });
});

describe('a root', () => {
  const problemWith = (chain: readonly chains.Issued[], root: chains.Issued) =>
    parseExternalCertificate(chains.filesOf(chain, [root]), {
      hosts: [chains.calledHost],
      nowMs: chains.nowMs,
    }).problem;
  const problemBelow = (spec: chains.Spec) => {
    const root = chains.authority('root', null, spec);
    return problemWith([chains.leaf(root)], root);
  };

  it('may be of X.509 version 1', () => expect(problemBelow({ isVersion1: true })).toBeUndefined());

  it('may not have a short RSA key', () =>
    expect(problemBelow({ key: 'RSA 768' })).toContain('a key of a type or size'));

  it('may be a leaf that has signed itself with SHA-1', () => {
    const leaf = chains.leaf(null, { hash: 'sha1' });
    expect(problemWith([leaf], leaf)).toBeUndefined();
  });

  it('may share its key with an intermediate that has another name', () => {
    const root = chains.authority('root', null);
    const middle = chains.authority('middle', root, { keyOf: 'root' });
    const pem = chains.leaf(middle).pem + middle.pem;
    expect(trustAnchorsOf(pem, root.pem, chains.nowMs)).toHaveLength(1);
  });

  it('is not searched for after a hundred signature checks', () => {
    const root = chains.authority('root', null);
    const decoys = Array.from(
      { length: 100 },
      (_, index) => chains.authority('root', null, { keyOf: 'decoy', serial: index + 1 }).pem,
    );
    const anchorsAfter = (count: number) =>
      trustAnchorsOf(chains.leaf(root).pem, decoys.slice(0, count).join('') + root.pem, chains.nowMs);
    expect([anchorsAfter(99).length, anchorsAfter(100).length]).toEqual([1, 0]);
  });
});
