/** Which locks the stand-in covers, and on which terms. */
import { describe, expect, it } from 'vitest';
import { installedStandInScope, standInTheftObjects } from '../../../../src/features/stand-in/installed.ts';
import { standInObjects } from '../../../../src/features/stand-in/policies.ts';
import { metadataNameOf } from '../../../../src/webhook/registration/admission-paths.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import {
  standInSettingsFor,
  type StandInScope,
  type StandInCoverage,
} from '../../../../src/features/stand-in/scope.ts';
import { standInScopeOf } from '../../../../src/features/stand-in/scope-of-policies.ts';
import type { ViolationReason } from '../../../../src/core/reasons.ts';
import { addOnPolicy } from '../../../../src/policy/add-ons.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import type { LockPolicySpec } from '../../../../src/policy/api.ts';
import type { Policy } from '../../../../src/policy/policy.ts';
import { cluster, lock, ownNamespace, storeWith, team } from '../../../support/policy/policies.ts';

const unguarded = ['kube-node-lease', 'kube-public', 'kube-system', ownNamespace, 'longhorn-system'];
const usual = { toleranceMs: 1_000, exempt: { usernames: [], groups: [] }, shortening: true, stamps: true };
const defaults: StandInCoverage = { ...usual, names: null, excludeNames: [] };
const deny = { enforcement: 'Deny' } as const;
const audit = { enforcement: 'Audit' } as const;
const auditAll = cluster('audit', audit);

const scopeWith = (...policies: Policy[]): StandInScope =>
  standInScopeOf(storeWith(...policies), ownNamespace);
const named = (names: string[], spec: LockPolicySpec) => team({ ...spec, match: { names } }, names.join());

describe('the scope of the stand-in', () => {
  it('covers all but the system’s namespaces and the built-in exceptions', () => {
    const classes = [{ coverage: { ...defaults, excludeNames: ['istio-*'] }, namespaces: ['istio-system'] }];
    const forOwn = cluster('p', { ...deny, match: { namespaces: [ownNamespace] } });
    for (const scope of [scopeWith(), scopeWith(cluster('p', deny)), scopeWith(forOwn)])
      expect(scope).toEqual({ unguarded, others: defaults, classes, leftOut: [] });
  });

  it.each([
    ['Audit', []],
    ['Warn', []],
    ['Deny', ['autoscaler', 'kube-scheduler']],
  ] as const)('follows the default %s under the components for kube-system', (enforcement, covered) => {
    const store = new PolicyStore(ownNamespace, enforcement);
    store.put(cluster('add-ons', addOnPolicy.spec));
    const names = ['kube-scheduler', 'cloud-controller-manager'];
    store.put(cluster('guard', { match: { namespaces: ['kube-system'], names } }));
    const scope = standInScopeOf(store, ownNamespace);
    const isCovered = (name: string) =>
      standInSettingsFor(scope, { ...lock, namespace: 'kube-system', name }) !== null;
    expect(['autoscaler', 'kube-scheduler', 'aws-cloud-controller-manager', 'k3s'].filter(isCovered)).toEqual(
      covered,
    );
  });

  it('does not depend on the order of policies', () => {
    const policies = [named(['a-*'], audit), named(['b-*'], audit), cluster('c', { tolerance: '3s' })];
    expect(JSON.stringify(scopeWith(...policies.toReversed()))).toBe(JSON.stringify(scopeWith(...policies)));
  });

  it('covers only namespaces that reject takeovers', () => {
    const nothing = { unguarded, others: null, classes: [], leftOut: [] };
    const classes = [{ coverage: defaults, namespaces: ['team'] }];
    expect(scopeWith(team(audit))).toMatchObject({ unguarded: [...unguarded, 'team'], others: defaults });
    expect(scopeWith(cluster('p', { enforcement: 'Warn' }))).toEqual(nothing);
    expect(scopeWith(auditAll, team(deny))).toEqual({ ...nothing, classes });
  });

  it('gives unseen namespaces the terms of the policies for all namespaces', () => {
    const denying = (reason: ViolationReason) =>
      scopeWith(cluster('p', { ...audit, rules: [{ reason, ...deny }] }));
    expect(scopeWith(cluster('p', { tolerance: '3s' })).others).toEqual({ ...defaults, toleranceMs: 3_000 });
    expect(denying('PrematureTakeover').others).toEqual({ ...defaults, shortening: false, stamps: false });
    expect(denying('TransitionsOdd').others).toBeNull();
  });

  it('covers a system namespace that a policy names', () => {
    const naming = cluster('p', { ...deny, match: { namespaces: ['kube-system'] } });
    for (const scope of [scopeWith(naming), scopeWith(auditAll, naming)]) {
      expect(scope.classes).toContainEqual({ coverage: defaults, namespaces: ['kube-system'] });
      expect(standInSettingsFor(scope, { ...lock, namespace: 'kube-system' })).not.toBeNull();
    }
  });

  it('groups namespaces with equal terms, once they have been seen', () => {
    const store = storeWith(cluster('p', { match: { namespaces: ['b', 'a'] }, tolerance: '5s' }));
    expect(standInScopeOf(store, ownNamespace)).toEqual(scopeWith());
    for (const name of ['b', 'a', 'c']) store.putNamespace(name, {});
    const group = { coverage: { ...defaults, toleranceMs: 5_000 }, namespaces: ['a', 'b'] };
    expect(standInScopeOf(store, ownNamespace).classes).toEqual([...scopeWith().classes, group]);
  });
});

