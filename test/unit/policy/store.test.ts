import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { standInScopeOf } from '../../../src/features/stand-in/scope-of-policies.ts';
import type { LockRef } from '../../../src/core/lock.ts';
import { enforcementActions } from '../../../src/core/reasons.ts';
import { classifyNamespaces, isNamespaceListedFor, ignoredLeases } from '../../../src/policy/classes.ts';
import type { Policy } from '../../../src/policy/policy.ts';
import type { PolicyStore } from '../../../src/policy/store.ts';
import { cluster, local, lock, ownNamespace, storeWith, team } from '../../support/policy/policies.ts';

const takeover = (store: PolicyStore, other: Partial<LockRef> = {}) =>
  store.effectiveFor({ ...lock, ...other })?.settings.enforcement.PrematureTakeover;

describe('PolicyStore', () => {
  const warning = team({ enforcement: 'Warn' });
  const invalid = { ref: warning.ref, generation: 2, spec: { enforcement: 'Nothing' } };

  it('forgets made-up namespaces once its cache is full', () => {
    const store = storeWith(cluster('all', {}));
    const cached = store.policiesFor('made-up');
    expect(store.policiesFor('made-up')).toBe(cached);
    for (let index = 0; index <= 150_000; index += 1) store.effectiveFor({ ...lock, name: `lock-${index}` });
    expect(store.policiesFor('made-up')).not.toBe(cached);
  });

  it('answers the same with and without its caches, after any changes', async () => {
    const namespaces = ['team', 'other', ownNamespace];
    const spec = fc.record({
      enforcement: fc.constantFrom(...enforcementActions),
      match: fc.constantFrom<object>({}, { names: ['orders'] }),
    });
    const change = fc.tuple(
      fc.constantFrom('put', 'delete', 'label'),
      fc.constantFrom('', ...namespaces),
      spec,
    );
    const answersOf = (store: PolicyStore) => [
      namespaces.map((namespace) => store.effectiveFor({ ...lock, namespace })),
      standInScopeOf(store, ownNamespace),
    ];
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 12 }), (changes) => {
        const store = storeWith();
        for (const [action, namespace, spec] of changes) {
          const policy = namespace === '' ? cluster('p', spec) : local(namespace, 'p', spec);
          if (action === 'put') store.put(policy);
          else if (action === 'delete') store.delete(policy.ref);
          else store.putNamespace(namespace || 'team', { 'lockwarden.dev/enforcement': spec.enforcement });
          const fresh = storeWith(...[...store.policies].map(({ inForce }) => inForce!));
          for (const name of store.namespaces) fresh.putNamespace(name, store.labelsOf(name));
          expect(answersOf(store)).toEqual(answersOf(fresh));
        }
      }),
    );
  });

  const selecting = (matchLabels: Record<string, string>) =>
    storeWith(cluster('p', { match: { namespaceSelector: { matchLabels } }, enforcement: 'Warn' }));

  it('follows the labels of namespaces', () => {
    const store = selecting({ tier: 'gold' });
    for (const unlabel of [() => store.putNamespace('team', {}), () => store.deleteNamespace('team')]) {
      store.putNamespace('team', { tier: 'gold' });
      expect(takeover(store)).toBe('Warn');
      unlabel();
      expect(takeover(store)).toBe('Deny');
    }
  });

  it('knows the name label of a namespace that it has not seen', () =>
    expect(takeover(selecting({ 'kubernetes.io/metadata.name': 'team' }))).toBe('Warn'));

  it.each(['Audit', 'misspelled'])(
    'makes Audit the default with the label %s, and still applies Deny',
    (value) => {
      const store = storeWith(team({ match: { names: ['strict'] }, enforcement: 'Deny' }));
      const locks = [{}, { namespace: 'istio-system', name: 'istio-leader' }, { name: 'strict' }];
      store.putNamespace(ownNamespace, { 'lockwarden.dev/enforcement': value });
      expect(locks.map((each) => takeover(store, each))).toEqual(['Audit', 'Audit', 'Deny']);
      store.putNamespace(ownNamespace, {});
      expect(locks.map((each) => takeover(store, each))).toEqual(['Deny', 'Warn', 'Deny']);
    },
  );

  it('keeps the last valid version of a policy', () => {
    const store = storeWith(warning);
    expect(store.put(invalid).ok).toBe(false);
    expect(takeover(store)).toBe('Warn');
    const faults = [{ field: 'spec.enforcement' }];
    expect([...store.policies]).toMatchObject([{ generation: 2, inForce: { generation: 1 }, faults }]);
    store.put({ ...invalid, generation: 3, spec: {} });
    expect(takeover(store)).toBe('Deny');
    expect([...store.policies]).toMatchObject([{ generation: 3, faults: [] }]);
  });

  it('ignores a policy that was never valid', () => {
    const store = storeWith(invalid);
    expect(takeover(store)).toBe('Deny');
    expect([...store.policies]).toMatchObject([{ inForce: null }]);
    store.delete(invalid.ref);
    expect([...store.policies]).toEqual([]);
  });

  it('deletes all policies of a kind, and forgets their namespaces', () => {
    const store = storeWith(warning, cluster('c', {}));
    expect(store.deleteAll('LockPolicy')).toEqual([warning.ref]);
    expect(store.effectiveFor(lock)?.policies).toMatchObject([{ name: 'c' }]);
    expect([...store.namespaces]).toEqual([]);
  });

  it('increases its version only for a change', () => {
    const store = storeWith();
    store.putNamespace('team', { a: 'b' });
    const { version } = store;
    store.putNamespace('team', { a: 'b' });
    store.deleteNamespace('other');
    store.delete(warning.ref);
    expect(store.version).toBe(version);
    store.put(warning);
    expect(store.version).toBeGreaterThan(version);
  });

  it('shares results between locks, and resolves more locks than it caches', () => {
    const store = storeWith(team({ match: { names: ['o*'] }, enforcement: 'Audit' }));
    expect(store.effectiveFor(lock)).toBe(store.effectiveFor({ ...lock, name: 'other' }));
    for (let index = 0; index < 100_010; index += 1) takeover(store, { name: `n${index}` });
    expect([takeover(store), takeover(store, { name: 'n100009' })]).toEqual(['Audit', 'Deny']);
  });
});

