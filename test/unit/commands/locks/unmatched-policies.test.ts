/** `locks` and `status` point out a policy that matches no lock, but only if they have seen all locks that it could match. */
import { expect, it } from 'vitest';
import { runLocksCommand } from '../../../../src/commands/locks/locks.ts';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { resultOf } from '../../../support/commands/io.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  cluster.leases('team', { orders: {} });
  cluster.leases('billing', { ledger: {} });
});
const lockwardenNamespace = 'lockwarden-system';

function setPolicy(namespace: string | null, match: JsonObject): void {
  const path = namespace === null ? 'clusterlockpolicies' : `namespaces/${namespace}/lockpolicies`;
  const metadata = {
    name: 'p',
    uid: 'p',
    resourceVersion: '1',
    generation: 1,
    ...(namespace && { namespace }),
  };
  cluster.lists.set(`/apis/lockwarden.dev/v1alpha1/${path}`, [{ metadata, spec: { match } }]);
  cluster.lists.set(
    '/apis/lockwarden.dev/v1alpha1/lockpolicies',
    namespace === null ? [] : [{ metadata, spec: { match } }],
  );
}

async function remarkOfLocks(namespace: string | null): Promise<string | undefined> {
  const scope = namespace === null ? { allNamespaces: true } : { allNamespaces: false, namespace };
  const options = { kubeconfig, lockwardenNamespace, watch: false, failOn: 'any', ...scope };
  const { text, exitCode } = await resultOf((io) =>
    runLocksCommand({ ...options, output: 'table', sortBy: 'name' }, io),
  );
  expect(exitCode).toBe(0);
  return /\S+ matches no lock.*/.exec(text)?.[0];
}

async function unmatchedOfStatus(): Promise<unknown> {
  const options = { kubeconfig, namespace: lockwardenNamespace, wait: false, timeout: '1s' };
  const { text } = await resultOf((io) => runStatusCommand({ ...options, output: 'json' }, io));
  return (JSON.parse(text) as JsonObject)['unmatchedPolicies'];
}

it.each<[string | null, JsonObject, string | null]>([
  ['team', { names: ['order'] }, 'lease/team/orders'],
  ['team', { names: ['ordrs*'] }, 'lease/team/orders'],
  ['team', { names: ['orders'], kinds: ['ConfigMap'] }, 'lease/team/orders'],
  ['team', { names: ['ledger'] }, null],
  [null, { names: ['legder'] }, 'lease/billing/ledger'],
  [null, { namespaces: ['biling'] }, 'lease/billing/ledger'],
])('a policy of %s for %j may mean %s', async (namespace, match, nearest) => {
  setPolicy(namespace, match);
  const policy = namespace === null ? 'clusterlockpolicy/p' : 'lockpolicy/team/p';
  expect(await unmatchedOfStatus()).toEqual([{ policy, nearest }]);
  expect(await remarkOfLocks(namespace)).toBe(
    `${policy} matches no lock${nearest === null ? ' yet' : `; did you mean \`${nearest}\`?`}`,
  );
});

it('a namespace without locks still has its policy pointed out', async () => {
  cluster.objects.set('/api/v1/namespaces/empty', {});
  setPolicy('empty', { names: ['orders'] });
  expect(await remarkOfLocks('empty')).toBe('lockpolicy/empty/p matches no lock yet');
});

it('a policy for the locks of another namespace is not pointed out', async () => {
  setPolicy(null, { names: ['ledger'] });
  expect(await remarkOfLocks('team')).toBeUndefined();
  expect(await remarkOfLocks(null)).toBeUndefined();
  expect(await unmatchedOfStatus()).toBeUndefined();
});

it('nor is one whose lock may be of a kind that cannot be listed', async () => {
  setPolicy('team', { names: ['order'] });
  cluster.forbidden.add('/api/v1/namespaces/team/configmaps').add('/api/v1/configmaps');
  expect(await remarkOfLocks('team')).toBeUndefined();
  expect(await unmatchedOfStatus()).toBeUndefined();
});
