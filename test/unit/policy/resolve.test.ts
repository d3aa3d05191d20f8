import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { LockRef } from '../../../src/core/lock.ts';
import {
  compatibleProfile,
  enforcementActions,
  enforcementSeverity,
  strictProfile,
  type Enforcement,
} from '../../../src/core/reasons.ts';
import { builtInDefaults } from '../../../src/core/settings.ts';
import type { LockPolicySpec } from '../../../src/policy/api.ts';
import type { Policy } from '../../../src/policy/policy.ts';
import { resolveEffectivePolicy } from '../../../src/policy/resolve.ts';
import { fieldValuesOf } from '../../../src/policy/values.ts';
import { cluster, local, lock, ownNamespace, team } from '../../support/policy/policies.ts';

const effectiveFor = (other: Partial<LockRef>, ...policies: Policy[]) =>
  resolveEffectivePolicy({
    lock: { ...lock, ...other },
    namespaceLabels: { tier: 'gold' },
    policies,
    ownNamespace,
  });
const effective = (...policies: Policy[]) => effectiveFor({}, ...policies)!;
const settingsOf = (...policies: Policy[]) => effective(...policies).settings;
const staleRule = (enforcement: Enforcement) => [{ reason: 'StaleRenewTime', enforcement } as const];

describe('the built-in defaults', () => {
  const demanding = { enforcement: 'Deny', inspectRenewals: true, failurePolicy: 'Fail' } as const;
  const everywhere = cluster('everywhere', demanding);
  const naming = (namespace: string) => cluster('p', { ...demanding, match: { namespaces: [namespace] } });

  it('apply if policies cover only other locks', () => {
    const others = [
      team({ match: { names: ['billing'] } }),
      team({ match: { kinds: ['ConfigMap'] } }),
      team({ match: { excludeNames: ['ord*'] } }),
      local('other', 'p', demanding),
      naming('o*'),
      cluster('p', { match: { excludeNamespaces: ['team'] } }),
      cluster('p', { match: { namespaceSelector: { matchLabels: { tier: 'silver' } } } }),
    ];
    expect(effective(...others)).toEqual({
      settings: builtInDefaults,
      renewals: 'skip',
      failurePolicy: 'Ignore',
      deadHolder: { action: 'Wait', container: null },
      policies: [],
      sources: new Map(),
      conflicts: [],
    });
  });

  it.each([
    ['kyverno', 'kyverno'],
    ['istio-system', 'other'],
    ['team', 'istio-operator-lock'],
  ])('make no exception for %s/%s', (namespace, name) =>
    expect(effectiveFor({ namespace, name })?.settings).toEqual(builtInDefaults),
  );

  it('recognise the locks of known programs in any namespace', () => {
    expect(effectiveFor({ namespace: 'policy', name: 'kyverno-health' })).toBeNull();
    for (const name of ['istio-leader', 'istio-gateway-deployment-canary'])
      expect(effectiveFor({ namespace: 'mesh', name })?.settings.enforcement.PrematureTakeover).toBe('Warn');
  });

  it.each(['kube-system', 'kube-public', 'kube-node-lease', 'longhorn-system'])(
    'skip %s unless a ClusterLockPolicy names it, and never let it wait',
    (namespace) => {
      expect(effectiveFor({ namespace }, everywhere, naming('*'), local(namespace, 'p', {}))).toBeNull();
      const named = effectiveFor({ namespace }, naming(namespace));
      expect(named).toMatchObject({ renewals: 'skip', failurePolicy: 'Ignore' });
    },
  );

  it('always skip the namespace that lockwarden runs in', () => {
    const policies = [everywhere, naming('team'), team({})];
    expect(resolveEffectivePolicy({ lock, namespaceLabels: {}, policies, ownNamespace: 'team' })).toBeNull();
  });

  it.each(['kyverno-health', 'kyvernopre-lock'])('skip %s unless a policy names it', (name) => {
    const named = local('kyverno', 'p', { match: { names: ['kyverno*'] } });
    expect(effectiveFor({ namespace: 'kyverno', name }, everywhere)).toBeNull();
    expect(effectiveFor({ namespace: 'kyverno', name }, named)?.policies).toHaveLength(1);
  });

  it('only warn of Istio’s takeovers unless a policy names its locks', () => {
    const istio = { namespace: 'istio-system', name: 'istio-leader' };
    const relaxed = { PrematureTakeover: 'Warn', ForeignRelease: 'Warn', PrematureRecreation: 'Warn' };
    const named = cluster('p', { match: { names: [istio.name] }, enforcement: 'Deny' });
    expect(effectiveFor(istio, everywhere)?.settings.enforcement).toEqual({
      ...compatibleProfile,
      ...relaxed,
    });
    expect(effectiveFor(istio, named)?.settings.enforcement).toEqual(compatibleProfile);
  });
});

