import { expect, test } from 'vitest';
import { overrideWarnings } from '../../../../src/commands/install/overrides.ts';
import { addOnPolicy } from '../../../../src/policy/add-ons.ts';
import { enforcementLabel } from '../../../../src/policy/built-in.ts';
import { cluster, ownNamespace, storeWith } from '../../policy/policies.ts';

const namespaces = ['kube-system'];
const match = { namespaces, names: ['kube-scheduler'] };
const components = [cluster('add-ons', addOnPolicy.spec), cluster('control-plane-guard', { match })];
const observe = cluster('observe', { match: { namespaces }, enforcement: 'Audit' });
const denying = cluster('control-plane-guard', { match, enforcement: 'Deny' });

test.each([
  ['the components alone', 'Deny', components, []],
  ['the components alone', 'Audit', components, []],
  ['an observer alone', 'Deny', [observe], []],
  ['an observer too', 'Audit', [...components, observe], []],
  [
    'an observer too',
    'Deny',
    [...components, observe],
    [/observe .* add-ons are not/, /observe .* plane are not/],
  ],
  ['a guard that says Deny', 'Deny', [denying, observe], []],
  ['a guard that says Deny', 'Audit', [denying], [/control-plane-guard .* still rejected/]],
])('install warns only of a real override: %s under %s', (_, enforcement, policies, warnings) => {
  const store = storeWith(...policies);
  store.putNamespace(ownNamespace, { [enforcementLabel]: enforcement });
  expect(overrideWarnings(store)).toEqual(warnings.map((each): unknown => expect.stringMatching(each)));
});
