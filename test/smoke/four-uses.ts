/**
 * The README's four uses on a real API server, with the manifests and two replicas. On a busy machine the webhook may answer too late, or
 * the stand-in may answer first. So each test waits until the webhook answers, and test/integration checks that it always does.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { ensureControlPlaneBinaries } from '../../src/sandbox/control-plane-binaries.ts';
import { startControlPlane } from '../../src/sandbox/control-plane.ts';
import type { KubeClient } from '../../src/kube-client/client.ts';
import { showProgress } from '../../src/text/print/progress.ts';
import { objectsIn } from '../../tools/render.ts';
import { ClusterAuthority } from '../integration/support/authority.ts';
import { Applier, kubeconfigOfServiceAccount } from '../integration/support/manifests.ts';
import { ReplicaSet } from '../integration/support/replica-set.ts';
import { clientFor } from '../integration/support/requests.ts';
import { runLockwarden } from '../integration/support/serve-process.ts';
import { filesOnPage, saveFilesOnPage, read } from '../project/style/tree.ts';
import { failureOf, microTime, Namespace } from '../support/kube-client/cluster.ts';

/** LIMIT: what takes seconds on an idle machine takes ten times that on a busy one. */
const patience = { timeout: 180_000, interval: 250 };

// This may be a download or a build, which no timeout of a hook should end.
const shown = showProgress(process.stderr);
const binaries = await ensureControlPlaneBinaries(shown).finally(shown.done);
shown.progress(`the tests use kube-apiserver ${binaries.version}`);

/** Declares the tests for the program with this entry point. */
export function testFourUses(program: string): void {
  const started = new AsyncDisposableStack();
  let folder: string;
  let kubeconfig: string;
  let client: KubeClient;
  let locks: Namespace;
  let replicas: ReplicaSet;
  let count = 0;

  beforeAll(async () => {
    folder = started.adopt(mkdtempSync(join(tmpdir(), 'smoke-')), (path) =>
      rmSync(path, { recursive: true }),
    );
    saveFilesOnPage('README.md', folder);
    const plane = started.adopt(await startControlPlane({ binaries }), (each) => each.stop());
    kubeconfig = plane.kubeconfig;
    client = started.adopt(clientFor(kubeconfig), (each) => each.close());
    locks = new Namespace(client, 'default');
    await apply(read('manifests/install.yaml'));
    const account = await kubeconfigOfServiceAccount(plane, client);
    const args = [
      '--leader-elect-lease-duration=60s',
      '--leader-elect-renew-deadline=50s',
      '--shutdown-grace-period=3s',
    ];
    replicas = await ReplicaSet.create({ kubeconfig: account, client, args });
    started.defer(() => replicas.close());
    await replicas.start(2, program);
    await replicas.untilReady();
  });

  afterAll(() => started.disposeAsync());

  async function apply(manifests: string): Promise<void> {
    // The API server serves a CRD's kind a moment after it has stored the CRD.
    for (const object of objectsIn(manifests))
      await vi.waitFor(() => new Applier(client).apply(object), patience);
  }

  /** Creates a Lease that `leader` holds. Resolves to the rejection, or to null. */
  async function hold(name: string, leaseDurationSeconds: number): Promise<string | null> {
    const spec = { holderIdentity: 'leader', leaseDurationSeconds, renewTime: microTime() };
    return (await failureOf(locks.post('leases', name, { spec })))?.message ?? null;
  }

  /** Resolves to the name of a lock whose theft the webhook has rejected. */
  function untilTheftIsRejected(): Promise<string> {
    return vi.waitFor(async () => {
      const name = `lock-${(count += 1)}`;
      expect(await hold(name, 3_600)).toBeNull();
      const spec = { holderIdentity: 'thief', renewTime: microTime() };
      const failure = await failureOf(locks.patch('leases', name, 'merge', { spec }));
      expect(failure?.message).toMatch(
        /admission webhook .* denied the request: .*held by `leader`.* PrematureTakeover/,
      );
      return name;
    }, patience);
  }

  test('a theft is rejected, and the leader keeps its lock', async () => {
    const name = await untilTheftIsRejected();
    expect(await locks.get('leases', name)).toMatchObject({ spec: { holderIdentity: 'leader' } });
  });

  test('a policy applies to the locks that it names', async () => {
    await apply(filesOnPage('README.md').find(({ name }) => name === 'orders.yaml')?.text ?? '');
    await vi.waitFor(
      async () =>
        expect(await hold(`orders-${(count += 1)}`, 90)).toContain(
          'LeaseDurationOutOfBounds, lockpolicy/default/orders',
        ),
      patience,
    );
    expect(await hold('orders', 60)).toBeNull();
    expect(await hold('other', 90)).toBeNull();
  });

  test('`review` lists a rejected theft', async () => {
    const name = await vi.waitFor(async () => {
      const stolen = await untilTheftIsRejected();
      // The line is written after the answer, and only if that was in time.
      const logged = () => replicas.history.flatMap(({ process }) => process.rejections());
      await vi.waitUntil(() => logged().some((line) => line['name'] === stolen), 5_000);
      return stolen;
    }, patience);
    const log = join(folder, 'lockwarden.log');
    writeFileSync(
      log,
      replicas.history
        .flatMap(({ process }) => process.lines.map((line) => `${JSON.stringify(line)}\n`))
        .join(''),
    );
    const { code, stdout, stderr } = await runLockwarden(['review', log], {}, program);
    expect(code, stderr).toBe(0);
    expect(stdout).toMatch(new RegExp(`lease/default/${name} +\\S+ +PrematureTakeover +rejected`));
  });

  test('a policy test passes, offline and with real writes', async () => {
    for (const flags of [[], ['--cluster', `--kubeconfig=${kubeconfig}`]]) {
      const { code, stdout, stderr } = await runLockwarden(
        ['test', join(folder, 'tests/orders.locktest.yaml'), ...flags],
        {},
        program,
      );
      expect(stdout, stderr).toContain('1 passed');
      expect(code, stdout + stderr).toBe(0);
    }
  });

  test('the second replica takes over the certificates', async () => {
    const authority = new ClusterAuthority(client);
    const first = await vi.waitUntil(() => replicas.leader(), patience);
    await replicas.end(first.name);
    const second = await vi.waitUntil(() => replicas.leader(), patience);
    expect(second.name).not.toBe(first.name);
    const before = await authority.leaf();
    await (await authority.rotate('leaf')).untilDone();
    expect(await authority.leaf()).not.toBe(before);
    await untilTheftIsRejected();
  });
}
