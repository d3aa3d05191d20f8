/** The prediction for a recorded stale renew time follows the present value of `staleRenewTime`. */
import { expect, it } from 'vitest';
import { lockoutOfViolation } from '../../../src/commands/review/reelection.ts';
import { PolicyPredictor } from '../../../src/commands/review/enforcing.ts';
import { decide } from '../../../src/core/decide.ts';
import type { LoggedViolation } from '../../../src/inspect/logs/entry.ts';
import type { LockPolicySpec } from '../../../src/policy/api.ts';
import { buildRejectionRecord } from '../../../src/webhook/log/record.ts';
import { create, facts, lock, pod, record, stored, t0 } from '../../support/locks.ts';
import { cluster, storeWith, team } from '../../support/policy/policies.ts';

const write = create(stored(record({ holder: 'b', renewed: t0 - 30_000 }), t0));
const deny = { staleRenewTime: 'Deny' } as const;

/** What `review` makes of a creation that was recorded under `earlier` in an audit-only namespace. */
function predicted(earlier: LockPolicySpec, present: LockPolicySpec) {
  const { settings } = storeWith(team({ ...earlier, enforcement: 'Audit' })).effectiveFor(lock)!;
  const judged = { reviewUid: '', instance: '', atMs: t0 };
  const entry = {
    record: buildRejectionRecord(write, decide(write, facts(), settings), judged),
  } as LoggedViolation;
  const store = storeWith(team(present));
  store.putNamespace(lock.namespace, {});
  const predictor = new PolicyPredictor(store, { namespace: lock.namespace });
  const exception = predictor.exceptionFor([entry.record], { holders: [] });
  return {
    exception,
    reasons: predictor.rejectionsOf(entry.record),
    lockout: lockoutOfViolation(entry, predictor),
  };
}

it.each<[LockPolicySpec, LockPolicySpec, string[]]>([
  [{}, {}, []],
  [{}, deny, ['StaleRenewTime']],
  [deny, deny, ['StaleRenewTime']],
  [deny, {}, []],
  [{}, { ...deny, exempt: { users: [pod('b').username] } }, []],
  [deny, { ...deny, rules: [{ reason: 'StaleRenewTime', enforcement: 'Warn' }] }, []],
])('a creation under %j, and now under %j, is rejected for %j', (earlier, present, reasons) =>
  expect(predicted(earlier, present).reasons).toEqual(reasons),
);

it('such a lock may have no leader', () =>
  expect(predicted(deny, deny).lockout?.message).toContain('may have no leader'));

it.each([{}, deny])('no proposal undoes the field for a record from under %j', (earlier) => {
  const { policy, leftOut } = predicted(earlier, deny).exception;
  expect(policy).toBeNull();
  expect([...leftOut.values()][0]?.why).toContain('correct the clock');
});

it.each<[LockPolicySpec, RegExp]>([
  [deny, /^a policy rejects every stale renew time; correct the clock/],
  [{}, /^it was checked without `staleRenewTime: Deny`, but a policy sets that now.*correct the clock/],
])('a creation under %j gets no exception, and the reason %s', (earlier, why) => {
  const { leftOut } = predicted(earlier, deny).exception;
  expect([...leftOut.values()].map((each) => each.why)).toEqual([expect.stringMatching(why)]);
});

it('the rule alone does not reject a creation, as the reference says', () => {
  const rule: LockPolicySpec = { rules: [{ reason: 'StaleRenewTime', enforcement: 'Deny' }] };
  const { settings } = storeWith(team(rule)).effectiveFor(lock)!;
  expect(decide(write, facts(), settings).violations).toMatchObject([
    { reason: 'StaleRenewTime', enforcement: 'Warn' },
  ]);
});

it('the trial of correct-clocks only warns of a stale time, and still rejects thefts', () => {
  const trial = team({ rules: [{ reason: 'StaleRenewTime', enforcement: 'Warn' }] });
  const { settings } = storeWith(cluster('correct-clocks', deny), trial).effectiveFor(lock)!;
  expect(decide(write, facts(), settings).violations).toMatchObject([{ clause: 'S3', enforcement: 'Warn' }]);
  expect(settings.enforcement.PrematureTakeover).toBe('Deny');
});
