/** Which writes a real API server sends to the webhook under `--inspect-renewals`. */
import { expect, inject, onTestFinished, test, vi } from 'vitest';

import { textAt } from '../../src/general/json.ts';
import { createKubeClient } from '../../src/kube-client/client.ts';
import { loadKubeconfig } from '../../src/kube-client/login/kubeconfig.ts';
import { selectNamespaces } from '../../src/webhook/registration/admission-objects.ts';
import { desiredWebhookConfiguration } from '../../src/webhook/registration/webhook-configuration.ts';
import { microTime, Namespace } from '../support/kube-client/cluster.ts';
import { startCountingWebhook } from '../support/kube-client/counting-webhook.ts';
import { patience } from './support/installation.ts';
import { configurationsPath } from './support/requests.ts';

test.for([
  ['team', 1],
  ['openshift', 0],
] as const)('a renewal in a namespace of %s causes %i calls, and a takeover one', async ([prefix, calls]) => {
  const name = `${prefix}-renewals-${process.pid}`;
  const client = createKubeClient(loadKubeconfig({ file: inject('kubeconfig') }));
  onTestFinished(() => client.close());
  const webhook = await startCountingWebhook();
  onTestFinished(() => webhook.close());
  const inspecting = { unguarded: [], renewals: 'inspect', special: [] } as const;
  const desired = desiredWebhookConfiguration({
    address: { kind: 'url', url: webhook.url },
    caBundle: webhook.caBundle,
    ownNamespace: 'lockwarden-system',
    notLocks: [],
    leases: inspecting,
    records: inspecting,
  });
  // Other tests share the API server. Under `Fail`, an error in a condition rejects the write.
  const changes = { namespaceSelector: selectNamespaces('In', [name]), failurePolicy: 'Fail' };
  const webhooks = desired.webhooks.slice(0, 2).map((each) => ({ ...each, ...changes }));
  const body = { ...desired, metadata: { name }, webhooks };
  await client.request({ method: 'POST', path: configurationsPath, body });
  onTestFinished(async () => {
    await client.request({ method: 'DELETE', path: `${configurationsPath}/${name}` });
  });

  const namespace = await Namespace.create(client, name);
  // The API server first tries a patch on its cached object. If that is outdated, it calls the webhook twice.
  const untilCached = async (): Promise<void> => {
    const path = `/apis/coordination.k8s.io/v1/namespaces/${name}/leases/scheduler`;
    const stored = await client.request({ method: 'GET', path });
    const resourceVersion = textAt(stored.body, 'metadata', 'resourceVersion');
    await client.request({ method: 'GET', path, query: { resourceVersion } });
  };
  const callsFor = async (holderIdentity: string): Promise<number> => {
    webhook.take();
    const spec = { holderIdentity, leaseDurationSeconds: 15, renewTime: microTime() };
    await namespace.patch('leases', 'scheduler', 'apply', { spec });
    await untilCached();
    return webhook.take().length;
  };
  let holders = 0;
  await vi.waitFor(async () => expect(await callsFor(`holder-${(holders += 1)}`)).toBe(1), patience);
  expect(await callsFor(`holder-${holders}`)).toBe(calls);
  expect(await callsFor('thief')).toBe(1);
});
