import { expect, it } from 'vitest';
import {
  ownWebhookConfigurationApiPath,
  desiredWebhookConfiguration,
} from '../../../../src/webhook/registration/webhook-configuration.ts';
import { readPolicies } from '../../../../src/inspect/cluster/policies.ts';
import type { Enforcement } from '../../../../src/core/reasons.ts';
import { clusterPerTest, type Cluster } from '../support/cluster.ts';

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
