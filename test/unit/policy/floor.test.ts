/** A floor keeps what the cluster enforces, and adds nothing to it. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  allViolationReasons,
  enforcementActions,
  enforcementSeverity,
  type Enforcement,
} from '../../../src/core/reasons.ts';
import { responsiblePolicyFor } from '../../../src/core/settings.ts';
import { lintAgainstCluster } from '../../../src/features/lint/combinations.ts';
import { standInScopeOf } from '../../../src/features/stand-in/scope-of-policies.ts';
import { standInSettingsFor } from '../../../src/features/stand-in/scope.ts';
import {
  clusterPolicyDefinition,
  lockPolicyDefinition,
  type ClusterLockPolicySpec,
  type LockPolicySpec,
} from '../../../src/policy/api.ts';
import type { Policy } from '../../../src/policy/policy.ts';
import { PolicyStore } from '../../../src/policy/store.ts';
import { generated } from './generated.ts';
import { cluster, lock, ownNamespace, team } from '../../support/policy/policies.ts';
import { cases } from '../../support/effort.ts';

function storeOf(enforcement: Enforcement, ...policies: Policy[]): PolicyStore {
  const store = new PolicyStore(ownNamespace, enforcement);
  for (const policy of policies) store.put(policy);
  return store;
}

const settingsIn = (store: PolicyStore) => store.effectiveFor(lock)!.settings;
const standInOf = (store: PolicyStore) => standInSettingsFor(standInScopeOf(store, ownNamespace), lock);

it('no rule and no tolerance is stricter than both the cluster and the team ask, in the stand-in either', async () => {
  const property = fc.property(
    fc.constantFrom(...enforcementActions),
    generated(clusterPolicyDefinition.spec, ['match', 'floor']),
    generated(clusterPolicyDefinition.spec.shape.floor.unwrap()),
    fc.array(generated(lockPolicyDefinition.spec), { minLength: 1, maxLength: 2 }),
    (installed, spec, floor, ofTeam) => {
      const own = ofTeam.map((each, index) => team(each, `t${index}`));
      const asked = [[], own].map((more) => settingsIn(storeOf(installed, cluster('c', spec), ...more)));
      const store = storeOf(installed, cluster('c', { ...spec, floor }), ...own);
      const { enforcement, toleranceMs } = settingsIn(store);
      const raised = allViolationReasons.filter((reason) =>
        asked.every(
          (each) => enforcementSeverity[enforcement[reason]] > enforcementSeverity[each.enforcement[reason]],
        ),
      );
      expect(raised).toEqual([]);
      expect(toleranceMs).toBeGreaterThanOrEqual(Math.min(...asked.map((each) => each.toleranceMs)));
      if (enforcement.PrematureTakeover !== 'Deny') expect(standInOf(store)).toBeNull();
    },
  );
  await fc.assert(property, { numRuns: cases(300) });
});

describe('a floor without `enforcement`', () => {
  const off = team({ enforcement: 'Audit' });
  const takeovers = [{ reason: 'PrematureTakeover', enforcement: 'Deny' }] as const;

  it.each<[Enforcement, ClusterLockPolicySpec, Enforcement]>([
    ['Deny', {}, 'Deny'],
    ['Warn', {}, 'Warn'],
    ['Audit', {}, 'Audit'],
    ['Audit', { enforcement: 'Deny' }, 'Deny'],
    ['Deny', { enforcement: 'Warn' }, 'Warn'],
    ['Deny', { enforcement: 'Audit' }, 'Audit'],
    ['Deny', { enforcement: 'Audit', rules: [...takeovers] }, 'Deny'],
  ])('in a cluster with the default %s and %j keeps a team at %s', (installed, spec, expected) => {
    const store = storeOf(installed, cluster('c', { ...spec, floor: { toleranceMax: '2s' } }), off);
    expect(settingsIn(store).enforcement.PrematureTakeover).toBe(expected);
    expect(standInOf(store) !== null).toBe(expected === 'Deny');
  });

  it('holds no more than its own policy asks for, whatever a narrower one does', () => {
    const narrower = cluster('n', { match: { namespaces: ['team'] }, enforcement: 'Deny' });
    const store = storeOf('Deny', cluster('c', { enforcement: 'Warn', floor: {} }), narrower, off);
    expect(settingsIn(store).enforcement.PrematureTakeover).toBe('Warn');
  });

  it('differs from a stored one, in which the CRD has written `Audit`', () => {
    const floor = { enforcement: 'Audit', exemptions: 'Forbidden', toleranceMax: '2s' } as const;
    const store = storeOf('Deny', cluster('c', { enforcement: 'Deny', floor }), off);
    expect(settingsIn(store).enforcement.PrematureTakeover).toBe('Audit');
  });
});

describe.each<[string, Enforcement, Policy[], { enforcement?: Enforcement }]>([
  ['its installation', 'Audit', [], { enforcement: 'Deny' }],
  ['its installation, and the floor names none', 'Audit', [], {}],
  ['a policy', 'Deny', [cluster('audit', { enforcement: 'Audit' })], { enforcement: 'Deny' }],
  ['a policy, and the floor names none', 'Deny', [cluster('audit', { enforcement: 'Audit' })], {}],
])('under a floor of Deny, in a cluster that is audit-only by %s,', (_, installed, others, spec) => {
  const floor = cluster('floor', { floor: spec });

  it.each<[LockPolicySpec, Enforcement]>([
    [{ enforcement: 'Audit' }, 'Audit'],
    [{ enforcement: 'Warn' }, 'Warn'],
    [{ profile: 'Compatible' }, 'Audit'],
    [{ profile: 'Strict' }, 'Audit'],
    [{ rules: [{ reason: 'PrematureTakeover', enforcement: 'Warn' }] }, 'Warn'],
    [{ enforcement: 'Deny' }, 'Deny'],
  ])('a team with %j gets %s, and Deny once the cluster enforces', (spec, expected) => {
    const own = team(spec);
    const store = storeOf(installed, floor, ...others, own);
    expect(settingsIn(store).enforcement.PrematureTakeover).toBe(expected);
    expect(standInOf(store) !== null).toBe(expected === 'Deny');
    expect([...lintAgainstCluster(own, store, ownNamespace)].flat()).toEqual([]);
    expect(settingsIn(storeOf('Deny', floor, own)).enforcement.PrematureTakeover).toBe('Deny');
  });

  it('a rejection names the team that has asked for it', () => {
    const settings = settingsIn(storeOf(installed, floor, ...others, team({ enforcement: 'Deny' })));
    expect(responsiblePolicyFor(settings, 'PrematureTakeover')).toBe('lockpolicy/team/p');
  });
});
