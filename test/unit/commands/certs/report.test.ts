import { describe, expect, it } from 'vitest';
import { caBundleOfState } from '../../../../src/certificates/authority-state.ts';
import { generateNamedKeyPair, signCertificate } from '../../../../src/certificates/authority.ts';
import type { CertObjects } from '../../../../src/inspect/cluster/reading/installation.ts';
import { day, hosts, second, t0 } from '../../certificates/support/rotation.ts';
import {
  configurationOf,
  found,
  leafOf,
  leaseOf,
  missing,
  nowMs,
  replicasOf,
  secretOf,
  state,
  status,
  switched,
  type Report,
} from '../../inspect/support/certificates.ts';

describe('the state of certificates', () => {
  it('has no findings in a healthy cluster', () => {
    const { ok, findings, leader, rotation, entries, replicas, leaf } = status();
    expect({ ok, findings }).toEqual({ ok: true, findings: [] });
    expect(leader).toMatchObject({ replica: 'a', leads: true });
    expect(rotation).toMatchObject({
      phase: 'Stable',
      asked: null,
      next: { what: 'renewLeaf', saidBy: 'a', old: false },
    });
    expect(leaf?.hosts).toEqual(hosts);
    expect(entries?.map(({ trusts, lacks }) => [trusts.map(({ role }) => role), lacks])).toEqual([
      [['current'], []],
      [['current'], []],
    ]);
    expect(replicas?.map(({ name, isInSecret, lives, leads }) => [name, isInSecret, lives, leads])).toEqual([
      ['a', true, true, true],
      ['b', true, true, false],
    ]);
  });

  it('does not say that a single process outside the cluster has not started', () => {
    const nothingStored = { secret: missing, replicas: missing, lease: missing };
    const registeredWith = (bundle: string) => {
      const clientConfig = { url: 'https://127.0.0.1:9443/validate', caBundle: btoa(bundle) };
      const configuration = found({ webhooks: [{ name: 'leases', clientConfig }] });
      return status({ ...nothingStored, configuration });
    };
    expect(registeredWith(caBundleOfState(state, nowMs))).toMatchObject({
      state: 'Standalone',
      ok: false,
    });
    expect(registeredWith('').state).toBe('NotStarted');
    expect(status(nothingStored).state).toBe('NotStarted');
  });

  it.each<[RegExp, Partial<CertObjects>]>([
    [
      /namespace `lockwarden-system` does not exist/,
      { namespaceExists: false, secret: missing, replicas: missing, lease: missing },
    ],
    [/no replica of lockwarden has ever run/, { secret: missing, replicas: missing, lease: missing }],
    [/does not exist or has no entries, so nothing is protected/, { configuration: missing }],
    [
      /`entry-0` trusts no authority that is valid/,
      { configuration: configurationOf('', caBundleOfState(state, nowMs)) },
    ],
    [/`secret\/lockwarden-certs` in `lockwarden-system` does not exist/, { secret: missing }],
    [/cannot be used \(/, { secret: found({ data: { 'ca.crt': 'eA==' } }) }],
    [/^`u` may not get secrets$/, { secret: { kind: 'unread', why: '`u` may not get secrets' } }],
    [/nobody leads: `a_uid` has not renewed .* for 1m/, { lease: leaseOf('a_uid', 60 * second) }],
    [/nobody leads: nobody holds/, { lease: missing }],
    [/no replica has reported .* for 2m/, { replicas: replicasOf({ a: { agoMs: 120 * second } }) }],
    [
      /`b` serves nothing: no way/,
      { replicas: replicasOf({ a: {}, b: { servesLeaf: null, hesitates: 'no way' } }) },
    ],
    [
      /`b` cannot keep the Secret with the certificates: exceeded quota/,
      {
        replicas: replicasOf({
          a: {},
          b: {
            servesLeaf: null,
            failures: [{ replica: 'b', task: 'Certificates', reason: 'exceeded quota' }],
          },
        }),
      },
    ],
    [
      /`a` cannot keep the Secret with the certificates: no room/,
      {
        secret: missing,
        replicas: replicasOf({
          a: { failures: [{ replica: 'a', task: 'Certificates', reason: 'no room' }] },
        }),
      },
    ],
    [
      /`b` serves the leaf ffffffffffffffff and not/,
      { replicas: replicasOf({ a: {}, b: { servesLeaf: 'ff'.repeat(32) } }) },
    ],
    [
      /`a` serves a leaf that API servers reject: nobody vouches/,
      { replicas: replicasOf({ a: { hesitates: 'nobody vouches' }, b: {} }) },
    ],
    [
      /`prepare` has been due for 2m \(it is due\)/,
      {
        replicas: replicasOf({
          a: {
            plan: {
              phase: 'Stable',
              next: { what: 'prepare', atMs: nowMs - 120 * second, why: 'it is due' },
            },
          },
        }),
      },
    ],
    [/the leaf in the Secret cannot be served.*: the certificate expired/, { nowMs: t0 + 31 * day }],
  ])('reports %s', (finding, changed) => {
    const { ok, findings } = status(changed);
    expect(ok).toBe(false);
    expect(findings).toContainEqual(expect.stringMatching(finding));
  });

  it('has no findings during a rotation', () => {
    const bundle = caBundleOfState(switched, nowMs);
    const midway = status({
      secret: secretOf(switched),
      configuration: configurationOf(bundle, bundle),
      replicas: replicasOf({ a: { servesLeaf: leafOf(switched) }, b: {} }),
    });
    expect(midway.findings).toEqual([]);
    expect(midway.rotation.phase).toBe('Switched');
    expect(midway.authorities?.map(({ role }) => role)).toEqual(['current', 'retired']);
  });

  it('lists a trusted certificate that has no subject', async () => {
    const identity = await generateNamedKeyPair('');
    const { pem } = await signCertificate(identity, identity, state.leaf!.certificate, []);
    expect(status({ configuration: configurationOf(pem) }).entries).toMatchObject([
      { trusts: [{ name: '' }] },
    ]);
  });

  it('recognises an external certificate', () => {
    const external = status({
      secret: missing,
      replicas: replicasOf({ a: { brought: 'secret/lockwarden-tls' } }),
    });
    expect(external).toMatchObject({ source: 'secret/lockwarden-tls', rotation: { phase: null } });
    expect(external.findings).toEqual([]);
    expect(external.notAfter).toBe('2026-02-01T03:04:05Z');
  });

  const ending = (what: string, leftMs: number, lifeMs: number): Report => ({
    leafNotAfterMs: nowMs + leftMs,
    endsWith: { what, notBeforeMs: nowMs + leftMs - lifeMs },
  });

  it('ignores the source of a replica that shuts down, unless all do', () => {
    const a: Report = { brought: 'secret/x', leaves: true, ...ending('the certificate', second, day) };
    expect(status({ replicas: replicasOf({ a, b: {} }) })).toMatchObject({ source: 'own', findings: [] });
    expect(status({ replicas: replicasOf({ a }) })).toMatchObject({ source: 'secret/x', ok: false });
  });

  const failures = (task: string) => [{ replica: 'a', task, reason: 'why' }];

  it.each<[string, Report, RegExp | null]>([
    ['is about to be renewed', ending('the certificate', 8 * day, 30 * day), null],
    ['has a short life', ending('the certificate', day / 3, day), null],
    [
      'was not renewed',
      ending('the certificate', 6 * day, 90 * day),
      /until 2026-01-08T04:04:05Z, when the certificate expires/,
    ],
    ['ends with its CA', ending('the authority `root`', day, 900 * day), /when the authority `root` expires/],
    [
      'was renewed badly',
      { failures: failures('CertificateSource') },
      /from secret\/x: why; it serves the last good one/,
    ],
    ['may not be read', { servesLeaf: null, failures: failures('Certificates') }, /from secret\/x: why$/],
    ['has expired', { servesLeaf: null, hesitates: 'it expired' }, /that API servers accept: it expired$/],
    ['is served by no replica any more', { agoMs: 120 * second }, /^no replica has reported/],
  ])('has only the right finding if an external certificate %s', (_, report, finding) => {
    const replicas = replicasOf({ a: { brought: 'secret/x', ...report } });
    expect(status({ secret: missing, replicas }).findings).toEqual(
      finding ? [expect.stringMatching(finding)] : [],
    );
  });
});
