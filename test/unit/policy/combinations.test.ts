/** Several policies and floors for one lock, compared with what the reference says of each alone. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { decide } from '../../../src/core/decide.ts';
import { enforcementActions, type Enforcement } from '../../../src/core/reasons.ts';
import type { LockPolicySpec } from '../../../src/policy/api.ts';
import type { Policy } from '../../../src/policy/policy.ts';
import { cases } from '../../support/effort.ts';
import { at, facts, heldByA, observedFor, pod, record, stored, t0, update } from '../../support/locks.ts';
import { cluster, lock, storeWith, team } from '../../support/policy/policies.ts';

const optional = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 2 });
const optionalOf = <const T>(...values: readonly T[]) => optional(fc.constantFrom(...values));
const effectiveOf = (...policies: readonly Policy[]) => storeWith(...policies).effectiveFor(lock)!;

/** The pod `b` takes the lock after the lease has expired, so only a policy's requirements can reject it. */
interface Candidate {
  readonly account: string;
  readonly holder: string;
  readonly durationS: number;
}

const accounts = ['team/operator', 'team/ci'];
const candidates = accounts.flatMap((account) =>
  ['b', 'b_1', 'other'].flatMap((holder) => [5, 15, 90].map((durationS) => ({ account, holder, durationS }))),
);

const expressions: Readonly<Record<string, (candidate: Candidate) => boolean>> = {
  'after.holder != "b_1"': ({ holder }) => holder !== 'b_1',
  'after.holder != "other"': ({ holder }) => holder !== 'other',
};

const expression = fc.constantFrom(...Object.keys(expressions));
const requirements = fc.record({
  candidates: optional(
    fc.record({
      serviceAccounts: optional(fc.subarray(accounts, { minLength: 1 })),
      holder: optionalOf('PodName', 'PodNamePrefix'),
      holderExpression: optional(expression),
    }),
  ),
  leaseDuration: optional(fc.record({ min: optionalOf('2s', '10s'), max: optionalOf('20s', '100s') })),
  conditions: optional(expression.map((each) => [{ name: 'c', expression: each }])),
});

function meets(candidate: Candidate, spec: LockPolicySpec): boolean {
  const { serviceAccounts = accounts, holder, holderExpression } = spec.candidates ?? {};
  const { min = '0s', max = '1000s' } = spec.leaseDuration ?? {};
  const texts = [holderExpression, ...(spec.conditions ?? []).map((each) => each.expression)];
  return [
    serviceAccounts.includes(candidate.account),
    holder !== 'PodName' || candidate.holder === 'b',
    holder !== 'PodNamePrefix' || candidate.holder.startsWith('b'),
    candidate.durationS >= Number.parseInt(min),
    candidate.durationS <= Number.parseInt(max),
    ...texts.map((text) => text === undefined || expressions[text]!(candidate)),
  ].every(Boolean);
}

function electedUnder(...policies: readonly Policy[]): readonly Candidate[] {
  const { settings } = effectiveOf(...policies);
  const ageMs = 40_000;
  const known = facts({ serverNow: at(t0 + ageMs), observation: observedFor(ageMs) });
  return candidates.filter(({ account, holder, durationS }) => {
    const taken = record({ holder, durationS, transitions: 1, renewed: t0 + ageMs });
    const requester = { ...pod('b'), username: `system:serviceaccount:${account.replace('/', ':')}` };
    const write = update(heldByA, stored(taken, t0 + ageMs, 'b', heldByA), requester);
    return decide(write, known, settings).outcome === 'Allow';
  });
}

it('under a floor of Deny, exactly those candidates are elected that the cluster and the team both allow', async () => {
  const property = fc.property(requirements, requirements, (ofCluster, ofTeam) => {
    const platform = cluster('platform', { ...ofCluster, floor: { enforcement: 'Deny' } });
    const expected = candidates.filter((each) => meets(each, ofCluster) && meets(each, ofTeam));
    expect(electedUnder(platform, team(ofTeam))).toEqual(expected);
  });
  await fc.assert(property, { numRuns: cases(1_500) });
});

