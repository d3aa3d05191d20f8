import { expect, test } from 'vitest';
import { isAddOnLock } from '../../../src/policy/add-ons.ts';

test.each([
  ['leader-election-controller', false],
  ['cert-manager-controller', true],
])('whether %s in kube-system belongs to an add-on: %s', (name, isAddOn) =>
  expect(isAddOnLock({ namespace: 'kube-system', name })).toBe(isAddOn),
);
