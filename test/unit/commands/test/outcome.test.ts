import { expect, it } from 'vitest';
import {
  allowedVerdict,
  describeVerdict,
  meetsExpectation,
  stepOutcomeOf,
  type StepVerdict,
} from '../../../../src/commands/test/outcome.ts';

const ours = 'lease/team/x: it is early [lockwarden U15 PrematureTakeover, clusterlockpolicy/a b]';

it.each([
  ['a success', {}, 'allow'],
  ['a rejection by lockwarden', { status: 403, message: ours }, 'deny PrematureTakeover'],
  ['a warning among others', { warnings: ['v1 Endpoints is deprecated', ours] }, 'warn PrematureTakeover'],
  ['a warning without a clause', { warnings: ['it passed: x [CouldNotJudge]'] }, 'warn CouldNotJudge'],
  ['warnings of others only', { warnings: ['unknown field "spec.x"', 'a [b]'] }, 'allow'],
  ['an audit annotation', { audited: ['LiveLockDeleted'] }, 'audit LiveLockDeleted'],
  ['a rejection by RBAC', { status: 403, message: 'leases is forbidden: User "x" cannot' }, 'failed'],
  [
    'another webhook’s rejection',
    { status: 403, message: 'denied the request: no [other Reason]' },
    'failed',
  ],
  ['a conflict', { status: 409, message: ours }, 'failed'],
])('classifies %s', (_, answer, verdict) => {
  expect(describeVerdict(stepOutcomeOf({ status: 200, ...answer }))).toBe(verdict);
});

it('removes the prefixes that client and API server add to a rejection', () => {
  const message = `rejected: admission webhook "leases.lockwarden.dev" denied the request: ${ours}`;
  expect(stepOutcomeOf({ status: 403, message })).toMatchObject({ kind: 'deny', message: ours });
});

it.each<StepVerdict>([
  { kind: 'audit', reasons: [] },
  { kind: 'audit', reasons: ['LiveLockDeleted'] },
])('accepts `allow` for %j only if audit records are not visible', (expected) => {
  expect(meetsExpectation(allowedVerdict, expected, false)).toBe(true);
  expect(meetsExpectation(allowedVerdict, expected, true)).toBe(false);
  expect(meetsExpectation({ ...expected, kind: 'warn' }, expected, false)).toBe(false);
  expect(meetsExpectation({ ...expected, kind: 'deny' }, expected, false)).toBe(false);
});

it('looks for the expected text in the warning of the expected reason', () => {
  const warnings = [ours, 'lease/locktest/x: it is odd [lockwarden W1 RenewTimeSkewed]'];
  const has = (says: string): boolean =>
    meetsExpectation(
      stepOutcomeOf({ status: 200, warnings }),
      { kind: 'warn', reasons: ['RenewTimeSkewed'], says },
      false,
    );
  expect([has('lease/locktest/x: it is odd'), has('it is early')]).toEqual([true, false]);
});
