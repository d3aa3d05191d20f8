/** Which locks the switch covers, and on which terms. */
import { describe, expect, it } from 'vitest';
import { protectionOf } from '../../src/stand-in/protection.ts';
import { standsInFor, type StandInScope, type Terms } from '../../src/stand-in/scope.ts';
import { standInScope } from '../../src/stand-in/terms.ts';
import type { LockRef } from '../../src/core/lock.ts';
import type { Reason } from '../../src/core/reasons.ts';
import type { LockPolicySpec } from '../../src/policy/api.ts';
import type { Policy } from '../../src/policy/policy.ts';
import { cluster, lock, ownNamespace, storeWith, team } from '../policy/policies.ts';

const unguarded = ['kube-node-lease', 'kube-public', 'kube-system', ownNamespace, 'longhorn-system'];
const defaults: Terms = {
  toleranceMs: 1_000,
  names: null,
  excludeNames: [],
  exempt: { usernames: [], groups: [] },
  shortening: true,
  stamps: true,
};
const deny = { enforcement: 'Deny' } as const;
const audit = { enforcement: 'Audit' } as const;
const auditAll = cluster('audit', audit);

const scopeWith = (...policies: Policy[]): StandInScope => standInScope(storeWith(...policies), ownNamespace);
const named = (names: string[], spec: LockPolicySpec) => team({ ...spec, match: { names } }, names.join());

describe('the scope of the switch', () => {
  it('covers all but the system’s namespaces and the built-in exceptions', () => {
    const classes = [{ terms: { ...defaults, excludeNames: ['istio-*'] }, namespaces: ['istio-system'] }];
    const forOwn = cluster('p', { ...deny, match: { namespaces: [ownNamespace] } });
    for (const scope of [scopeWith(), scopeWith(cluster('p', deny)), scopeWith(forOwn)])
      expect(scope).toEqual({ unguarded, others: defaults, classes, leftOut: [] });
  });

  it('does not depend on the order of policies', () => {
    const policies = [named(['a-*'], audit), named(['b-*'], audit), cluster('c', { tolerance: '3s' })];
    expect(JSON.stringify(scopeWith(...policies.toReversed()))).toBe(JSON.stringify(scopeWith(...policies)));
  });

  it('covers only namespaces that refuse takeovers', () => {
    const nothing = { unguarded, others: null, classes: [], leftOut: [] };
    const classes = [{ terms: defaults, namespaces: ['team'] }];
    expect(scopeWith(team(audit))).toMatchObject({ unguarded: [...unguarded, 'team'], others: defaults });
    expect(scopeWith(cluster('p', { enforcement: 'Warn' }))).toEqual(nothing);
    expect(scopeWith(auditAll, team(deny))).toEqual({ ...nothing, classes });
  });

  it('gives unseen namespaces the terms of the policies for all namespaces', () => {
    const denying = (reason: Reason) => scopeWith(cluster('p', { ...audit, rules: [{ reason, ...deny }] }));
    expect(scopeWith(cluster('p', { tolerance: '3s' })).others).toEqual({ ...defaults, toleranceMs: 3_000 });
    expect(denying('PrematureTakeover').others).toEqual({ ...defaults, shortening: false, stamps: false });
    expect(denying('TransitionsOdd').others).toBeNull();
  });

  it('covers a system namespace that a policy names', () => {
    const naming = cluster('p', { ...deny, match: { namespaces: ['kube-system'] } });
    for (const scope of [scopeWith(naming), scopeWith(auditAll, naming)]) {
      expect(scope.classes).toContainEqual({ terms: defaults, namespaces: ['kube-system'] });
      expect(standsInFor(scope, { ...lock, namespace: 'kube-system' })).toBe(true);
    }
  });

  it('groups namespaces with equal terms, once they have been seen', () => {
    const store = storeWith(cluster('p', { match: { namespaces: ['b', 'a'] }, tolerance: '5s' }));
    expect(standInScope(store, ownNamespace)).toEqual(scopeWith());
    for (const name of ['b', 'a', 'c']) store.putNamespace(name, {});
    const group = { terms: { ...defaults, toleranceMs: 5_000 }, namespaces: ['a', 'b'] };
    expect(standInScope(store, ownNamespace).classes).toEqual([...scopeWith().classes, group]);
  });
});

