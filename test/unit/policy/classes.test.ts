/** The API server calls lockwarden as the policies of each lock ask, however their name patterns overlap. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { LockPolicySpec } from '../../../src/policy/api.ts';
import { classifyNamespaces } from '../../../src/policy/classes.ts';
import type { Policy } from '../../../src/policy/policy.ts';
import { PolicyStore } from '../../../src/policy/store.ts';
import { cluster, lock, ownNamespace, storeWith, team } from '../../support/policy/policies.ts';
import { cases } from '../../support/effort.ts';

const on = { failurePolicy: 'Fail', inspectRenewals: true } as const;
const off = { failurePolicy: 'Ignore', inspectRenewals: false } as const;
const floor = { enforcement: 'Deny' } as const;
const onlyInTeam = [{ renewals: 'inspect', failurePolicy: 'Fail', namespaces: ['team'] }];

function classesOf(...policies: Policy[]) {
  const store = storeWith(...policies);
  for (const name of ['team', 'kube-system']) store.putNamespace(name, {});
  return classifyNamespaces(store, ['Lease'], ownNamespace).special;
}

it('keeps the options for the names that the cluster matches and a team excludes', () => {
  const apps = cluster('apps', { ...on, match: { names: ['app-*'] } });
  const except = (pattern: string) => team({ ...off, match: { excludeNames: [pattern] } });
  expect(classesOf(apps, except('*-db'))).toEqual(onlyInTeam);
  expect(classesOf(apps, except('web-*'))).toEqual([]);
});

it('keeps --inspect-renewals in a namespace that fails closed', () => {
  const store = new PolicyStore(ownNamespace, 'Deny', { inspectsAll: true });
  store.put(team({ failurePolicy: 'Fail' }));
  for (const kind of ['Lease', 'ConfigMap'] as const)
    expect(classifyNamespaces(store, [kind], ownNamespace).special).toEqual(onlyInTeam);
});

describe('for generated policies', () => {
  const patterns = fc.shuffledSubarray(['a*', '*b', 'b*', '*a', 'ab*', 'a*a', '*c*', 'ab', '*'], {
    minLength: 1,
    maxLength: 2,
  });
  const some = { requiredKeys: [] };
  const kinds = fc.constantFrom<('Lease' | 'ConfigMap')[]>(['Lease'], ['Lease'], ['ConfigMap']);
  const specs: fc.Arbitrary<LockPolicySpec> = fc.record(
    {
      match: fc.record(
        { names: patterns, excludeNames: patterns, kinds: fc.option(kinds, { nil: undefined, freq: 2 }) },
        some,
      ),
      failurePolicy: fc.constantFrom('Fail', 'Ignore'),
      inspectRenewals: fc.boolean(),
    },
    some,
  );
  const floors = fc.constantFrom({}, {}, { floor }, { floor: { enforcement: 'Warn' as const } });
  const policySets = fc
    .tuple(
      fc.array(fc.tuple(specs, floors), { minLength: 1, maxLength: 3 }),
      fc.array(specs, { maxLength: 3 }),
    )
    .map(([ofCluster, ofTeam]) => ({ ofCluster: ofCluster.map(([a, b]) => ({ ...a, ...b })), ofTeam }));
  const longer = (names: readonly string[]) =>
    names.flatMap((name) => Array.from('abcx', (char) => name + char));
  // Four characters are enough for each combination of these patterns.
  const names = longer(['', ...longer(['', ...longer(['', ...longer([''])])])]);

  it('a namespace has an option exactly if one of its locks has it', async () => {
    const property = fc.property(policySets, ({ ofCluster, ofTeam }) => {
      const policies = [
        ...ofCluster.map((spec, index) => cluster(`c${index}`, spec)),
        ...ofTeam.map((spec, index) => team(spec, `t${index}`)),
      ];
      const store = storeWith(...policies);
      const locks = names.map((name) => store.resolve({ ...lock, name }));
      const [actual] = classesOf(...policies);
      expect({ inspects: actual?.renewals === 'inspect', fails: actual?.failurePolicy === 'Fail' }).toEqual({
        inspects: locks.some((each) => each?.renewals === 'inspect'),
        fails: locks.some((each) => each?.failurePolicy === 'Fail'),
      });
    });
    await fc.assert(property, { numRuns: cases(500) });
  });
});

describe('with more overlaps than lockwarden follows', () => {
  const crossing = Array.from('abcdefghij', (name) =>
    team({ ...off, match: { excludeNames: [`*${name}*`] } }, name),
  );
  const apps = cluster('apps', { ...on, match: { names: ['app-*'] } });

  it('a lock that all of a team’s policies exclude keeps the options', () =>
    expect(classesOf(apps, ...crossing)).toEqual(onlyInTeam));

  it('a team does not escape a floor', () => {
    const databases = cluster('floor', { floor, match: { names: ['*-db'] } });
    expect(classesOf(apps, databases, team(off, 'all'), ...crossing)).toEqual(onlyInTeam);
  });

  it('nothing is turned on that no policy asks for', () => {
    const forRecords = cluster('records', { ...on, match: { kinds: ['ConfigMap'] } });
    const inspecting = cluster('apps', { inspectRenewals: true, match: { names: ['app-*'] } });
    expect(classesOf(forRecords, ...crossing)).toEqual([]);
    expect(classesOf(forRecords, inspecting, ...crossing)).toMatchObject([{ failurePolicy: 'Ignore' }]);
  });

  it('a namespace that the cluster exempts does not fail closed', () => {
    const many = (pattern: string) =>
      Array.from({ length: 64 }, (_, index) => pattern.replace('N', `${index}`));
    const store = storeWith(
      cluster('apps', { ...on, match: { names: many('appN-*') } }),
      cluster('floor', { floor, match: { names: many('*-dbN') } }),
      cluster('exempt', { ...off, match: { namespaces: ['shop'] } }),
      team(off, 'all'),
      ...crossing,
    );
    for (const name of ['shop', 'kube-system', ownNamespace]) store.putNamespace(name, {});
    expect(classifyNamespaces(store, ['Lease'], ownNamespace).special).toEqual(onlyInTeam);
  });
});