describe('the more specific policy', () => {
  const wideToNarrow = [
    cluster('all', {}),
    cluster('kind', { match: { kinds: ['Lease'] } }),
    cluster('pattern', { match: { names: ['o*'] } }),
    cluster('longer-pattern', { match: { names: ['ord*'] } }),
    cluster('name', { match: { names: ['orders'] } }),
    cluster('labels', { match: { namespaceSelector: { matchLabels: { tier: 'gold' } } } }),
    cluster('namespace-pattern', { match: { namespaces: ['t*'] } }),
    cluster('namespace', { match: { namespaces: ['team'] } }),
    team({}, 'local'),
    team({ match: { names: ['orders'] } }, 'local-name'),
  ].map((policy) => ({ ...policy, layer: { message: policy.ref.name } }));

  it.each(wideToNarrow)('wins: $ref.name', (policy) => {
    const applied = wideToNarrow.slice(0, wideToNarrow.indexOf(policy) + 1);
    const { settings, sources, policies, conflicts } = effective(...applied.toReversed());
    expect(settings).toMatchObject({ note: policy.ref.name, policy: sources.get('message') });
    expect(policies).toEqual(applied.map(({ ref }) => ref));
    expect(conflicts).toEqual([]);
  });

  it('overrides only the fields that it sets, and adds its conditions', () => {
    const wide = cluster('wide', {
      profile: 'Strict',
      tolerance: '2s',
      deletion: 'Deny',
      exempt: { groups: ['oncall'] },
      leaseDuration: { min: '5s' },
      candidates: { holder: 'PodName', serviceAccounts: ['team/orders'] },
      conditions: [{ name: 'a', expression: 'true' }],
      message: 'ask the platform team',
      inspectRenewals: true,
      failurePolicy: 'Fail',
    });
    const narrow = team({ tolerance: '500ms', conditions: [{ name: 'b', expression: 'true' }] });
    const { settings, sources, renewals, failurePolicy } = effective(wide, narrow);
    expect(settings).toMatchObject({
      policy: 'lockpolicy/team/p',
      toleranceMs: 500,
      deletion: 'Deny',
      exempt: { usernames: [], groups: ['oncall'] },
      leaseDurationMs: { min: 5_000, max: null },
      candidates: { usernames: ['system:serviceaccount:team:orders'], holder: 'PodName' },
      conditions: [{ name: 'clusterlockpolicy/wide: a' }, { name: 'lockpolicy/team/p: b' }],
      note: 'ask the platform team',
      enforcement: strictProfile,
    });
    expect([renewals, failurePolicy]).toEqual(['inspect', 'Fail']);
    expect(sources.get('tolerance')).toBe('lockpolicy/team/p');
    expect(sources.get('deletion')).toBe('clusterlockpolicy/wide');
    expect(sources.get('conditions')).toBe('clusterlockpolicy/wide, lockpolicy/team/p');
    expect(sources.has('enforcement')).toBe(false);
  });
});

