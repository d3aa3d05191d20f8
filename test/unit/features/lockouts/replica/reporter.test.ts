import { expect, it } from 'vitest';
import { outdatedLockoutKeys } from '../../../../../src/features/lockouts/lockout.ts';

it('the keys of replicas that ended during a lockout are removed later', () => {
  const report = (refusedAtMs: number) =>
    JSON.stringify([{ lock: 'lease/a/b', requester: 'r', reason: '', policy: '', refusedAtMs }]);
  const data = { dead: report(0), live: report(590_000), damaged: '[' };
  expect(outdatedLockoutKeys({ data }, 600_000)).toEqual(['dead', 'damaged']);
});