it('without a floor, the team replaces the requirements that it sets, and conditions add up', async () => {
  const property = fc.property(requirements, requirements, (ofCluster, ofTeam) => {
    const merged = {
      candidates: ofTeam.candidates ?? ofCluster.candidates,
      leaseDuration: ofTeam.leaseDuration ?? ofCluster.leaseDuration,
      conditions: [...(ofCluster.conditions ?? []), ...(ofTeam.conditions ?? [])],
    };
    const expected = candidates.filter((each) => meets(each, merged));
    expect(electedUnder(cluster('platform', ofCluster), team(ofTeam))).toEqual(expected);
  });
  await fc.assert(property, { numRuns: cases(400) });
});

it('of several floors, the strictest counts for each rule, whichever comes first', async () => {
  const mildestFirst: readonly Enforcement[] = ['Audit', 'Warn', 'Deny'];
  const reasons = ['PrematureTakeover', 'ForeignRelease'] as const;
  const enforcement = fc.constantFrom(...enforcementActions);
  const rules = optional(
    fc.record({ reason: fc.constantFrom(...reasons), enforcement }).map((rule) => [rule]),
  );
  const floors = fc.array(fc.record({ enforcement, rules }), { minLength: 2, maxLength: 3 });
  const property = fc.property(floors, enforcement, (all, ofTeam) => {
    const platform = all.map((floor, index) => cluster(`floor-${index}`, { floor }));
    const { settings } = effectiveOf(...platform, team({ enforcement: ofTeam }));
    for (const reason of reasons) {
      const stated = all.map((floor) => floor.rules?.find((rule) => rule.reason === reason) ?? floor);
      const asked = [ofTeam, ...stated.map((each) => each.enforcement)];
      expect(settings.enforcement[reason]).toBe(mildestFirst.findLast((each) => asked.includes(each)));
    }
  });
  await fc.assert(property, { numRuns: cases(400) });
});

it('each field comes from the most specific policies that set it, whatever else they set', async () => {
  const spec = fc.record({
    tolerance: optionalOf('0s', '3s', '8s'),
    deletion: optionalOf('Deny', 'Tombstone'),
    staleRenewTime: optionalOf('Deny', 'Delay'),
    inspectRenewals: optionalOf(true, false),
    failurePolicy: optionalOf('Ignore', 'Fail'),
  });
  const equals = fc.oneof(fc.array(spec, { maxLength: 1 }), fc.array(spec, { minLength: 3, maxLength: 6 }));
  const property = fc.property(equals, equals, equals, (ofCluster, ofTeam, ofLock) => {
    /** The first of `preferred` that the deciding policies have. */
    const winner = (field: keyof (typeof ofTeam)[number], ...preferred: readonly unknown[]) => {
      const levels = [ofLock, ofTeam, ofCluster].map((all) => all.flatMap((each) => each[field] ?? []));
      const values = new Set<unknown>(levels.find((level) => level.length > 0));
      return preferred.find((value) => values.has(value));
    };
    const { settings, renewals, failurePolicy } = effectiveOf(
      ...ofCluster.map((each, index) => cluster(`all-${index}`, each)),
      ...ofTeam.map((each, index) => team(each, `team-${index}`)),
      ...ofLock.map((each, index) => team({ ...each, match: { names: [lock.name] } }, `lock-${index}`)),
    );
    expect(`${settings.toleranceMs / 1_000}s`).toBe(winner('tolerance', '0s', '3s', '8s') ?? '1s');
    expect(settings.deletion).toBe(winner('deletion', 'Deny') ?? 'Tombstone');
    expect(settings.staleRenewTime).toBe(winner('staleRenewTime', 'Deny') ?? 'Delay');
    expect(renewals === 'inspect').toBe(winner('inspectRenewals', true) ?? false);
    expect(failurePolicy).toBe(winner('failurePolicy', 'Ignore', 'Fail') ?? 'Ignore');
  });
  await fc.assert(property, { numRuns: cases(1_000) });
});
