/** `status` names the policy that lets thefts pass, and no other. */
import { expect, it } from 'vitest';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { enforcementLabel } from '../../../../src/policy/built-in.ts';
import { resultOf } from '../../../support/commands/io.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { install, metadataOf, own, ownNamespace } from '../../../support/inspect/installed.ts';

const api = '/apis/lockwarden.dev/v1alpha1';
const all = { namespaces: ['*'] };

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
  cluster.objects.set('/api/v1/namespaces/team', { metadata: metadataOf('team') });
  cluster.leases('team', { orders: {} });
});

function setTeamPolicy(spec: JsonObject): void {
  const policies = [{ metadata: { ...metadataOf('ours'), namespace: 'team' }, spec }];
  cluster.lists.set(`${api}/lockpolicies`, policies);
  cluster.lists.set(`${api}/namespaces/team/lockpolicies`, policies);
}

function setClusterPolicy(spec: JsonObject): void {
  cluster.lists.set(`${api}/clusterlockpolicies`, [{ metadata: metadataOf('everywhere'), spec }]);
}

async function status(namespace = ownNamespace): Promise<string> {
  const options = { kubeconfig, namespace, wait: false, timeout: '1s', output: 'table' } as const;
  const { text } = await resultOf((io) => runStatusCommand(options, io));
  return text.replaceAll(/\s+/g, ' ');
}

it.each<JsonObject>([
  { enforcement: 'Audit' },
  { enforcement: 'Warn' },
  { rules: [{ reason: 'PrematureTakeover', enforcement: 'Audit' }] },
  { exempt: { groups: ['system:serviceaccounts'] } },
])('names a team’s policy with %j', async (spec) => {
  setClusterPolicy({ match: all, failurePolicy: 'Ignore' });
  setTeamPolicy(spec);
  for (const text of [await status(), await status('team')]) {
    expect(text).toContain(', as set by lockpolicy/team/ours');
    expect(text).not.toContain('everywhere');
  }
});

it('names the team’s policy, and not the floor that limits it', async () => {
  setClusterPolicy({ match: all, floor: { enforcement: 'Warn' } });
  setTeamPolicy({ enforcement: 'Audit' });
  expect(await status()).toContain(', as set by lockpolicy/team/ours');
});

it('names the policy for a namespace without locks', async () => {
  cluster.leases('team', {});
  setTeamPolicy({ enforcement: 'Audit' });
  expect(await status('team')).toContain('would be audit only, as set by lockpolicy/team/ours');
});

it('names the policy that sets the default', async () => {
  setClusterPolicy({ match: all, enforcement: 'Audit' });
  const text = await status();
  expect(text).toContain('the default is audit only, as set by clusterlockpolicy/everywhere');
  expect(text).toContain('To enforce: change clusterlockpolicy/everywhere');
});

it('does not blame a policy for the label', async () => {
  const labels = { [enforcementLabel]: 'Audit' };
  cluster.objects.set(own, { metadata: { ...metadataOf(ownNamespace), labels } });
  setClusterPolicy({ match: all, rules: [{ reason: 'ForeignRelease', enforcement: 'Warn' }] });
  expect(await status()).toContain('the default is audit only, so');
});
