/** A fence that `lockwarden fence` has printed, and `suspend`. No replica runs. The tests build on each other. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { createKubeClient } from '../../../../src/kube-client/client.ts';
import { objectsIn } from '../../../../tools/render.ts';
import { read } from '../../../project/style/tree.ts';
import { allPermissions, createTestNamespace } from '../../../support/identities.ts';
import { manifestWith } from '../../../support/extras/fences/fence.ts';
import { microTime, Namespace } from '../../../support/kube-client/cluster.ts';
import { startCluster, type Cluster } from '../../support/cluster.ts';
import { createWork, podNames, work } from './fenced-team.ts';
import { patience } from '../../support/installation.ts';
import { Applier } from '../../support/manifests.ts';
import { runLockwarden } from '../../support/serve-process.ts';

let cluster: Cluster;
let folder: string;
let oldLeader: Namespace;

beforeAll(async () => {
  cluster = await startCluster();
  folder = await mkdtemp(join(tmpdir(), 'lockwarden-fence-'));
  const team = await createTestNamespace(cluster.controlPlane.kubeconfig, 'printed');
  await team.serviceAccount('operator', allPermissions);
  const admin = new Namespace(cluster.client, team.name);
  await createWork(admin);
  const spec = { holderIdentity: podNames[0], leaseDurationSeconds: 3_600, renewTime: microTime() };
  await admin.post('leases', 'operator', { spec });
  oldLeader = new Namespace(createKubeClient((await team.pod(podNames[1], 'operator')).config), team.name);
  const fence = { ...manifestWith(), metadata: { name: 'operator', namespace: team.name } };
  await writeFile(join(folder, 'fence.yaml'), JSON.stringify(fence));
});

afterAll(async () => {
  cluster.client.close();
  await cluster.controlPlane.stop();
  await rm(folder, { recursive: true });
});

const lockwarden = (...args: readonly string[]) =>
  runLockwarden(args, { KUBECONFIG: cluster.controlPlane.kubeconfig });
const untilRejected = () =>
  vi.waitFor(async () => expect(await work(oldLeader)).toContain('NotTheHolder'), patience);
const untilAllowed = () => vi.waitFor(async () => expect(await work(oldLeader)).toBeNull(), patience);

async function apply(yaml: string): Promise<void> {
  for (const object of objectsIn(yaml)) await new Applier(cluster.client).apply(object);
}

async function expectSuspensionToStopIt(namespace: string): Promise<void> {
  const { code, stdout } = await lockwarden('suspend', '--reason', 'INC-42');
  expect([code, stdout]).toEqual([0, expect.stringContaining('Nothing rejects any more')]);
  await untilAllowed();
  // `resume` would wait for a replica.
  const path = `/apis/rbac.authorization.k8s.io/v1/namespaces/${namespace}/rolebindings/lockwarden-suspended`;
  await cluster.client.request({ method: 'DELETE', path });
  await untilRejected();
}

test('it rejects without lockwarden', async () => {
  const { stdout, stderr } = await lockwarden('fence', folder);
  expect(stderr).toContain('no installation was found');
  await apply(stdout);
  await untilRejected();
});

test('a later installation in the default namespace can suspend it', async () => {
  await apply(read('manifests/install.yaml'));
  await expectSuspensionToStopIt('lockwarden-system');
});

test('an installation in another namespace names it, and can suspend it once it is printed again', async () => {
  await apply(read('manifests/install.yaml').replaceAll('lockwarden-system', 'guards'));
  const { code, stdout } = await lockwarden('suspend', '--reason', 'INC-42');
  expect(stdout.match(/^But .*/gmu)).toEqual([expect.stringContaining('lockwarden-fence-printed')]);
  expect(code).toBe(3);
  expect(await work(oldLeader)).toContain('NotTheHolder');

  await apply((await lockwarden('fence', folder)).stdout);
  await expectSuspensionToStopIt('guards');
});