it.each<[object, boolean]>([
  [{ namespaces: ['kube-node-lease'] }, true],
  [{ namespaces: ['team', 'kube-node-lease'], kinds: ['Lease'] }, true],
  [{ namespaces: ['kube-node-lease'], kinds: ['ConfigMap'] }, false],
  [{ namespaces: ['kube-*'] }, false],
  [{}, false],
])('%j names the Leases of nodes: %s', (match, expected) =>
  expect(isNamespaceListedFor(storeWith(cluster('c', { match })), 'kube-node-lease', ['Lease'])).toBe(
    expected,
  ),
);

describe('classifyNamespaces', () => {
  const unguarded = ['kube-node-lease', 'kube-public', 'kube-system', ownNamespace, 'longhorn-system'];
  const on = { failurePolicy: 'Fail', inspectRenewals: true } as const;
  const off = { failurePolicy: 'Ignore', inspectRenewals: false } as const;
  const inShop = (spec: object) => cluster('a', { ...spec, match: { namespaces: ['shop'] } });

  function classesOf(...policies: Policy[]) {
    const store = storeWith(...policies);
    for (const name of ['shop', 'team', ...unguarded]) store.putNamespace(name, {});
    return classifyNamespaces(store, ['Lease'], ownNamespace);
  }

  it('groups namespaces by their options', () => {
    const failing = ['b', 'a'].map((name) => local(name, 'p', { failurePolicy: 'Fail' }));
    expect(classesOf(...failing, local('c', 'p', { inspectRenewals: true }), local('d', 'p', on))).toEqual({
      unguarded,
      special: [
        { renewals: 'inspect', failurePolicy: 'Fail', namespaces: ['d'] },
        { renewals: 'skip', failurePolicy: 'Fail', namespaces: ['a', 'b'] },
        { renewals: 'inspect', failurePolicy: 'Ignore', namespaces: ['c'] },
      ],
    });
  });

  it('considers the kinds that a policy covers', () => {
    const store = storeWith(team({ ...on, match: { kinds: ['ConfigMap'] } }));
    expect(classifyNamespaces(store, ['Lease'], ownNamespace).special).toEqual([]);
    expect(classifyNamespaces(store, ['ConfigMap', 'Endpoints'], ownNamespace).special).toHaveLength(1);
  });

  it.each([
    ['inherited', [cluster('z', on), team({})], ['shop', 'team']],
    ['off for a namespace', [cluster('z', on), team(off)], ['shop']],
    ['off for one lock', [cluster('z', on), team({ ...off, match: { names: ['a'] } })], ['shop', 'team']],
    ['on in the narrower policy', [cluster('z', off), inShop(on)], ['shop']],
    ['off in the narrower policy', [cluster('z', on), inShop(off)], ['team']],
    ['in conflict', [team(off, 'a'), team({ failurePolicy: 'Fail' }, 'z')], []],
  ])('follows options that are %s', (_, policies, expected) =>
    expect(classesOf(...policies).special.flatMap(({ namespaces }) => namespaces)).toEqual(expected),
  );

  it('lets a policy cover kube-system, but not fail closed there or cover lockwarden’s namespace', () => {
    const classes = classesOf(cluster('p', { ...on, match: { namespaces: ['kube-system', ownNamespace] } }));
    expect(classes).toEqual({ unguarded: unguarded.filter((name) => name !== 'kube-system'), special: [] });
  });

  it('lets Kyverno’s health Lease skip the webhook unless a policy names it', () => {
    expect(ignoredLeases(storeWith(cluster('all', {})))).toHaveLength(2);
    const named = storeWith(local('kyverno', 'p', { match: { names: ['kyverno-health'] } }));
    expect(ignoredLeases(named)).toEqual([{ name: 'kyvernopre-lock' }]);
    const elsewhere = storeWith(local('policy', 'p', { match: { names: ['kyverno-health'] } }));
    expect(ignoredLeases(elsewhere)[0]).toEqual({
      namespace: 'kyverno',
      name: 'kyverno-health',
    });
  });
});
