import { expect, it } from 'vitest';
import { beforeDeleting, installerOf, ownerOf } from '../../../src/kube-client/owner.ts';

it.each([
  [
    { 'kustomize.toolkit.fluxcd.io/name': 'apps' },
    'First pause the sync of Flux, which would undo the deletion. ',
  ],
  [
    { 'argocd.argoproj.io/instance': 'apps' },
    'First pause the sync of Argo CD, which would undo the deletion. ',
  ],
  [{ 'app.kubernetes.io/managed-by': 'Helm' }, ''],
  [{}, ''],
])('warns of a sync before the deletion of an object with %j', (labels, sentence) =>
  expect(beforeDeleting(ownerOf({ metadata: { labels } }))).toBe(sentence),
);

it('takes the label of lockwarden’s own manifests for no tool', () =>
  expect(ownerOf({ metadata: { labels: { 'app.kubernetes.io/managed-by': 'lockwarden' } } })).toBeNull());

it.each([
  ['Namespace', undefined],
  ['Database', 'An operator'],
])('takes an owner of the kind %s for the manager %s', (kind, name) =>
  expect(ownerOf({ metadata: { ownerReferences: [{ kind, name: 'a' }] } })?.name).toBe(name),
);

it('keeps an "its" in the name of the owning object', () => {
  const owner = ownerOf({ metadata: { ownerReferences: [{ kind: 'Database', name: 'its-orders' }] } });
  expect(owner?.source).toBe('the Database its-orders, if that has such a setting');
});

const managedBy = 'app.kubernetes.io/managed-by';
const selector = { 'f:spec': { 'f:selector': {} } };
const template = { 'f:spec': { 'f:template': {} } };
const label = { 'f:metadata': { 'f:labels': { [`f:${managedBy}`]: {} } } };
const applied = {
  'f:metadata': { 'f:annotations': { 'f:kubectl.kubernetes.io/last-applied-configuration': {} } },
};

it.each([
  [
    'a policy has edited the template',
    { lockwarden: selector, 'background-controller': template },
    {},
    undefined,
  ],
  [
    'a policy has named a team',
    { lockwarden: selector, policy: label },
    { [managedBy]: 'platform' },
    undefined,
  ],
  [
    'a policy has named a team at admission',
    { lockwarden: selector },
    { [managedBy]: 'platform' },
    undefined,
  ],
  [
    'a tool has created it with its label',
    { tk: { ...selector, ...label } },
    { [managedBy]: 'tanka' },
    'tanka',
  ],
  ['Helm has adopted it', { lockwarden: selector, 'kubectl-label': label }, { [managedBy]: 'Helm' }, 'Helm'],
  ['Helm has created it', { helm: selector }, {}, 'Helm'],
  ['Flux has created it', { 'kustomize-controller': selector }, {}, 'Flux'],
  ['Argo CD has created it', { 'argocd-controller': selector }, {}, 'Argo CD'],
  ['Argo CD has adopted it', { lockwarden: selector, 'argocd-controller': applied }, {}, 'Argo CD'],
  ['Terraform has created it', { Terraform: selector }, {}, 'Terraform'],
])('knows the installer of a Deployment if %s', (_, fields, labels, name) => {
  const managedFields = Object.entries<object>(fields).map(([manager, fieldsV1]) => ({ manager, fieldsV1 }));
  expect(installerOf({ metadata: { labels, managedFields } }, ['spec', 'selector'])?.name).toBe(name);
});
