import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { decide } from '../../../src/core/decide.ts';
import type { Decision } from '../../../src/core/decision.ts';
import { isExempt } from '../../../src/core/holder/identity.ts';
import { milderEnforcement, enforcementSeverity, type ViolationReason } from '../../../src/core/reasons.ts';
import { suspendedSettings } from '../../../src/webhook/judge/suspension.ts';
import {
  clusterPolicyDefinition,
  deadHolderActions,
  lockPolicyDefinition,
  type ClusterLockPolicySpec,
  type LockPolicySpec,
} from '../../../src/policy/api.ts';
import { classifyNamespaces } from '../../../src/policy/classes.ts';
import { parseDurationMs } from '../../../src/policy/duration.ts';
import type { Policy } from '../../../src/policy/policy.ts';
import { standInScopeOf } from '../../../src/features/stand-in/scope-of-policies.ts';
import { standInSettingsFor } from '../../../src/features/stand-in/scope.ts';
import {
  at,
  create,
  facts,
  heldByA,
  holderPod,
  observedFor,
  pod,
  record,
  remove,
  stored,
  t0,
  tombstone,
  update,
  user,
} from '../../support/locks.ts';
import { lintAgainstCluster } from '../../../src/features/lint/combinations.ts';
import { generated } from './generated.ts';
import { cluster, lock, ownNamespace, storeWith, team } from '../../support/policy/policies.ts';

type FloorSpec = NonNullable<ClusterLockPolicySpec['floor']>;

const ci = { ...pod('b'), username: 'system:serviceaccount:team:ci' };
const honest = {
  operation: 'update',
  ageMs: 20_000,
  holder: 'b' as string | null,
  durationS: 15 as number | null,
  skewMs: 0,
  transitions: 1,
  requester: pod('b'),
  isDead: false,
};
type Write = typeof honest;

function caseOf(changes: Partial<Write>) {
  const { operation, ageMs, skewMs, requester, isDead, ...fields } = { ...honest, ...changes };
  const isNew = operation === 'create';
  const after = stored(
    record({ ...fields, renewed: t0 + ageMs + skewMs }),
    t0 + ageMs,
    'b',
    isNew ? null : heldByA,
  );
  const observation = observedFor(ageMs);
  const known = facts({
    serverNow: at(t0 + ageMs),
    // At half seconds only the stamps are known, which can leave the expiry in doubt.
    ...(isNew ? { tombstone: { ...tombstone, observation } } : ageMs % 1_000 !== 500 && { observation }),
    holderPods: { holderPod, holderProcess: isDead ? 'ended' : 'running' },
  });
  if (operation === 'delete') return [remove(heldByA, requester), known] as const;
  return [isNew ? create(after, requester) : update(heldByA, after, requester), known] as const;
}

const effectiveOf = (...policies: Policy[]) => storeWith(...policies).effectiveFor(lock)!;
const levelOf = ({ rules, enforcement }: FloorSpec, own: ClusterLockPolicySpec, reason: ViolationReason) =>
  rules?.findLast((rule) => rule.reason === reason)?.enforcement ?? enforcement ?? own.enforcement ?? 'Deny';
const severityOf = ({ violations: [first] }: Decision) =>
  first === undefined ? -1 : enforcementSeverity[first.enforcement];