describe('the terms of a namespace', () => {
  const warningOf = (reason: Reason) => team({ rules: [{ reason, enforcement: 'Warn' }] });
  const denyMost = team({ ...deny, match: { excludeNames: ['legacy', 'old-*'] } });
  const lenient = { ...audit, tolerance: '10s', exempt: { users: ['x'] } };

  it.each<[string, Policy[], Partial<Terms>]>([
    ['have its tolerance', [team({ tolerance: '4s' })], { toleranceMs: 4_000 }],
    ['have the longest tolerance of any lock', [named(['a'], { tolerance: '7s' })], { toleranceMs: 7_000 }],
    [
      'consider each name of a policy',
      [named(['a*', 'b*'], { tolerance: '5s' }), named(['a*'], { tolerance: '1s' })],
      { toleranceMs: 5_000 },
    ],
    [
      'have the exemptions of all locks',
      [team({ exempt: { groups: ['sre'], users: ['z'] } }), named(['orders'], { exempt: { users: ['a'] } })],
      { exempt: { usernames: ['a', 'z'], groups: ['sre'] } },
    ],
    ['exclude and ignore audited locks', [named(['c', 'b-*'], lenient)], { excludeNames: ['b-*', 'c'] }],
    [
      'include only the locks that a policy guards',
      [auditAll, team({ ...deny, match: { names: ['orders-*'], excludeNames: ['orders-dev'] } })],
      { names: ['orders-*'], excludeNames: ['orders-dev'] },
    ],
    ['exclude what that policy excludes', [auditAll, denyMost], { excludeNames: ['legacy', 'old-*'] }],
    [
      'include it if another policy guards it',
      [auditAll, denyMost, named(['legacy'], { ...deny, tolerance: '3s' })],
      { toleranceMs: 3_000, excludeNames: ['old-*'] },
    ],
    ['ignore other kinds of lock', [team({ ...audit, match: { names: ['a'], kinds: ['ConfigMap'] } })], {}],
    ['follow ForeignRelease', [warningOf('ForeignRelease')], { shortening: false }],
    ['follow StrippedTiming', [warningOf('StrippedTiming')], { stamps: false }],
    ['follow EvidenceTampered', [warningOf('EvidenceTampered')], { stamps: false }],
  ])('%s', (_, policies, expected) => {
    const scope = scopeWith(...policies);
    const own = scope.classes.find(({ namespaces }) => namespaces.includes('team'));
    expect(scope.unguarded).not.toContain('team');
    expect(own?.terms ?? scope.others).toEqual({ ...defaults, ...expected });
  });
});

it.each<[string, Partial<LockRef>, LockPolicySpec]>([
  ['Switch', {}, {}],
  ['Switch', {}, { match: { names: ['a*'] }, enforcement: 'Warn' }],
  ['Nothing', {}, { match: { names: ['o*'] }, enforcement: 'Warn' }],
  ['Nothing', {}, audit],
  ['Nothing', { kind: 'ConfigMap' }, {}],
  ['Nothing', { namespace: 'kube-system' }, {}],
  ['Nothing', { namespace: 'istio-system', name: 'istio-leader' }, {}],
  ['Nothing', { name: 'istio-leader' }, {}],
  ['Switch', { name: 'istio-operator-lock' }, {}],
  ['Closed', {}, { failurePolicy: 'Fail' }],
  ['Closed', { kind: 'ConfigMap' }, { failurePolicy: 'Fail' }],
])('while lockwarden is down, %s protects the lock %j under the policy %j', (expected, other, spec) => {
  const ref = { ...lock, ...other };
  const effective = storeWith(team(spec)).effectiveFor(ref);
  expect(protectionOf(ref, effective, scopeWith(team(spec)))).toBe(expected);
  expect(protectionOf(ref, effective, null)).toBe(expected === 'Switch' ? 'Nothing' : expected);
});