it('a ServiceAccount without a namespace is in the policy’s namespace', () => {
  const { usernames } = settingsOf(team({ candidates: { serviceAccounts: ['a', 'ops/b'] } })).candidates;
  expect(usernames).toEqual(['system:serviceaccount:team:a', 'system:serviceaccount:ops:b']);
});

describe('enforcement', () => {
  it('is a ceiling, and raises no warning', () => {
    expect(settingsOf(team({ enforcement: 'Deny' })).enforcement).toEqual(compatibleProfile);
    const { enforcement } = settingsOf(team({ enforcement: 'Audit' }));
    expect(new Set(Object.values(enforcement))).toEqual(new Set(['Audit']));
  });

  it('is overridden by the rules of the same policy', () => {
    const { settings, sources } = effective(team({ enforcement: 'Audit', rules: staleRule('Deny') }));
    expect(settings.enforcement).toMatchObject({ StaleRenewTime: 'Deny', PrematureTakeover: 'Audit' });
    expect(sources.get('rules[StaleRenewTime]')).toBe('lockpolicy/team/p');
  });

  it('overrides the rules of a less specific policy', () => {
    const wide = cluster('wide', { rules: staleRule('Warn') });
    expect(settingsOf(wide, team({ tolerance: '1s' })).enforcement.StaleRenewTime).toBe('Warn');
    const { settings, sources } = effective(wide, team({ enforcement: 'Deny' }));
    expect(settings.enforcement.StaleRenewTime).toBe('Deny');
    expect(sources.has('rules[StaleRenewTime]')).toBe(false);
  });
});

describe('equally specific policies', () => {
  it('do not conflict if they agree', () => {
    const candidates = { holderExpression: 'after.held' };
    const pair = ['2s', '2000ms'].map((tolerance) => team({ tolerance, candidates }, tolerance));
    expect(effective(...pair).conflicts).toEqual([]);
  });

  it.each([
    ['enforcement', 'Warn', 'Deny', 'b'],
    ['profile', 'Compatible', 'Strict', 'b'],
    ['tolerance', '2s', '1s', 'b'],
    ['deletion', 'Tombstone', 'Deny', 'b'],
    ['inspectRenewals', false, true, 'b'],
    ['failurePolicy', 'Fail', 'Ignore', 'b'],
    ['deadHolder', { action: 'Release' }, { action: 'Record' }, 'b'],
    ['message', 'y', 'x', 'a'],
    ['candidates', { holderExpression: 'after.held' }, { holderExpression: 'before.held' }, 'a'],
  ] as const)('conflict about %s: of a (%j) and b (%j), %s wins', (field, one, other, name) => {
    const a = team({ [field]: one }, 'a');
    const b = team({ [field]: other }, 'b');
    const unopposed = name === 'a' ? effective(a, team({}, 'b')) : effective(team({}, 'a'), b);
    const conflicts = [{ field, between: [a.ref, b.ref], winner: { ...a.ref, name } }];
    expect(effective(a, b)).toEqual({ ...unopposed, conflicts });
    expect(effective(b, a)).toEqual({ ...unopposed, conflicts });
  });
});

