import { expect, it } from 'vitest';
import { beforeDeleting, ownerOf } from '../../../src/kube-client/owner.ts';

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