describe('the terms of a namespace', () => {
  const warningOf = (reason: ViolationReason) => team({ rules: [{ reason, enforcement: 'Warn' }] });
  const denyMost = team({ ...deny, match: { excludeNames: ['legacy', 'old-*'] } });
  const lenient = { ...audit, tolerance: '10s', exempt: { users: ['x'] } };

  it.each<[string, Policy[], Partial<StandInCoverage>]>([
    ['have its tolerance', [team({ tolerance: '4s' })], { toleranceMs: 4_000 }],
    ['exclude and ignore audited locks', [named(['c', 'b-*'], lenient)], { excludeNames: ['b-*', 'c'] }],
    [
      'include only the locks that a policy covers',
      [auditAll, team({ ...deny, match: { names: ['orders-*'], excludeNames: ['orders-dev'] } })],
      { names: ['orders-*'], excludeNames: ['orders-dev'] },
    ],
    ['exclude what that policy excludes', [auditAll, denyMost], { excludeNames: ['legacy', 'old-*'] }],
    [
      'include it if another policy covers it',
      [auditAll, denyMost, named(['legacy'], { ...deny, tolerance: '3s' })],
      {
        excludeNames: ['old-*'],
        overrides: [{ names: ['legacy'], settings: { ...usual, toleranceMs: 3_000 } }],
      },
    ],
    ['ignore other kinds of lock', [team({ ...audit, match: { names: ['a'], kinds: ['ConfigMap'] } })], {}],
    ['follow ForeignRelease', [warningOf('ForeignRelease')], { shortening: false }],
    ['follow StrippedTiming', [warningOf('StrippedTiming')], { stamps: false }],
    ['follow EvidenceTampered', [warningOf('EvidenceTampered')], { stamps: false }],
  ])('%s', (_, policies, expected) => {
    const scope = scopeWith(...policies);
    const own = scope.classes.find(({ namespaces }) => namespaces.includes('team'));
    expect(scope.unguarded).not.toContain('team');
    expect(own?.coverage ?? scope.others).toEqual({ ...defaults, ...expected });
  });
});

const installed = (scope: StandInScope) =>
  standInObjects({ scope, ownNamespace, username: 'lockwarden' }).filter((each) =>
    standInTheftObjects.map(metadataNameOf).includes(metadataNameOf(each)),
  );

