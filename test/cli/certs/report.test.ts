import { describe, expect, it } from 'vitest';

import { bundleFor, secretData, type AuthorityState } from '../../../src/certificates/authority-state.ts';
import { generateIdentity, sign } from '../../../src/certificates/authority.ts';
import type { ObjectReadResult, Installation } from '../../../src/inspect/cluster/installation.ts';
import { factsOf } from '../../../src/inspect/certs/facts.ts';
import { RotationTracker } from '../../../src/inspect/certs/rotation.ts';
import { statusOf } from '../../../src/inspect/certs/report.ts';
import { renderCerts } from '../../../src/cli/certs/table.ts';
import type { JsonObject } from '../../../src/locks/json.ts';
import {
  configuration,
  day,
  hour,
  hosts,
  second,
  stable,
  step,
  t0,
} from '../../certificates/support/rotation.ts';

const nowMs = t0 + hour;
const state = await stable();
const prepared = await step(state, 'prepare', nowMs - 60 * second, { token: 'T' });
const switched = await step(prepared, 'switch', nowMs - 30 * second);

const found = (object: JsonObject): ObjectReadResult => ({ kind: 'found', object });
const missing: ObjectReadResult = { kind: 'missing' };
const leafOf = ({ leaf }: AuthorityState): string => leaf?.certificate.fingerprint ?? '';

function secretOf(held: AuthorityState, rotate?: string): ObjectReadResult {
  const annotations = rotate === undefined ? {} : { 'lockwarden.dev/rotate': rotate };
  const managedFields = [{ manager: 'lockwarden', time: new Date(nowMs - 10 * 60 * second).toISOString() }];
  return found({ data: secretData(held), metadata: { annotations, managedFields } });
}

const configurationOf = (...bundles: readonly string[]) => found(configuration(...bundles));

interface Report {
  readonly servesLeaf?: string | null;
  readonly agoMs?: number;
  readonly hesitates?: string;
  readonly plan?: object;
  readonly brought?: string;
}

function replicasOf(reports: Readonly<Record<string, Report>>): ObjectReadResult {
  const lines = Object.entries(reports).map(([name, { servesLeaf = leafOf(state), agoMs = 0, ...rest }]) => {
    const line = {
      servesLeaf,
      leafNotAfterMs: t0 + 30 * day,
      version: '0.1.0',
      saidAtMs: nowMs - agoMs,
      ...rest,
    };
    return [name, JSON.stringify(line)] as const;
  });
  return found({ data: Object.fromEntries(lines) });
}

function leaseOf(holderIdentity: string, agoMs = second): ObjectReadResult {
  const renewTime = new Date(nowMs - agoMs).toISOString();
  return found({ spec: { holderIdentity, leaseDurationSeconds: 15, renewTime } });
}

/** A cluster in which all is in order, but for what is changed. */
function installation(changed: Partial<Installation> = {}): Installation {
  const bundle = bundleFor(state, nowMs);
  return {
    namespace: 'lockwarden-system',
    nowMs,
    namespaceExists: true,
    configuration: configurationOf(bundle, bundle),
    secret: secretOf(state),
    replicas: replicasOf({
      a: {
        plan: { phase: 'Stable', next: { what: 'renewLeaf', atMs: t0 + 20 * day, why: 'it is due then' } },
      },
      b: {},
    }),
    lease: leaseOf('a_uid'),

    ...changed,
  };
}

