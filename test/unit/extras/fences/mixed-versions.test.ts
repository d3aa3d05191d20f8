/** While a fence changes, an API server may pair the policy of one version with the bindings of another. */
import { expect, test } from 'vitest';
import { objectAt } from '../../../../src/general/json.ts';
import type { LockFence } from '../../../../src/extras/fences/api.ts';
import { fenceObjects } from '../../../../src/extras/fences/objects.ts';
import { rejectingPairs } from '../../features/support/mixes.ts';
import { fence } from '../../../support/extras/fences/fence.ts';
import { leaseOf } from './support/lease.ts';

const leader = 'operator-7d4b9c8f6d-x2x4z';
const standby = 'operator-7d4b9c8f6d-b5n6m';
const lock = leaseOf('operator', leader, Date.UTC(2026, 0, 1));

function writeOf(pod: string, kind: string) {
  const extra = { 'authentication.kubernetes.io/pod-name': [pod] };
  const userInfo = { username: 'system:serviceaccount:team:operator', extra };
  return { kind, namespace: 'shop', name: 'x', object: { metadata: {} }, oldObject: null, userInfo };
}

const old = fenceObjects(fence, 'lockwarden-system');

test.each<[string, Partial<LockFence>]>([
  ['in one namespace', { writes: [...fence.writes, { resources: ['secrets'], namespaces: ['team'] }] }],
  ['for auditing', { writes: [...fence.writes, { resources: ['secrets'] }], enforcement: 'Audit' }],
])('if Secrets are added or removed %s, no mix rejects what both versions allow', (_, change) => {
  const versions = { old, new: fenceObjects({ ...fence, ...change }, 'lockwarden-system') };
  expect(rejectingPairs(versions, writeOf(standby, 'Secret'), lock)).toEqual([]);
  expect(rejectingPairs(versions, writeOf(leader, 'ConfigMap'), lock)).toEqual([]);
  expect(rejectingPairs(versions, writeOf(standby, 'ConfigMap'), lock)).toContain('new policy, old binding');
});

test('a fence rejects nothing without its lock, or with a binding that names none', () => {
  const unbound = old.map((each) => ({ ...each, spec: { ...objectAt(each, 'spec'), paramRef: {} } }));
  expect(rejectingPairs({ old }, writeOf(standby, 'ConfigMap'), null)).toEqual([]);
  expect(rejectingPairs({ unbound }, writeOf(standby, 'ConfigMap'), lock)).toEqual([]);
});