describe('a floor', () => {
  const rules = [{ reason: 'PrematureTakeover', enforcement: 'Deny' } as const];
  const floor = cluster('floor', { floor: { enforcement: 'Warn', rules, toleranceMax: '2s' } });
  const lenient = { enforcement: 'Audit', tolerance: '5s' } as const;

  it('raises the values of a LockPolicy', () => {
    const { settings, sources } = effective(floor, team(lenient));
    const enforcement = { PrematureTakeover: 'Deny', ForeignRelease: 'Warn', TransitionsOdd: 'Warn' };
    expect(settings).toMatchObject({ enforcement, toleranceMs: 2_000 });
    expect(sources.get('rules[PrematureTakeover]')).toBe('floor of clusterlockpolicy/floor');
    expect(sources.get('tolerance')).toBe('floor of clusterlockpolicy/floor');
  });

  it('lowers nothing', () => {
    const settings = settingsOf(floor, team({ profile: 'Strict', tolerance: '0s' }));
    expect(settings).toMatchObject({ enforcement: strictProfile, toleranceMs: 0 });
  });

  it('does not raise the values of a ClusterLockPolicy', () => {
    const audit = cluster('audit', { ...lenient, match: { namespaces: ['team'] } });
    for (const settings of [settingsOf(floor, audit), settingsOf(floor, audit, team({ message: 'x' }))])
      expect(settings).toMatchObject({ enforcement: { PrematureTakeover: 'Audit' }, toleranceMs: 5_000 });
  });

  it('is the highest of several', () => {
    const { settings, sources } = effective(
      cluster('a', { floor: { rules: staleRule('Warn'), toleranceMax: '5s' } }),
      cluster('b', { floor: { rules: staleRule('Deny'), toleranceMax: '2s' } }),
      team({ rules: staleRule('Audit'), tolerance: '8s' }),
    );
    expect(settings).toMatchObject({ enforcement: { StaleRenewTime: 'Deny' }, toleranceMs: 2_000 });
    expect(sources.get('rules[StaleRenewTime]')).toBe('floor of clusterlockpolicy/b');
  });

  it('removes the exemptions of a LockPolicy, unless it allows them', () => {
    const jane = team({ exempt: { users: ['jane'] } });
    const oncall = cluster('oncall', { match: { namespaces: ['team'] }, exempt: { groups: ['oncall'] } });
    const allowing = cluster('floor', { floor: { exemptions: 'Allowed' } });
    expect(settingsOf(floor, jane).exempt).toEqual({ usernames: [], groups: [] });
    expect(settingsOf(floor, oncall, jane).exempt).toEqual({ usernames: [], groups: ['oncall'] });
    expect(settingsOf(allowing, jane).exempt).toEqual({ usernames: ['jane'], groups: [] });
  });

  it('holds for any policies in any order', async () => {
    const level = fc.constantFrom(...enforcementActions);
    await fc.assert(
      fc.property(level, fc.array(level, { minLength: 1, maxLength: 4 }), (least, levels) => {
        const policies = levels.map((enforcement, i) => team({ enforcement, message: `m${i}` }, `p${i}`));
        policies.push(cluster('f', { floor: { enforcement: least } }));
        const { PrematureTakeover } = settingsOf(...policies).enforcement;
        expect(enforcementSeverity[PrematureTakeover]).toBeGreaterThanOrEqual(enforcementSeverity[least]);
        expect(effective(...policies.toReversed())).toEqual(effective(...policies));
      }),
    );
  });
});

describe('an empty object', () => {
  const platform = cluster('c', {
    candidates: { serviceAccounts: ['team/app'] },
    deadHolder: { action: 'Record' },
    exempt: { users: ['sam'] },
    leaseDuration: { max: '60s' },
  });
  const valuesUnder = (spec: LockPolicySpec) => fieldValuesOf(effectiveFor({}, platform, team(spec))!);

  it.each(['candidates', 'deadHolder'] as const)('inherits `%s`', (field) =>
    expect(valuesUnder({ [field]: {} })[field]).toBe(platform.layer[field]),
  );

  it('differs from the defaults that older CRDs have stored', () =>
    expect(valuesUnder({ candidates: { holder: 'Any' }, deadHolder: { action: 'Wait' } })).toMatchObject({
      candidates: { usernames: null },
      deadHolder: { action: 'Wait' },
    }));

  it('clears `exempt` and `leaseDuration`', () =>
    expect(valuesUnder({ exempt: {}, leaseDuration: {} })).toMatchObject({
      exempt: { usernames: [] },
      leaseDuration: { max: null },
    }));
});
