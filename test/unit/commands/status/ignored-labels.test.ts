/** `status`, `locks` and `explain` say that the label `lockwarden.dev/enforcement` does nothing on a team's namespace. */
import { expect, it } from 'vitest';
import { runExplainCommand } from '../../../../src/commands/explain/explain.ts';
import { locksNextStep } from '../../../../src/commands/locks/locks-summary.ts';
import { runLocksCommand } from '../../../../src/commands/locks/locks.ts';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { enforcementLabel } from '../../../../src/policy/built-in.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { install, ownNamespace } from '../../../support/inspect/installed.ts';
import { t0 } from '../../../support/inspect/leases.ts';
import { ManualTime } from '../../../support/kube-client/manual-time.ts';
import { resultOf } from '../../../support/commands/io.ts';

const clusterPolicies = '/apis/lockwarden.dev/v1alpha1/clusterlockpolicies';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  install(cluster);
  cluster.leases('team', { orders: {} });
});

function label(name: string, value: string): void {
  const metadata = { name, uid: name, resourceVersion: '1', labels: { [enforcementLabel]: value } };
  cluster.lists.set('/api/v1/namespaces', [{ metadata }]);
  cluster.objects.set(`/api/v1/namespaces/${name}`, { metadata });
}

function selectBy(namespaceSelector: JsonObject): void {
  const metadata = { name: 'p', uid: 'p', resourceVersion: '1', generation: 1 };
  cluster.lists.set(clusterPolicies, [
    { metadata, spec: { match: { namespaceSelector }, enforcement: 'Audit' } },
  ]);
}

async function textOf(command: Parameters<typeof resultOf>[0]): Promise<string> {
  const time = new ManualTime();
  const { text } = await resultOf(command, {
    clock: { monotonicMs: () => time.monotonicMs(), wallMs: () => t0 },
  });
  return text.replaceAll(/\s+/g, ' ');
}

function status(output: 'table' | 'json' = 'table'): Promise<string> {
  const options = { kubeconfig, namespace: ownNamespace, output, wait: false, timeout: '1s' };
  return textOf((io) => runStatusCommand(options, io));
}

const ofTeam = { kubeconfig, namespace: 'team', lockwardenNamespace: ownNamespace, output: 'table' } as const;
const explain = () => textOf((io) => runExplainCommand({ ...ofTeam, lock: 'lease/orders' }, io));
const locks = () =>
  textOf((io) => runLocksCommand({ ...ofTeam, allNamespaces: false, watch: false, sortBy: 'name' }, io));

it.each(['Audit', 'Deny', 'audit', ''])('the value %j is ignored, and a policy is advised', async (value) => {
  label('team', value);
  for (const text of [await status(), await explain(), await locks()]) {
    expect(text).toContain(`the label \`${enforcementLabel}=${value}\` on the namespace team is ignored:`);
    expect(text).toContain('set `enforcement` in a policy');
  }
  expect(JSON.parse(await status('json'))).toMatchObject({ ignoredLabels: [{ namespace: 'team' }] });
});

it('the label on lockwarden’s own namespace is not pointed out', async () => {
  label(ownNamespace, 'Audit');
  expect(JSON.parse(await status('json'))).not.toHaveProperty('ignoredLabels');
});

it('a report about one namespace leaves out the others', async () => {
  label('billing', 'Audit');
  expect(await status()).toContain('namespace billing is ignored');
  expect((await explain()) + (await locks())).not.toContain('is ignored');
});

it.each<[string, JsonObject, boolean]>([
  ['Audit', { matchLabels: { [enforcementLabel]: 'Audit' } }, false],
  ['Deny', { matchLabels: { [enforcementLabel]: 'Audit' } }, false],
  ['Warn', { matchExpressions: [{ key: enforcementLabel, operator: 'DoesNotExist' }] }, false],
  ['Warn', { matchLabels: { [enforcementLabel]: 'Audit' } }, true],
  ['Audit', { matchLabels: { stage: 'test' } }, true],
])(
  'with the value %s and a policy that selects %j, it is ignored: %s',
  async (value, selector, isIgnored) => {
    label('team', value);
    selectBy(selector);
    expect((await status()).includes('is ignored')).toBe(isIgnored);
  },
);

it('a user who may not read ClusterLockPolicies is told that one may use the label', async () => {
  label('team', 'Audit');
  cluster.forbidden.add(clusterPolicies);
  expect(await explain()).toContain('is ignored, unless a ClusterLockPolicy selects by it');
});

it('the next step does not say that there is nothing to do', async () => {
  cluster.leases('team', {});
  label('team', 'Audit');
  expect(await status()).toContain('Check the ignored label');
  const listing = { rows: [], state: 'Running', cause: null, lockedOut: [], namespace: 'team' } as const;
  const ignoredLabels = [{ namespace: 'team', message: 'ignored' }];
  expect(locksNextStep({ ...listing, ignoredLabels })).toContain('check the ignored label');
});

it.each(['deny', 'Enforce', ''])(
  'the value %j on lockwarden’s own namespace is named in the headline',
  async (value) => {
    label(ownNamespace, value);
    const [headline] = (await status()).split(' Locks ');
    expect(headline).toContain(`\`${enforcementLabel}=${value}\` counts as Audit`);
  },
);

it.each(['Deny', 'Warn', 'Audit'])('the value %s there is no typo', async (value) => {
  label(ownNamespace, value);
  expect(await status()).not.toContain('counts as Audit');
});

it('an invalid policy has its remedy beside it, whatever the next step is', async () => {
  label(ownNamespace, 'Audit');
  selectBy({ matchExpressions: [{ key: 'a', operator: 'Near' }] });
  expect(await status()).toMatch(/p is invalid: .* Correct what is invalid, and apply it again\. Webhook/);
});

it.each([
  [{}, 'it has no effect, so the other policies and the defaults apply'],
  [{ lastValid: { generation: 1, spec: '{}' } }, 'its last valid version (generation 1) stays in force'],
])('an invalid policy with the status %j says what is in force instead', async (saved, instead) => {
  const metadata = { name: 'p', resourceVersion: '1', generation: 2 };
  const invalid = { metadata, spec: { tolerance: 'soon' }, status: saved };
  cluster.lists.set('/apis/lockwarden.dev/v1alpha1/clusterlockpolicies', [invalid]);
  expect(await status()).toContain(`; ${instead} Correct`);
});