describe('for generated policies', () => {
  const floors = generated(clusterPolicyDefinition.spec.shape.floor.unwrap());
  const worlds = (without: readonly string[], floor = floors) =>
    fc.record({
      floor,
      ofCluster: fc.array(generated(clusterPolicyDefinition.spec, without), {
        minLength: 1,
        maxLength: 2,
      }),
      ofTeam: fc.array(generated(lockPolicyDefinition.spec), { minLength: 1, maxLength: 3 }),
    });
  function storesOf(floor: FloorSpec, ofCluster: ClusterLockPolicySpec[], ofTeam: LockPolicySpec[]) {
    const inherited = ofCluster.map((spec, index) =>
      cluster(`c${index}`, index === 0 ? { ...spec, floor } : spec),
    );
    const both = storeWith(...inherited, ...ofTeam.map((spec, index) => team(spec, `t${index}`)));
    return { alone: storeWith(...inherited), both, floorScope: inherited[0]!.scope };
  }
  const writes = fc.record<Write>({
    operation: fc.constantFrom('update', 'update', 'update', 'create', 'delete'),
    ageMs: fc.constantFrom(2_000, 9_000, 12_000, 13_500, 14_500, 20_000, 40_000),
    holder: fc.constantFrom('a', 'b', 'b_1', 'c', null),
    durationS: fc.constantFrom(15, 15, 5, 3_600, null),
    skewMs: fc.constantFrom(0, 0, 0, 300_000, -18_000),
    transitions: fc.constantFrom(0, 1),
    requester: fc.constantFrom(pod('a'), pod('b'), ci, user('jane'), user('sam', ['sre'])),
    isDead: fc.boolean(),
  });

  it('a write gets at least the enforcement of the ClusterLockPolicies, up to the floor', async () => {
    const rejectedFor = new Set<ViolationReason>();
    const property = fc.property(
      worlds(['match']),
      fc.array(writes, { minLength: 30, maxLength: 30 }),
      ({ floor, ofCluster, ofTeam }, tried) => {
        const { alone, both } = storesOf(floor, ofCluster, ofTeam);
        const inherited = alone.effectiveFor(lock)!.settings;
        const actual = both.effectiveFor(lock)!.settings;
        const allowedMs = Math.min(actual.toleranceMs, parseDurationMs(floor.toleranceMax ?? '') ?? 0);
        const reference = { ...inherited, toleranceMs: Math.max(inherited.toleranceMs, allowedMs) };
        for (const [write, known] of tried.map(caseOf)) {
          if (floor.exemptions === 'Allowed' && isExempt(write.requester, actual.exempt)) continue;
          const got = severityOf(decide(write, known, actual));
          const { transition, violations } = decide(write, known, reference);
          const isOwnRenewal = transition === 'renew' && write.requester.pod?.uid === holderPod.uid;
          for (const { clause, reason, enforcement } of violations) {
            const isSpared = isOwnRenewal && clause.startsWith('W');
            // These rules decide together what an early takeover is, so the floor's entry for any of them can allow it.
            const early: ViolationReason[] = ['PrematureTakeover', 'DeadHolderTakeover', 'HandedOn'];
            const least = (early.includes(reason) ? early : [reason])
              .map((each) => levelOf(floor, ofCluster[0]!, each))
              .reduce(milderEnforcement, isSpared ? milderEnforcement(enforcement, 'Warn') : enforcement);
            if (least === 'Deny') rejectedFor.add(reason);
            if (got < enforcementSeverity[least]) throw new Error(`${reason} is milder than ${least}`);
          }
        }
      },
    );
    await fc.assert(property, { numRuns: 600 });
    expect(rejectedFor.size).toBeGreaterThanOrEqual(14);
  });

  const rejecting = floors.map((floor): FloorSpec => ({ ...floor, enforcement: 'Deny', rules: undefined }));
  const named = worlds(['namespaces', 'excludeNamespaces', 'namespaceSelector', 'kinds', 'floor'], rejecting);
  const locks = ['orders', 'other', 'others', 'bills', 'legacy-a', 'legacy-orders', 'x'].map((name) => ({
    ...lock,
    name,
  }));

  it('a floor of Deny keeps the calls of the webhook, and allows no earlier release', async () => {
    const property = fc.property(named, ({ floor, ofCluster, ofTeam }) => {
      const { alone, both, floorScope } = storesOf(floor, ofCluster, ofTeam);
      const [calls] = classifyNamespaces(both, ['Lease'], ownNamespace).special;
      for (const each of locks.filter(({ name }) => floorScope.nameRank(name) !== null)) {
        const inherited = alone.effectiveFor(each)!;
        const { deadHolder } = both.effectiveFor(each)!;
        if (inherited.renewals === 'inspect') expect(calls?.renewals).toBe('inspect');
        if (inherited.failurePolicy === 'Fail') expect(calls?.failurePolicy).toBe('Fail');
        if (
          inherited.settings.enforcement.PrematureTakeover !== 'Deny' ||
          !deadHolder.action.startsWith('Release')
        )
          continue;
        expect(deadHolderActions.indexOf(deadHolder.action)).toBeLessThanOrEqual(
          deadHolderActions.indexOf(inherited.deadHolder.action),
        );
        expect([null, inherited.deadHolder.container]).toContain(deadHolder.container);
      }
    });
    await fc.assert(property, { numRuns: 300 });
  });

  it('a floor of Deny keeps the stand-in, which still allows what the floor allows', async () => {
    const property = fc.property(named, ({ floor, ofCluster, ofTeam }) => {
      const { alone, both, floorScope } = storesOf(floor, ofCluster, ofTeam);
      const scopes = [alone, both].map((store) => standInScopeOf(store, ownNamespace));
      for (const each of locks.filter(({ name }) => floorScope.nameRank(name) !== null)) {
        const [inherited, actual] = scopes.map((scope) => standInSettingsFor(scope, each));
        if (inherited == null) continue;
        expect(actual, each.name).toMatchObject({
          ...(inherited.shortening && { shortening: true }),
          ...(inherited.stamps && { stamps: true }),
        });
        const { toleranceMs, exempt } = actual!;
        expect(toleranceMs, each.name).toBeLessThanOrEqual(
          Math.max(inherited.toleranceMs, parseDurationMs(floor.toleranceMax ?? '') ?? 0),
        );
        expect(toleranceMs, each.name).toBeGreaterThanOrEqual(both.effectiveFor(each)!.settings.toleranceMs);
        if (floor.exemptions !== 'Allowed')
          expect(Object.values(inherited.exempt).flat(), each.name).toEqual(
            expect.arrayContaining(Object.values(exempt).flat()),
          );
      }
    });
    await fc.assert(property, { numRuns: 300 });
  });
});

