/** A team that may read only its namespace learns from `locks` what is wrong with its policies, and with its check. */
import { expect, it } from 'vitest';
import { runLocksCommand, type LocksCommandOptions } from '../../../../src/commands/locks/locks.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { resultOf } from '../../../support/commands/io.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';

const api = '/apis/lockwarden.dev/v1alpha1';
let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  cluster.leases('team', { orders: {} });
});

function locks(options: Partial<LocksCommandOptions> = {}) {
  const defaults = {
    kubeconfig,
    lockwardenNamespace: 'lockwarden-system',
    watch: false,
    allNamespaces: false,
  };
  return resultOf((io) => runLocksCommand({ ...defaults, output: 'table', sortBy: 'name', ...options }, io));
}

function report(condition: JsonObject, namespace: string | null = 'team', spec: JsonObject = {}): void {
  const metadata = {
    name: 'p',
    uid: 'p',
    resourceVersion: '1',
    generation: 2,
    ...(namespace && { namespace }),
  };
  const conditions = [
    { status: 'True', message: 'it is \u001b[2Jwrong', observedGeneration: 2, ...condition },
  ];
  const path = namespace === null ? 'clusterlockpolicies' : `namespaces/${namespace}/lockpolicies`;
  cluster.lists.set(`${api}/${path}`, [{ metadata, spec, status: { conditions } }]);
}

async function problems(): Promise<unknown> {
  return (JSON.parse((await locks({ output: 'json' })).text) as JsonObject)['policyProblems'];
}

it.each<JsonObject>([
  { type: 'LocksOut' },
  { type: 'Mistaken' },
  { type: 'HasWarnings' },
  { type: 'Conflicted' },
  { type: 'Ready', status: 'False', reason: 'OverLimit' },
])('%j is shown', async (condition) => {
  cluster.forbidden
    .add(`${api}/clusterlockpolicies`)
    .add('/api/v1/namespaces')
    .add(ownWebhookConfigurationApiPath);
  report(condition);
  const { text } = await locks();
  expect(text).toMatch(/^lockpolicy\/team\/p: it is \S+wrong$/m);
  expect(text).not.toContain('\u001b');
  expect(text).not.toMatch(/No problem was found|found nothing to do/);
  expect(await problems()).toMatchObject([{ policy: 'lockpolicy/team/p', condition: condition['type'] }]);
});

it('a policy that locks out is the answer and the next step, also if protection is not known', async () => {
  cluster.forbidden.add(ownWebhookConfigurationApiPath);
  report({ type: 'LocksOut' });
  const { text } = await locks();
  expect(text.split('\n')[0]).toContain('lockpolicy/team/p may leave a lock without a leader.');
  expect(text).toContain('Next: check lockpolicy/team/p');
});

it('an invalid policy is shown before a replica has seen it', async () => {
  report({ type: 'Ready' }, 'team', { tolerance: '1h' });
  expect(await problems()).toMatchObject([{ condition: 'Invalid' }]);
});

it.each<[JsonObject, string | null, boolean]>([
  [{ type: 'LocksOut', status: 'Unknown' }, 'team', false],
  [{ type: 'LocksOut', observedGeneration: 1 }, 'team', false],
  [{ type: 'HasWarnings' }, null, false],
  [{ type: 'LocksOut', message: 'lease/billing/team may have no leader' }, null, false],
  [{ type: 'LocksOut', message: 'lease/team/orders may have no leader' }, null, true],
])('%j of a policy in %s concerns the team: %s', async (condition, namespace, isShown) => {
  report(condition, namespace);
  expect((await problems()) !== undefined).toBe(isShown);
});

it('--fail-on does not pass for a namespace that does not exist', async () => {
  cluster.lists.set('/api/v1/namespaces', [{ metadata: { name: 'team', resourceVersion: '1' } }]);
  await expect(locks({ namespace: 'taem', failOn: 'any' })).rejects.toThrow(
    'does not exist; did you mean `team`?',
  );
  expect((await locks({ namespace: 'taem' })).exitCode).toBe(0);
});

it('nor for what only a watch shows, where lockwarden is not installed', async () => {
  cluster.objects.delete(ownWebhookConfigurationApiPath);
  await expect(locks({ failOn: 'near-miss' })).rejects.toThrow('add --watch');
  cluster.forbidden.add(ownWebhookConfigurationApiPath);
  expect((await locks({ failOn: 'near-miss' })).exitCode).toBe(0);
});
