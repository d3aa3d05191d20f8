/** What old manifests and `kubectl delete -f` do to a running installation. */
import { expect, test, vi } from 'vitest';

import { listAt, textAt } from '../../src/general/json.ts';
import { objectsWith } from '../../tools/render.ts';
import { failureOf } from '../support/kube-client/cluster.ts';
import { Installation, patience } from './support/installation.ts';
import { Applier, describeObject } from './support/manifests.ts';
import { createPolicy, findObject, getObject, ownNamespace } from './support/requests.ts';

const home = `/api/v1/namespaces/${ownNamespace}`;
const enforced = `${home}/configmaps/lockwarden-enforced`;

test('a return to audit-only is reported, also by new replicas, until it is accepted', async () => {
  await using installation = await Installation.start();
  const { client } = installation.cluster;
  const warningsOfLabel = async (path: string, value: string | null) => {
    const body = { metadata: { labels: { 'lockwarden.dev/enforcement': value } } };
    const contentType = 'application/merge-patch+json';
    return (await client.request({ method: 'PATCH', path, contentType, body })).warnings;
  };
  await vi.waitFor(async () => expect(await findObject(client, enforced)).not.toBeNull(), patience);

  await installation.killReplicas();
  expect(await warningsOfLabel('/api/v1/namespaces/default', 'Audit')).toEqual([]);
  expect(await warningsOfLabel(home, 'Deny')).toEqual([]);
  expect(await warningsOfLabel(home, null)).toEqual([]);
  expect(await warningsOfLabel(home, 'Warn')).toEqual([expect.stringContaining('stops rejecting thefts')]);
  expect(await warningsOfLabel(home, 'Audit')).toEqual([]);

  const [replica] = await installation.replicas.start(1);
  const { process } = replica!;
  expect(await process.untilLine('enforcement dropped')).toMatchObject({ enforcement: 'Audit' });
  expect((await process.get('/metrics')).text).toContain('\nlockwarden_enforcement_dropped 1\n');
  const reasons = async () =>
    listAt(await getObject(client, `${home}/events`), 'items').map((each) => textAt(each, 'reason'));
  await expect.poll(reasons, patience).toContain('EnforcementDropped');

  await client.request({ method: 'DELETE', path: enforced });
  await process.untilLine('drop of enforcement accepted');
  expect((await process.get('/metrics')).text).toContain('\nlockwarden_enforcement_dropped 0\n');
});

test('no way to delete a CRD of lockwarden passes', async () => {
  await using installation = await Installation.start();
  const { client } = installation.cluster;
  const policy = await createPolicy(client, { name: 'ours', namespace: 'default' }, {});
  const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
  for (const path of [`${crds}/lockpolicies.lockwarden.dev`, `${crds}/lockfences.lockwarden.dev`, crds])
    expect((await failureOf(client.request({ method: 'DELETE', path })))?.message).toContain(
      'Run `lockwarden uninstall` instead',
    );
  expect(await findObject(client, policy)).not.toBeNull();

  const foreign = {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: 'lockpolicies.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Cluster',
      names: { kind: 'LockPolicy', plural: 'lockpolicies' },
      versions: [
        { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } },
      ],
    },
  };
  await new Applier(client).apply(foreign);
  await new Applier(client).delete(foreign);
});

test.each([[[]], [['fences']]])('with %j, kubectl reaches each CRD before its guard', async (components) => {
  const objects = await objectsWith(components);
  const lastCrd = objects.findLastIndex(({ kind }) => kind === 'CustomResourceDefinition');
  const [policy, binding] = objects.slice(lastCrd + 1);
  const original = objects.find(
    (each) => describeObject(each) === 'ValidatingAdmissionPolicy/lockwarden-keep-policies',
  );
  expect(policy?.['spec']).toEqual(original?.['spec']);
  expect(textAt(binding, 'spec', 'policyName')).toBe(textAt(policy, 'metadata', 'name'));
});