/** As in `Deny PrematureTakeover platform`. */
function verdictOf(write: Partial<Write>, ...policies: Policy[]): string {
  const {
    violations: [first],
    policy,
  } = decide(...caseOf(write), effectiveOf(...policies).settings);
  if (first === undefined) return 'allowed';
  expect(first.message).toContain(`${first.reason}, ${policy}]`);
  return `${first.enforcement} ${first.reason} ${policy.split('/').at(-1) ?? ''}`;
}

const floor = cluster('floor', { floor: { enforcement: 'Deny' } });
const note = team({ match: { names: ['orders'] }, message: 'ask us' }, 'note');
const theft = { ageMs: 2_000 };

it.each<[ViolationReason, LockPolicySpec]>([
  ['HolderMismatch', { candidates: { holder: 'PodName' } }],
  ['CandidateNotAllowed', { candidates: { serviceAccounts: ['team/candidate'] } }],
  ['LeaseDurationOutOfBounds', { leaseDuration: { max: '10s' } }],
])('a shorter tolerance does not let a stranger put a deleted lock back against %s', (reason, spec) => {
  const platform = cluster('platform', { ...spec, tolerance: '8s' });
  const write = { operation: 'create', ageMs: 12_000, holder: 'a', skewMs: -18_000, requester: ci };
  expect(verdictOf(write, platform)).toBe(`Deny ${reason} platform`);
  expect(verdictOf(write, platform, floor, team({ tolerance: '0s' }))).toBe(`Deny ${reason} platform`);
});

