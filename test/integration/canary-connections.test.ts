/**
 * An API server keeps a pool of connections for each path of a Service, so the canary must use the path of the calls for locks. With
 * `--webhook-url` all paths share one pool, so this test registers the Service, and a tunnel leads to the replica.
 */
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';

import { getOrThrow } from '../../src/kube-client/requests.ts';
import { freePorts } from '../../src/sandbox/free-port.ts';
import {
  hasWithdrawnEntries,
  webhookConfigurationPlace,
} from '../../src/webhook/registration/webhook-configuration.ts';
import { objectsIn } from '../../tools/render.ts';
import { read } from '../project/style/tree.ts';
import { failureOf, microTime, Namespace } from '../support/kube-client/cluster.ts';
import { startCluster } from './support/cluster.ts';
import { patience } from './support/installation.ts';
import { Applier, kubeconfigOfServiceAccount } from './support/manifests.ts';
import { startServe } from './support/serve-process.ts';
import { Tunnel } from './support/tunnel.ts';

/** lockwarden behind its Service, under the limits of its account. */
async function install(cleanUp: AsyncDisposableStack, flags: readonly string[]) {
  const { path: folder } = cleanUp.use(await mkdtempDisposable(join(tmpdir(), 'lockwarden-service-')));
  const [port = 0] = await freePorts(1);
  const tunnel = cleanUp.adopt(new Tunnel(), (each) => each.close());
  const egress = join(folder, 'egress.json');
  await writeFile(egress, JSON.stringify(await tunnel.listen(join(folder, 'tunnel'), port, 'cluster')));
  const { controlPlane, client } = await startCluster({
    apiserverFlags: [`--egress-selector-config-file=${egress}`],
  });
  cleanUp.defer(() => controlPlane.stop());
  cleanUp.defer(() => client.close());
  for (const object of objectsIn(read('manifests/install.yaml'))) await new Applier(client).apply(object);
  const kubeconfig = await kubeconfigOfServiceAccount(controlPlane, client);
  const args = [`--port=${port}`, '--health-port=0', '--bind-address=127.0.0.1', ...flags];
  const replica = cleanUp.use(startServe({ kubeconfig, args }));
  await replica.untilLine('canary proven');

  const locks = new Namespace(client, 'default');
  const spec = { holderIdentity: 'leader', leaseDurationSeconds: 3_600, renewTime: microTime() };
  await locks.post('leases', 'lock', { spec });
  /** Whether a write is rejected that only the entry with the key can reject, and that is harmless if it passes. */
  const isChecked = async (): Promise<boolean> => {
    const path = '/apis/coordination.k8s.io/v1/namespaces/default/leases/lock';
    const body = { ...(await locks.get('leases', 'lock')), spec: { holderIdentity: 'leader' } };
    const failure = await failureOf(client.request({ method: 'PUT', path, body, query: { dryRun: 'All' } }));
    return failure?.message.includes('denied the request') === true;
  };
  const isWithdrawn = async () => hasWithdrawnEntries(await getOrThrow(client, webhookConfigurationPlace));
  return { tunnel, replica, isChecked, isWithdrawn };
}

type Installed = Awaited<ReturnType<typeof install>>;

/** Fills the pool, and silences its connections. Once the canary has been proven a few times since, no call may meet one of them. */
async function expectProbesToUseUpSilentConnections({
  tunnel,
  replica,
  isChecked,
}: Installed): Promise<void> {
  const proofs = async () => (await replica.metric('lockwarden_canary_reviews_total')) ?? 0;
  await vi.waitFor(
    async () => expect(await Promise.all([1, 2, 3].map(isChecked))).not.toContain(false),
    patience,
  );
  tunnel.silence();
  const before = await proofs();
  await vi.waitFor(async () => expect(await proofs()).toBeGreaterThanOrEqual(before + 2), patience);
  expect(await Promise.all([1, 2, 3].map(isChecked))).toEqual([true, true, true]);
}

test.for([[[]], [['--canary-fails-open']]])(
  'the canary takes the connections of real calls, with the flags %j',
  async ([flags = []]) => {
    await using cleanUp = new AsyncDisposableStack();
    await expectProbesToUseUpSilentConnections(await install(cleanUp, flags));
  },
);

test('it does so again after a withdrawal', { tags: 'trial' }, async () => {
  await using cleanUp = new AsyncDisposableStack();
  const installed = await install(cleanUp, []);
  installed.tunnel.cut(true);
  await vi.waitFor(async () => expect(await installed.isWithdrawn()).toBe(true), {
    ...patience,
    timeout: 180_000,
  });
  installed.tunnel.cut(false);
  await vi.waitFor(async () => expect(await installed.isWithdrawn()).toBe(false), patience);
  await expectProbesToUseUpSilentConnections(installed);
});