describe('the settings of one lock', () => {
  const oncall = { exempt: { users: ['oncall', 'o\'brien \\ 1: "x"'] } };
  const names = ['a', 'ab', 'a.b', 'abc', 'b', 'bc', 'c', 'other'];

  it.each<[string, Policy[]]>([
    ['an exemption for one name', [named(['a'], oncall), named(['b'], {})]],
    ['a tolerance for a pattern', [named(['a*', 'a.b'], { tolerance: '10s' })]],
    ['a stricter lock in a mild namespace', [team(oncall), named(['b*'], { exempt: {} })]],
    [
      'usual settings inside a mild pattern',
      [named(['a*'], { tolerance: '5s' }), named(['ab*'], { tolerance: '1s' })],
    ],
    ['a name that a mild policy excludes', [team({ ...oncall, match: { excludeNames: ['c'] } })]],
    ['patterns alone', [auditAll, named(['a*'], { ...deny, ...oncall }), named(['b*', 'c'], deny)]],
  ])('are those of its policies, also when read back: %s', (_, policies) => {
    const store = storeWith(...policies);
    const scope = scopeWith(...policies);
    for (const name of names) {
      const { toleranceMs, exempt, enforcement } = store.effectiveFor({ ...lock, name })!.settings;
      const sorted = { ...exempt, usernames: exempt.usernames.toSorted() };
      const expected =
        enforcement.PrematureTakeover === 'Deny' ? { ...usual, toleranceMs, exempt: sorted } : null;
      expect(standInSettingsFor(scope, { ...lock, name }), name).toEqual(expected);
      expect(
        standInSettingsFor(installedStandInScope(installed(scope), ownNamespace)!, { ...lock, name }),
        name,
      ).toEqual(expected);
    }
  });

  it('are never stricter than its policies if it matches two patterns that cross', () => {
    const scope = scopeWith(
      named(['a*'], { tolerance: '5s' }),
      named(['*c'], { exempt: { users: ['oncall'] } }),
    );
    const expected = { toleranceMs: 5_000, exempt: { usernames: ['oncall'] } };
    expect(standInSettingsFor(scope, { ...lock, name: 'abc' })).toMatchObject(expected);
    expect(standInSettingsFor(scope, { ...lock, name: 'b' })).toEqual(usual);
  });
});

it('reads no scope from objects that reject nothing', () => {
  const [policy = {}, binding = {}] = installed(scopeWith());
  const warning = { ...binding, spec: { ...objectAt(binding, 'spec'), validationActions: ['Warn'] } };
  expect(installedStandInScope([policy, binding], ownNamespace)).not.toBeNull();
  for (const objects of [standInTheftObjects, [policy, null], [null, binding], [policy, warning]])
    expect(installedStandInScope(objects, ownNamespace)).toBeNull();
});

it('claims no check of releases for a printed stand-in that lacks it', () => {
  const [policy = {}, binding = {}] = installed(scopeWith());
  const variables = listAt(policy, 'spec', 'variables').filter(
    (each) => textAt(each, 'name') !== 'isStranger',
  );
  const earlier = { ...policy, spec: { ...objectAt(policy, 'spec'), variables } };
  const settingsIn = (object: JsonObject) =>
    standInSettingsFor(installedStandInScope([object, binding], ownNamespace)!, lock);
  expect(settingsIn(earlier)).toMatchObject({ shortening: false, stamps: true });
  expect(settingsIn(policy)).toMatchObject({ shortening: true, stamps: true });
});

it('reads no scope from a policy that has its tables, but validates nothing', () => {
  const [policy = {}, binding = {}] = installed(scopeWith());
  const emptied = { ...policy, spec: { ...objectAt(policy, 'spec'), validations: [] } };
  expect(installedStandInScope([emptied, binding], ownNamespace)).toBeNull();
});