describe.each<[ViolationReason, LockPolicySpec, LockPolicySpec, Partial<Write>]>([
  ['LiveLockDeleted', { deletion: 'Deny' }, { deletion: 'Tombstone' }, { ...theft, operation: 'delete' }],
  [
    'LeaseDurationOutOfBounds',
    { leaseDuration: { max: '60s' } },
    { leaseDuration: { min: '5s' } },
    { durationS: 90 },
  ],
  [
    'CandidateNotAllowed',
    { candidates: { serviceAccounts: ['team/candidate'] } },
    { candidates: { serviceAccounts: ['ci'] } },
    { requester: ci },
  ],
  [
    'HolderMismatch',
    { candidates: { holder: 'PodName' } },
    { candidates: { holder: 'PodNamePrefix' } },
    { holder: 'b_1' },
  ],
  [
    'HolderMismatch',
    { candidates: { holderExpression: 'false' } },
    { candidates: { holderExpression: 'true' } },
    {},
  ],
  ['ConditionNotMet', { conditions: [{ name: 'c', expression: 'false' }] }, { enforcement: 'Audit' }, {}],
  ['RenewTimeSkewed', { profile: 'Strict' }, { profile: 'Compatible' }, { skewMs: 300_000 }],
  [
    'TransitionsOdd',
    { rules: [{ reason: 'TransitionsOdd', enforcement: 'Deny' }] },
    { enforcement: 'Deny' },
    { transitions: 7 },
  ],
  [
    'StaleRenewTime',
    { staleRenewTime: 'Deny' },
    { staleRenewTime: 'Delay' },
    { ageMs: 40_000, skewMs: -18_000 },
  ],
  ['PrematureTakeover', { tolerance: '100ms' }, { tolerance: '8s' }, { ageMs: 14_200 }],
])('%s by %j', (reason, strict, lax, write) => {
  const platform = cluster('platform', strict);

  it('names the policy that sets it', () =>
    expect(verdictOf(write, platform, note)).toBe(`Deny ${reason} platform`));

  it('can be relaxed without a floor', () =>
    expect(verdictOf(write, platform, team(lax))).not.toContain('Deny'));

  it('holds under the floor of another policy', () =>
    expect(verdictOf(write, platform, floor, team(lax), note)).toBe(`Deny ${reason} platform`));

  it('only warns under a floor of Warn', () =>
    expect(
      verdictOf(write, cluster('platform', { ...strict, floor: { enforcement: 'Warn' } }), team(lax)),
    ).toBe(`Warn ${reason} platform`));

  it('can be added by a team', () =>
    expect(verdictOf(write, floor, team(strict), note)).toBe(`Deny ${reason} p`));

  it('does not reject during a suspension', () =>
    expect(
      decide(...caseOf(write), suspendedSettings(effectiveOf(platform, floor, team(lax)).settings)).outcome,
    ).toBe('Allow'));
});

it('a floor does not promise an end to a rejection by the team’s `staleRenewTime: Deny`', () => {
  const { settings } = effectiveOf(floor, team({ staleRenewTime: 'Deny' }));
  expect(decide(...caseOf({ skewMs: -18_000 }), settings)).toMatchObject({
    policy: 'lockpolicy/team/p',
    violations: [{ clause: 'S3', enforcement: 'Deny' }],
  });
});

it('the stand-in does not enforce a lock that each enforcing policy excludes', () => {
  const enforcing = ['o*', '*s'].map((name, i) =>
    team({ enforcement: 'Deny', match: { excludeNames: [name] } }, `p${i}`),
  );
  const scope = standInScopeOf(
    storeWith(cluster('audit', { enforcement: 'Audit' }), ...enforcing),
    ownNamespace,
  );
  expect(standInSettingsFor(scope, lock)).toBeNull();
  expect(standInSettingsFor(scope, { ...lock, name: 'other' })).not.toBeNull();
});

