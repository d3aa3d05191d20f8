import { expect, it } from 'vitest';
import type { LabelSelector } from '../../../../src/kube-client/objects.ts';
import { editedFieldOf, foreignNamespaceOf } from '../../../../src/features/stand-in/bindings.ts';
import { shippedBindings, confining, withSpec, matching, except } from './shipped.ts';

const own = 'lockwarden-system';
const [rule] = confining.spec!.matchResources!.resourceRules!;

it('the bindings of the manifests are not taken for edited ones', () =>
  expect(shippedBindings.map((each) => editedFieldOf(each, own))).toEqual([null, null]));

it.each([
  { apiGroups: ['apps'] },
  { apiVersions: ['v1beta1'] },
  { resources: ['leasecandidates'] },
  { scope: 'Cluster' },
])('a binding is edited if only %j keeps its rule from matching Leases', (changed) =>
  expect(editedFieldOf(matching({ resourceRules: [{ ...rule!, ...changed }] }), own)).toBe('resourceRules'),
);

it.each<LabelSelector>([
  { matchExpressions: [except('kube-system'), except('shop')] },
  { matchExpressions: [{ ...except('kube-system'), key: 'team' }] },
  { matchExpressions: [{ ...except('kube-system'), operator: 'In' }] },
  { matchExpressions: [except('kube-system')], matchLabels: { team: 'shop' } },
])('a binding is edited if a part of its selector leaves out more namespaces: %j', (namespaceSelector) =>
  expect(editedFieldOf(matching({ namespaceSelector }), own)).toBe('namespaceSelector'),
);

it('a binding is edited if it looks for the heartbeat in another namespace', () =>
  expect(editedFieldOf(confining, 'other')).toBe('paramRef'));

it('a binding belongs to another namespace only if it looks for the heartbeat there', () => {
  expect(foreignNamespaceOf(confining, 'other')).toBe(own);
  expect(
    foreignNamespaceOf(withSpec({ paramRef: { name: 'settings', namespace: own } }), 'other'),
  ).toBeNull();
});
