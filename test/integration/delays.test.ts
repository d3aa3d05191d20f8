/** How soon the stand-in and the webhook follow a change. The API server then compiles their CEL, which is slow beside other tests. */
// @module-tag trial
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import type { JsonObject } from '../../src/general/json.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import { standInPolicyNames } from '../../src/webhook/replica/names.ts';
import { objectsIn } from '../../tools/render.ts';
import { read } from '../project/style/tree.ts';
import { admissionObjectPathOf } from '../support/paths.ts';
import { configurationPath } from './support/authority.ts';
import { startCluster } from './support/cluster.ts';
import { Applier, kubeconfigOfServiceAccount } from './support/manifests.ts';
import { ReplicaSet } from './support/replica-set.ts';
import { findObject, mergePatch } from './support/requests.ts';
import { untilCalled } from './support/serve-process.ts';
import { patience, policyNamed, untilAll } from './support/stand-in-objects.ts';
import { logDuration } from './support/timing.ts';

const install = objectsIn(read('manifests/install.yaml'));
const policies = '/apis/lockwarden.dev/v1alpha1/clusterlockpolicies';
const takeovers = admissionObjectPathOf(policyNamed(standInPolicyNames.locks));

let controlPlane: ControlPlane;
let client: KubeClient;
let replicas: ReplicaSet;

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  const applier = new Applier(client);
  for (const object of install) await applier.apply(object);
  const kubeconfig = await kubeconfigOfServiceAccount(controlPlane, client);
  replicas = await ReplicaSet.create({ kubeconfig, client, withNamespace: false });
  await replicas.start(2);
  await replicas.untilReady();
  await untilCalled(client);
  await untilAll(client, 'active');
  // NB: while a CRD is less than five seconds old, the API server delays each creation by two seconds.
  await sleep(5_000);
});

afterAll(async () => {
  await replicas.close();
  client.close();
  await controlPlane.stop();
});

/** Writes a policy, and returns the milliseconds until the stand-in reflects it. */
async function timePolicyChange(
  name: string,
  settings: JsonObject,
  isReflected: (text: string) => boolean,
): Promise<number> {
  const spec = { match: { namespaces: ['*'] }, ...settings };
  const body = { apiVersion: 'lockwarden.dev/v1alpha1', kind: 'ClusterLockPolicy', metadata: { name }, spec };
  const exists = (await findObject(client, `${policies}/${name}`)) !== null;
  const beganAt = performance.now();
  if (exists) await mergePatch(client, `${policies}/${name}`, body);
  else await client.request({ method: 'POST', path: policies, body });
  await vi.waitUntil(async () => isReflected(JSON.stringify(await findObject(client, takeovers))), patience);
  return performance.now() - beganAt;
}

test('the stand-in follows policy changes within two seconds, and is inert if nothing is enforced', async () => {
  const slowestMs = Math.max(
    await timePolicyChange('tolerant', { tolerance: '7s' }, (text) => text.includes('7000')),
    await timePolicyChange('tolerant', { tolerance: '9s' }, (text) => text.includes('9000')),
    await timePolicyChange('lenient', { enforcement: 'Audit' }, (text) => !text.includes('validations')),
  );
  logDuration('the stand-in followed', slowestMs);
  expect(slowestMs).toBeLessThan(2_000);
  await untilAll(client, 'inert');
  for (const name of ['lenient', 'tolerant'])
    await client.request({ method: 'DELETE', path: `${policies}/${name}` });
  await untilAll(client, 'active');
});

test('a deleted webhook configuration works within five seconds after it is applied again', async () => {
  await client.request({ method: 'DELETE', path: configurationPath });
  await Promise.all(replicas.replicas.map(({ process }) => process.untilLine('lockwarden turned off')));
  const beganAt = performance.now();
  await new Applier(client).apply(install.find(({ kind }) => kind === 'ValidatingWebhookConfiguration')!);
  await untilCalled(client);
  const tookMs = performance.now() - beganAt;
  logDuration('the webhook was called again', tookMs);
  expect(tookMs).toBeLessThan(5_000);
});