describe('under a floor', () => {
  const bounds = [
    floor,
    cluster('platform', { leaseDuration: { max: '10s' } }),
    team({ leaseDuration: { min: '5s', max: '1h' } }),
  ];

  it('each bound names its own policy', () =>
    expect([2, 8, 90].map((durationS) => verdictOf({ durationS }, ...bounds))).toEqual([
      'Deny LeaseDurationOutOfBounds p',
      'allowed',
      'Deny LeaseDurationOutOfBounds platform',
    ]));

  it('a leader outside the bounds keeps renewing', () =>
    expect(
      verdictOf({ ...theft, holder: 'a', requester: pod('a'), transitions: 0 }, ...bounds),
    ).not.toContain('Deny'));

  describe.each<[ViolationReason, LockPolicySpec, Partial<Write>]>([
    ['RenewTimeSkewed', { profile: 'Compatible' }, { skewMs: 300_000 }],
    ['RenewTimeBackward', { enforcement: 'Audit' }, { skewMs: -5_000 }],
    ['AcquireTimeChanged', { rules: [{ reason: 'AcquireTimeChanged', enforcement: 'Warn' }] }, {}],
    ['TransitionsOdd', { inspectRenewals: false }, { transitions: 7 }],
  ])('a renewal with %s, which the team allows by %j,', (reason, lax, changes) => {
    const strict = [floor, cluster('platform', { profile: 'Strict', inspectRenewals: true })];
    const renewal = { ...theft, holder: 'a', requester: pod('a'), transitions: 0, ...changes };
    const naming = cluster('naming', { floor: { rules: [{ reason, enforcement: 'Deny' }] } });

    it('only gets a warning', () =>
      expect(verdictOf(renewal, ...strict, team(lax))).toContain(`Warn ${reason}`));

    it('is rejected for another pod, without that policy, or if a floor names the rule', () => {
      expect(verdictOf({ ...renewal, requester: pod('b') }, ...strict, team(lax))).toContain('Deny');
      expect(verdictOf(renewal, ...strict, note)).toContain(`Deny ${reason}`);
      expect(verdictOf(renewal, ...strict, naming, team(lax))).toContain(`Deny ${reason}`);
    });
  });

  it.each<LockPolicySpec>([{}, { enforcement: 'Audit' }, { enforcement: 'Deny' }, { tolerance: '0s' }])(
    'a theft names the floor, and not the team’s %j',
    (spec) => expect(verdictOf(theft, floor, team(spec))).toBe('Deny PrematureTakeover floor'),
  );

  it('a rule for DeadHolderTakeover allows releases with proof', () => {
    const allowing = cluster('floor', {
      floor: { enforcement: 'Deny', rules: [{ reason: 'DeadHolderTakeover', enforcement: 'Warn' }] },
    });
    const eager = team({ deadHolder: { action: 'ReleaseSilent', container: 'manager' } });
    expect(effectiveOf(floor, eager).deadHolder).toEqual({ action: 'Wait', container: null });
    expect(effectiveOf(allowing, eager).deadHolder).toEqual({ action: 'Release', container: 'manager' });
  });

  it('policies that are too large do not turn the stand-in off', () => {
    const long = Array.from({ length: 4 }, (_, i) =>
      team(
        {
          enforcement: 'Deny',
          match: { names: Array.from({ length: 64 }, (_, j) => `${'a.'.repeat(120)}${i}-${j}`) },
        },
        `p${i}`,
      ),
    );
    const audit = cluster('audit', { enforcement: 'Audit' });
    const orders = cluster('orders', { match: { names: ['orders'] }, enforcement: 'Deny' });
    const standIn = (...more: Policy[]) =>
      standInSettingsFor(standInScopeOf(storeWith(audit, orders, ...long, ...more), ownNamespace), lock);
    expect(standIn()).toBeNull();
    expect(standIn(floor)).toMatchObject({ toleranceMs: 1_000 });
  });
});

it('a floor that keeps another lock inspected does not reject this leader’s renewals', () => {
  const inspecting = cluster('platform', { match: { names: ['other'] }, inspectRenewals: true });
  const renewal = { ...theft, holder: 'a', requester: pod('a'), transitions: 0 };
  const verdict = (spec: LockPolicySpec) =>
    verdictOf(renewal, floor, inspecting, team({ profile: 'Strict', ...spec }));
  expect(verdict({ inspectRenewals: false })).toBe('Warn AcquireTimeChanged p');
  expect(verdict({})).toBe('Deny AcquireTimeChanged p');
});

describe('without a floor, a rejection names the team only if the cluster would allow the write', () => {
  const platform = cluster('platform', { enforcement: 'Deny', tolerance: '5s', exempt: { groups: ['sre'] } });

  it.each<[LockPolicySpec, Partial<Write>]>([
    [{ tolerance: '2s' }, { ageMs: 12_000 }],
    [{ exempt: { users: ['dana'] } }, { ...theft, requester: user('sam', ['sre']) }],
  ])('%j', (spec, write) => {
    expect(verdictOf(write, platform, team(spec), note)).toBe('Deny PrematureTakeover p');
    const named = team({ ...spec, match: { names: ['orders'] } }, 'named');
    expect(verdictOf(write, platform, team(spec), named)).toBe('Deny PrematureTakeover named');
    expect(verdictOf(theft, platform, team(spec), note)).toBe('Deny PrematureTakeover platform');
  });
});

it('a cancelled value is reported although the floor excludes the shortest name of its pattern', () => {
  const lax = team({ match: { names: ['orders*'] }, enforcement: 'Audit' });
  const store = storeWith(cluster('floor', { ...floor.spec, match: { excludeNames: ['orders'] } }), lax);
  expect([...lintAgainstCluster(lax, store, ownNamespace)].flat()).toMatchObject([{ rule: 'BelowFloor' }]);
});
