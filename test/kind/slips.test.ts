/** A slip in an `Audit` policy for one namespace ends no protection elsewhere, and a policy that 0.10.0 has stored stays in force. */
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';

import { helm } from '../../tools/helm.ts';
import { runLockwarden } from '../integration/support/serve-process.ts';
import { byOpenTofu } from '../support/opentofu.ts';
import { scopeSlips, slipRejected, underFormerCrd } from '../support/scope.ts';
import { auditing, byHelm, byKubectl } from '../support/slips.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { SteadyLeaders } from './support/steady-leaders.ts';

const timeout = 900_000;
const misspelt = auditing('slip', { match: { namespaces: ['*'], name: ['other'] } });
const advice = /spec\.match\.name: unknown field \(did you\s+mean\s+`names`/;

const tools = { kubectl: byKubectl('apply'), Helm: byHelm, OpenTofu: byOpenTofu };
const cases = Object.entries(tools).flatMap(([tool, apply]) =>
  Object.entries(scopeSlips).map(([slip, policyNamed]) => ({
    tool,
    apply,
    slip,
    policy: policyNamed('slip'),
  })),
);

let cluster: KindCluster;
let kubeconfig: string;
let leaders: SteadyLeaders;

async function scaleTo(replicas: number): Promise<void> {
  await cluster.kubectl('-n', ownNamespace, 'scale', 'deployment/lockwarden', `--replicas=${replicas}`);
  await cluster.untilRolledOut();
  await cluster.untilNoneTerminating();
}

async function untilStatusSays(text: RegExp): Promise<void> {
  const status = async () => (await runLockwarden(['status'], { KUBECONFIG: kubeconfig })).stdout;
  await vi.waitFor(async () => expect(await status()).toMatch(text), { timeout: 120_000, interval: 2_000 });
}

describe('a policy', { tags: 'trial', timeout }, () => {
  beforeAll(async () => {
    cluster = await KindCluster.open();
    ({ kubeconfig } = cluster.state);
    leaders = new SteadyLeaders(cluster, ['slips']);
    await leaders.elect();
  }, timeout);

  afterEach(async () => {
    await leaders.expectUndisturbed();
    await helm('uninstall', 'slip', '--ignore-not-found', '-n=default', `--kubeconfig=${kubeconfig}`);
  }, timeout);

  afterAll(async () => {
    await scaleTo(2);
    await leaders.remove();
    cluster.close();
  }, timeout);

  test('with a misspelt field is rejected while lockwarden runs', async () => {
    await expect(byHelm(kubeconfig, misspelt)).rejects.toThrow(advice);
    await leaders.untilProtected('slips');
  });

  test('with a misspelt field has no effect if it is installed at zero replicas', async () => {
    await scaleTo(0);
    await byHelm(kubeconfig, misspelt);
    await leaders.untilProtected('slips');
    await scaleTo(2);
    await untilStatusSays(advice);
    await runLockwarden(['status', '--wait'], { KUBECONFIG: kubeconfig });
    await leaders.untilProtected('slips');
  });

  test.for(cases)(
    'with the slip $slip is not stored by $tool at zero replicas',
    async ({ apply, policy }) => {
      await scaleTo(0);
      await expect(apply(kubeconfig, policy)).rejects.toThrow(slipRejected);
      expect(await cluster.kubectl('get', 'clusterlockpolicy/slip', '--ignore-not-found')).toBe('');
    },
  );

  test('without a scope stays in force after the upgrade of the CRD', async () => {
    onTestFinished(async () => {
      await cluster.kubectl('delete', 'clusterlockpolicy/unscoped', '--ignore-not-found');
    });
    await scaleTo(0);
    const unscoped = auditing('unscoped', { match: { names: ['worker'] } });
    await underFormerCrd(kubeconfig, () => tools.kubectl(kubeconfig, unscoped));
    await leaders.untilProtected('slips');
    await scaleTo(2);
    await leaders.untilUnprotected('slips');
    await untilStatusSays(/No scope +clusterlockpolicy\/unscoped is in force/);
  });
});
