import { expect, it } from 'vitest';
import { desiredWebhookConfiguration } from '../../../../../src/webhook/registration/webhook-configuration.ts';
import { readPolicies } from '../../../../../src/inspect/cluster/reading/policies.ts';
import type { Enforcement } from '../../../../../src/core/reasons.ts';
import { clusterPerTest, type Cluster } from '../../../../support/inspect/cluster.ts';
import { ownWebhookConfigurationApiPath } from '../../../../support/paths.ts';
import { policyToEdit } from '../../../../../src/inspect/cluster/snapshot/loaded-policies.ts';
import { defaultRemedyInSource } from '../../../../../src/inspect/cluster/checks/enforce-step.ts';

let cluster: Cluster;
clusterPerTest((started) => (cluster = started));

it.each<[Enforcement | undefined, string | undefined, Enforcement]>([
  [undefined, undefined, 'Deny'],
  ['Audit', undefined, 'Audit'],
  ['Audit', 'Deny', 'Deny'],
  ['Deny', 'Warn', 'Warn'],
])('with the flag %s and the label %s, the default enforcement is %s', async (flag, label, expected) => {
  const classes = { renewals: 'skip', unguarded: [], special: [] } as const;
  const configuration = desiredWebhookConfiguration({
    address: { kind: 'url', url: 'https://127.0.0.1/validate' },
    caBundle: '',
    leases: classes,
    records: classes,
    notLocks: [],
    ownNamespace: 'own',
    ...(flag !== undefined && { enforcement: flag }),
  });
  cluster.objects.set(ownWebhookConfigurationApiPath, { ...configuration });
  const labels = label === undefined ? {} : { 'lockwarden.dev/enforcement': label };
  const metadata = { name: 'own', uid: 'own', resourceVersion: '1', labels };
  cluster.lists.set('/api/v1/namespaces', [{ metadata }]);
  const { store } = await readPolicies(cluster.server.client, null, 'own');
  expect(store.enforcement).toBe(expected);
});

const inManifests = 'remove the component audit-only, or the label lockwarden.dev/enforcement';
const byArgo = { annotations: { 'argocd.argoproj.io/tracking-id': 'platform:/Namespace:own/own' } };

it.each([
  [
    'argocd-controller',
    byArgo,
    `set auditOnly to false in the source of Argo CD’s Application platform (without the chart, ${inManifests})`,
  ],
  ['kustomize-controller', {}, `${inManifests}, from the source of Flux’s Kustomization`],
  [
    'helm',
    { annotations: { 'meta.helm.sh/release-name': 'main' } },
    'set auditOnly to false in the values of Helm’s release main',
  ],
  ['kubectl-label', byArgo, null],
  ['kubectl-client-side-apply', {}, null],
])('names where to remove a label that %s has set', async (manager, marks, edit) => {
  const fieldsV1 = { 'f:metadata': { 'f:labels': { 'f:lockwarden.dev/enforcement': {} } } };
  const labels = { 'lockwarden.dev/enforcement': 'Audit' };
  const metadata = { name: 'own', uid: 'own', resourceVersion: '1', labels, ...marks };
  cluster.lists.set('/api/v1/namespaces', [
    { metadata: { ...metadata, managedFields: [{ manager, fieldsV1 }] } },
  ]);
  expect(defaultRemedyInSource(await readPolicies(cluster.server.client, null, 'own'), 'own')).toBe(edit);
});

it('names where to remove the flag, and where to edit a policy', async () => {
  const labels = { 'helm.toolkit.fluxcd.io/name': 'main' };
  cluster.objects.set(ownWebhookConfigurationApiPath, { metadata: { name: 'lockwarden', labels } });
  cluster.lists.set('/apis/lockwarden.dev/v1alpha1/clusterlockpolicies', [
    { metadata: { name: 'synced', uid: 'a', resourceVersion: '1', labels }, spec: {} },
    { metadata: { name: 'applied', uid: 'b', resourceVersion: '1' }, spec: {} },
  ]);
  const policies = await readPolicies(cluster.server.client, null, 'own');
  const place = 'the values of Flux’s HelmRelease main';
  expect(defaultRemedyInSource(policies, 'own')).toBe(`remove --enforcement from ${place}`);
  expect(policies.statuses.map(({ policy }) => policyToEdit(policies, policy))).toEqual([
    'clusterlockpolicy/applied',
    `clusterlockpolicy/synced (in ${place})`,
  ]);
});
