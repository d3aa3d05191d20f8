import { expect, it } from 'vitest';
import { canarySettings, isCanaryProbe } from '../../../../src/core/names/canary.ts';
import type { LockWrite } from '../../../../src/core/lock.ts';
import { builtInDefaults } from '../../../../src/core/settings.ts';

const attempt: LockWrite = {
  operation: 'UPDATE',
  lock: { kind: 'Lease', namespace: 'own', name: 'lockwarden-canary' },
  before: null,
  after: null,
  requester: { username: 'u', groups: [], pod: null },
  dryRun: true,
};

it.each<[string, Partial<LockWrite>]>([
  ['a write that is to be stored', { dryRun: false }],
  ['a creation', { operation: 'CREATE' }],
  ['a deletion', { operation: 'DELETE' }],
  ['another lock', { lock: { ...attempt.lock, name: 'lockwarden' } }],
  ['a lock of that name elsewhere', { lock: { ...attempt.lock, namespace: 'team' } }],
  ['an object of that name of another kind', { lock: { ...attempt.lock, kind: 'ConfigMap' } }],
])('%s is not a canary request', (_, change) =>
  expect(isCanaryProbe({ ...attempt, ...change }, 'own')).toBe(false),
);

it('a dry-run update is a canary request, and is checked by the defaults under its own policy name', () => {
  expect(isCanaryProbe(attempt, 'own')).toBe(true);
  const enforcement = { ...builtInDefaults.enforcement, HandedOn: 'Deny', DeadHolderTakeover: 'Deny' };
  expect(canarySettings).toEqual({ ...builtInDefaults, policy: 'built-in canary', enforcement });
});
