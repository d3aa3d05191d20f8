/** Helm, on the client's side, installs an `Audit` policy for one namespace that says `namespace` for `namespaces`. */
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';

import { helm } from '../../tools/helm.ts';
import { runLockwarden } from '../integration/support/serve-process.ts';
import { auditing, byHelm } from '../support/slips.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { SteadyLeaders } from './support/steady-leaders.ts';

const timeout = 900_000;
const policy = auditing('slip', { match: { namespace: ['lab'] } });
const advice = /spec\.match\.namespace: unknown field \(did you\s+mean\s+`namespaces`/;

let cluster: KindCluster;
let leaders: SteadyLeaders;

async function scaleTo(replicas: number): Promise<void> {
  await cluster.kubectl('-n', ownNamespace, 'scale', 'deployment/lockwarden', `--replicas=${replicas}`);
  await cluster.untilRolledOut();
  await cluster.untilNoneTerminating();
}

describe('a misspelt policy', { tags: 'trial', timeout }, () => {
  beforeAll(async () => {
    cluster = await KindCluster.open();
    leaders = new SteadyLeaders(cluster, ['slips']);
    await leaders.elect();
  }, timeout);

  afterEach(async () => {
    await leaders.expectUndisturbed();
    await helm('uninstall', 'slip', '-n=default', `--kubeconfig=${cluster.state.kubeconfig}`);
  }, timeout);

  afterAll(async () => {
    await scaleTo(2);
    await leaders.remove();
    cluster.close();
  }, timeout);

  test('is rejected while lockwarden runs', async () => {
    await expect(byHelm(cluster.state.kubeconfig, policy)).rejects.toThrow(advice);
    await leaders.untilProtected('slips');
  });

  test('has no effect if it is installed at zero replicas', async () => {
    await scaleTo(0);
    await byHelm(cluster.state.kubeconfig, policy);
    await leaders.untilProtected('slips');
    await scaleTo(2);
    const status = async () =>
      (await runLockwarden(['status'], { KUBECONFIG: cluster.state.kubeconfig })).stdout;
    await vi.waitFor(async () => expect(await status()).toMatch(advice), {
      timeout: 120_000,
      interval: 2_000,
    });
    await runLockwarden(['status', '--wait'], { KUBECONFIG: cluster.state.kubeconfig });
    await leaders.untilProtected('slips');
  });
});
