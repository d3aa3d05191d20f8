/** `review` counts its week of evidence from the last edit that may have changed what a policy checks. */
import { describe, expect, it } from 'vitest';
import { policiesHashOf } from '../../../src/enforcing/enforced.ts';
import type { LockPolicySpec } from '../../../src/policy/api.ts';
import { checksSinceOf } from '../../../src/policy/checks.ts';
import { storeWith, team } from '../../support/policy/policies.ts';

const createdAt = '2027-01-01T00:00:00Z';
const named = { name: 'named', expression: "lock.name != ''" };
const held = { name: 'held', expression: 'after.held' };
const worded = { ...named, message: 'a lock needs a name' };
const original: LockPolicySpec = { tolerance: '1s', conditions: [worded, held], message: 'ask the team' };

const hashAfter = (edit: LockPolicySpec): string =>
  policiesHashOf(storeWith(team({ ...original, ...edit })), 'team');

function sinceAfter(edit: LockPolicySpec, generation = 2): string | undefined {
  const status = { lastValid: { generation: 1, spec: JSON.stringify(original) } };
  return checksSinceOf(
    { ...team({ ...original, ...edit }), generation },
    { metadata: { creationTimestamp: createdAt }, status },
  );
}

describe('the week of evidence', () => {
  it.each<[string, LockPolicySpec]>([
    ['the policy gets another message', { message: 'ask somebody else' }],
    ['a condition gets another message', { conditions: [{ ...named, message: 'name it' }, held] }],
    ['a condition gets its first message', { conditions: [worded, { ...held, message: 'hold it' }] }],
    ['a condition loses its message', { conditions: [named, held] }],
  ])('goes on if %s', (_, edit) => {
    expect(sinceAfter(edit)).toBe(createdAt);
    expect(hashAfter(edit)).toBe(hashAfter({}));
  });

  it.each<[string, LockPolicySpec]>([
    ['a condition gets another expression', { conditions: [worded, { ...held, expression: '!after.held' }] }],
    ['a condition is added', { conditions: [worded, held, { name: 'never', expression: 'false' }] }],
    ['a condition is removed', { conditions: [worded] }],
    ['a setting changes', { tolerance: '2s' }],
    ['a setting is added', { leaseDuration: { max: '60s' } }],
    ['the policy matches other locks', { match: { names: ['orders'] } }],
  ])('restarts if %s', (_, edit) => {
    expect(sinceAfter(edit)).toBeUndefined();
    expect(hashAfter(edit)).not.toBe(hashAfter({}));
  });

  it('restarts if the status has missed a version of the policy', () =>
    expect(sinceAfter({}, 3)).toBeUndefined());
});
