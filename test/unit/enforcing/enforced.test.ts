import { describe, expect, it } from 'vitest';
import { builtInDefaults } from '../../../src/core/settings.ts';
import { enforcedLockOf } from '../../../src/enforcing/enforced.ts';
import {
  namespaceNameLabel,
  type LabelSelectorRequirement,
  type PolicyNamespaceSelector,
} from '../../../src/policy/selector.ts';
import type { PolicyStore } from '../../../src/policy/store.ts';
import { cluster, lock, storeWith } from '../../support/policy/policies.ts';

const matchLabels = { purpose: 'preview' };
const requirements: LabelSelectorRequirement[] = [
  { key: 'tier', operator: 'In', values: ['gold', 'silver'] },
  { key: 'stage', operator: 'NotIn', values: ['production'] },
  { key: 'branch', operator: 'Exists' },
  { key: 'frozen', operator: 'DoesNotExist' },
];

const selecting = (namespaceSelector: PolicyNamespaceSelector): PolicyStore =>
  storeWith(cluster('previews', { match: { namespaceSelector }, tolerance: '7s' }));

const toleranceMsIn = (store: PolicyStore, named = 'clusterlockpolicy/previews') =>
  enforcedLockOf(store, lock, null, [], named)?.settings.toleranceMs;

describe('a lock in a deleted namespace', () => {
  it.each<PolicyNamespaceSelector>([
    { matchLabels },
    ...requirements.map((each) => ({ matchExpressions: [each] })),
    { matchLabels, matchExpressions: requirements },
    { matchExpressions: [{ key: namespaceNameLabel, operator: 'In', values: ['other', lock.namespace] }] },
  ])('keeps the policy that its records name, with the selector %j', (selector) =>
    expect(toleranceMsIn(selecting(selector))).toBe(7_000),
  );

  it.each<[string, LabelSelectorRequirement[]]>([
    [
      'In and Exists',
      [
        { key: 'tier', operator: 'In', values: ['a'] },
        { key: 'tier', operator: 'Exists' },
      ],
    ],
    [
      'In and NotIn',
      [
        { key: 'tier', operator: 'In', values: ['a', 'b'] },
        { key: 'tier', operator: 'NotIn', values: ['a'] },
      ],
    ],
    [
      'In twice',
      [
        { key: 'tier', operator: 'In', values: ['a', 'b'] },
        { key: 'tier', operator: 'In', values: ['c', 'b'] },
      ],
    ],
    [
      'Exists and NotIn',
      [
        { key: 'tier', operator: 'Exists' },
        { key: 'tier', operator: 'NotIn', values: [''] },
      ],
    ],
  ])('keeps a policy that has %s for one label', (_, matchExpressions) => {
    for (const each of [matchExpressions, matchExpressions.toReversed()])
      expect(toleranceMsIn(selecting({ matchExpressions: each }))).toBe(7_000);
  });

  it('does not get the labels of a policy that its records do not name', () =>
    expect(toleranceMsIn(selecting({ matchLabels }), 'clusterlockpolicy/other')).toBe(
      builtInDefaults.toleranceMs,
    ));

  it('loses a policy that now selects another namespace by its name', () =>
    expect(toleranceMsIn(selecting({ matchLabels: { [namespaceNameLabel]: 'other' } }))).toBe(
      builtInDefaults.toleranceMs,
    ));
});

it('a lock loses its policy if its namespace still exists, but without the label', () => {
  const store = selecting({ matchLabels });
  store.putNamespace(lock.namespace, {});
  expect(toleranceMsIn(store)).toBe(builtInDefaults.toleranceMs);
});