const status = (changed: Partial<Installation> = {}) => statusOf(factsOf(installation(changed)));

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

  it.each<[RegExp, Partial<Installation>]>([
    [
      /namespace `lockwarden-system` does not exist/,
      { namespaceExists: false, secret: missing, replicas: missing, lease: missing },
    ],
    [/no replica of lockwarden has ever run/, { secret: missing, replicas: missing, lease: missing }],
    [/does not exist or has no entries, so nothing is guarded/, { configuration: missing }],
    [
      /`entry-0` trusts no authority that is valid/,
      { configuration: configurationOf('', bundleFor(state, nowMs)) },
    ],
    [/`secret\/lockwarden-certs` in `lockwarden-system` does not exist/, { secret: missing }],
    [/cannot be used \(/, { secret: found({ data: { 'ca.crt': 'eA==' } }) }],
    [/^`u` may not get secrets$/, { secret: { kind: 'refused', why: '`u` may not get secrets' } }],
    [/nobody leads: `a_uid` has not renewed .* for 1m/, { lease: leaseOf('a_uid', 60 * second) }],
    [/nobody leads: nobody holds/, { lease: missing }],
    [/no replica has told of itself .* for 2m/, { replicas: replicasOf({ a: { agoMs: 120 * second } }) }],
    [
      /`b` serves nothing: no way/,
      { replicas: replicasOf({ a: {}, b: { servesLeaf: null, hesitates: 'no way' } }) },
    ],
    [
      /`b` serves the leaf ffffffffffffffff and not/,
      { replicas: replicasOf({ a: {}, b: { servesLeaf: 'ff'.repeat(32) } }) },
    ],
    [
      /`a` serves a leaf that API servers refuse: nobody vouches/,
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
    const bundle = bundleFor(switched, nowMs);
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
    const identity = await generateIdentity('');
    const { pem } = await sign(identity, identity, state.leaf!.certificate, []);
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
  });
});

describe('the table', () => {
  it('shows the leader and the next step, in colour only if allowed', () => {
    const table = renderCerts(status(), false);
    expect(table).toMatch(/^The certificates are in order.\n/);
    expect(table).toContain('Leader: a; renewed 1s ago.');
    expect(table).toMatch(/Planned in 19d 23h .*: it is due then \(renewLeaf\); reported by a 0s ago\./);
    expect(table).toMatch(/^WEBHOOK ENTRY +TRUSTS +AS +VALID UNTIL +COMPLETE$/m);
    expect(table).not.toContain('\u001b');
    expect(renderCerts(status(), true)).toContain('\u001b[32m');
  });

  it('escapes text that replicas report', () => {
    const table = renderCerts(
      status({ replicas: replicasOf({ a: { hesitates: '\u001b[2Jgone\nnext line' } }) }),
      false,
    );
    expect(table).not.toContain('\u001b');
    expect(table).not.toMatch(/^next line/m);
  });
});

describe('a rotation that was asked for', () => {
  const request = { what: 'authority', token: 'T' } as const;
  const facts = (held: AuthorityState, bundles: readonly string[], serves: readonly string[]) =>
    factsOf(
      installation({
        secret: secretOf(held, 'authority:T'),
        configuration: configurationOf(...bundles),
        replicas: replicasOf(
          Object.fromEntries(serves.map((servesLeaf, i) => ['ab'[i] ?? '', { servesLeaf }])),
        ),
      }),
    );

  it('reports each step', async () => {
    const old = leafOf(state);
    const wide = bundleFor(prepared, nowMs);
    const confirmed = await step(switched, 'confirm', nowMs);
    const polls = [
      facts(state, [bundleFor(state, nowMs)], [old, old]),
      facts(prepared, [bundleFor(state, nowMs)], [old, old]),
      facts(prepared, [wide], [old, old]),
      facts(switched, [wide], [leafOf(switched), old]),
      facts(confirmed, [wide], [leafOf(confirmed), leafOf(confirmed)]),
    ];
    const tracker = new RotationTracker(request);
    const progress = polls.map((each) => {
      const { done, waitsFor } = tracker.update(each);
      return [done.map((line) => line.split(':')[0]).join(' '), waitsFor === null ? 'confirmed' : 'waiting'];
    });
    expect(progress).toEqual([
      ['', 'waiting'],
      ['prepared', 'waiting'],
      ['prepared published', 'waiting'],
      ['prepared published switched', 'waiting'],
      ['prepared published switched confirmed', 'confirmed'],
    ]);
    expect(new RotationTracker(request).update(polls[3]!).waitsFor).toMatch(/b/);
  });

  it('is replaced by a later request, and says so', () => {
    const later = factsOf(installation({ secret: secretOf(state, 'leaf:another') }));
    expect(() => new RotationTracker(request).update(later)).toThrow('another request replaced');
  });
});
