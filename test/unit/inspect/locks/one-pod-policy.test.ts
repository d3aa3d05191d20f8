import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { onePodPolicyYaml } from '../../../../src/inspect/locks/one-pod-policy.ts';
import { jsonValueAt, textAt } from '../../../../src/general/json.ts';
import { PolicyStore } from '../../../../src/policy/store.ts';
import type { LockPolicySpec } from '../../../../src/policy/api.ts';
import { storeWith, team } from '../../../support/policy/policies.ts';
import { find } from '../../../support/features/lint.ts';
import { orders } from '../../../support/inspect/leases.ts';

it('the policy covers one lock, and is not proposed again once it is in force', () => {
  const store = new PolicyStore('own');
  const document: unknown = parse(onePodPolicyYaml(orders, store) ?? '');
  expect(document).toMatchObject({ kind: 'LockPolicy', metadata: { namespace: 'team' } });
  const ref = { kind: 'LockPolicy', namespace: 'team', name: textAt(document, 'metadata', 'name') } as const;
  expect(store.put({ ref, generation: 1, spec: jsonValueAt(document, 'spec') }).ok).toBe(true);
  expect(store.effectiveFor(orders)?.renewals).toBe('inspect');
  expect(store.effectiveFor({ ...orders, name: 'other' })?.renewals).toBe('skip');
  expect(onePodPolicyYaml(orders, store)).toBeNull();
});

it('lints clean', () => {
  const text = onePodPolicyYaml(orders, new PolicyStore('own'));
  expect(text).toContain('DuplicateIdentity');
  expect(find(text ?? '')).toEqual([]);
});

it('is proposed for a lock whose renewals are only inspected', () => {
  const store = new PolicyStore('own');
  const ref = { kind: 'ClusterLockPolicy', namespace: '', name: 'all' } as const;
  store.put({ ref, generation: 1, spec: { inspectRenewals: true } });
  expect(onePodPolicyYaml(orders, store)).toContain('DuplicateIdentity');
});

it.each([
  ['own', 'orders'],
  ['kube-system', 'kube-scheduler'],
])('is not proposed for %s/%s, where it has no effect', (namespace, name) =>
  expect(onePodPolicyYaml({ ...orders, namespace, name }, new PolicyStore('own'))).toBeNull(),
);

it.each<[LockPolicySpec, boolean]>([
  [{ profile: 'Strict' }, false],
  [{ match: { names: ['other'] }, rules: [{ reason: 'TransitionsOdd', enforcement: 'Deny' }] }, false],
  [{ profile: 'Strict', match: { names: ['orders'] } }, true],
  [{ profile: 'Strict', inspectRenewals: true }, true],
  [{ enforcement: 'Deny' }, true],
])('is proposed only if no other leader would meet new rejections: beside %j, %s', (spec, isProposed) =>
  expect(onePodPolicyYaml(orders, storeWith(team(spec))) !== null).toBe(isProposed),
);
