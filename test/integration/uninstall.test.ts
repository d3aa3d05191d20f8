/** `lockwarden uninstall` beside a replica that keeps running. No controller runs here, except the sandbox's for namespaces. */
import { expect, test } from 'vitest';

import { runNamespaceController } from '../../src/sandbox/namespace-controller.ts';
import { listAt } from '../../src/general/json.ts';
import { Installation } from './support/installation.ts';
import { createPolicy, findObject, getObject, mergePatch, nameOf, ownNamespace } from './support/requests.ts';

const home = `/api/v1/namespaces/${ownNamespace}`;
const admission = '/apis/admissionregistration.k8s.io/v1';

test('it removes a running installation, and keeps what others own', async () => {
  await using installation = await Installation.start();
  const { client, controlPlane } = installation.cluster;
  const post = (path: string, body: object) => client.request({ method: 'POST', path, body });
  const namesAt = async (path: string) => listAt(await getObject(client, path), 'items').map(nameOf);

  const lock = await installation.hold('default');
  const policy = await createPolicy(
    client,
    { name: 'closed', namespace: 'default' },
    { failurePolicy: 'Fail' },
  );
  await post('/apis/lockwarden.dev/v1alpha1/namespaces/default/lockfences', {
    apiVersion: 'lockwarden.dev/v1alpha1',
    kind: 'LockFence',
    metadata: { name: 'orders' },
    spec: {
      lock,
      candidates: { serviceAccount: 'orders' },
      writes: [{ resources: ['configmaps'] }],
    },
  });
  await expect
    .poll(() => namesAt(`${admission}/validatingadmissionpolicies`), { timeout: 60_000 })
    .toContain('lockwarden-fence-default.orders');
  await post(`${home}/secrets`, { metadata: { name: 'registry' } });
  await mergePatch(client, home, { metadata: { labels: { 'lockwarden.dev/enforcement': 'Deny' } } });
  await installation.untilRejected('default', lock, 'lockwarden');

  const unasked = await installation.lockwarden('uninstall');
  expect(unasked).toMatchObject({ code: 2, stderr: expect.stringContaining('give --yes') as string });

  const { code, stdout, stderr } = await installation.lockwarden('uninstall', '--yes');
  expect(code, stdout + stderr).toBe(0);
  expect(stdout).toContain('because it also has secrets/registry\n');
  expect(await installation.steal('default', lock)).toBeNull();
  expect(await namesAt(`${admission}/validatingadmissionpolicies`)).toEqual(['lockwarden-anchor']);
  expect(await namesAt(`${admission}/validatingadmissionpolicybindings`)).toEqual(['lockwarden-anchor']);
  expect(await namesAt(`${home}/secrets`)).toEqual(['registry']);
  expect(await namesAt(`${home}/configmaps`)).toEqual([]);
  expect(await namesAt(`/apis/coordination.k8s.io/v1/namespaces/${ownNamespace}/leases`)).toEqual([]);
  for (const path of [policy, '/apis/lockwarden.dev/v1alpha1/namespaces/default/lockfences/orders'])
    expect(listAt(await getObject(client, path), 'status', 'conditions')).toMatchObject([
      { type: 'Ready', status: 'False', reason: 'Uninstalled' },
    ]);
  expect(await getObject(client, home)).not.toHaveProperty([
    'metadata',
    'labels',
    'lockwarden.dev/enforcement',
  ]);

  await installation.killReplicas();
  await client.request({ method: 'DELETE', path: `${home}/secrets/registry` });
  await installation.applyManifests();
  const done = new AbortController();
  const controller = runNamespaceController(client, controlPlane.kubeconfig, done.signal);
  const all = await installation.lockwarden('uninstall', '--yes', '--delete-policies');
  done.abort();
  await controller;
  expect(all.code, all.stdout + all.stderr).toBe(0);
  expect(await findObject(client, home)).toBeNull();
  expect(await namesAt('/apis/apiextensions.k8s.io/v1/customresourcedefinitions')).toEqual([]);
});
