/**
 * A night on call, with three teams under a floor: one is let through while lockwarden is down, a node is drained, another stops, and the
 * installation's file is deleted. Each test goes on from the one before it.
 */
// @module-tag trial
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { textAt } from '../../src/general/json.ts';
import { root, run } from '../../tools/kind/engine.ts';
import { Applier } from '../integration/support/manifests.ts';
import { runLockwarden } from '../integration/support/serve-process.ts';
import { KindCluster, ownNamespace, replicaSelector } from './support/cluster.ts';
import { candidates, currentHolder, holderAfterRenewal } from './support/electors.ts';

const name = 'orders';
const blocked = 'night-blocked';
const others = ['night-billing', 'night-search'] as const;
const teams = [blocked, ...others];
const polling = { timeout: 240_000, interval: 1_000 };

const apiVersion = 'lockwarden.dev/v1alpha1';
const floor = {
  apiVersion,
  kind: 'ClusterLockPolicy',
  metadata: { name: 'night' },
  spec: { match: { namespaces: teams }, enforcement: 'Deny', floor: { enforcement: 'Deny' } },
};
const blocking = {
  apiVersion,
  kind: 'LockPolicy',
  metadata: { name: 'typo', namespace: blocked },
  spec: { enforcement: 'Deny', failurePolicy: 'Fail', candidates: { serviceAccounts: ['odrers'] } },
};

let cluster: KindCluster;

const lockwarden = (...args: readonly string[]) =>
  runLockwarden([...args, `--kubeconfig=${cluster.state.kubeconfig}`]);
const shell = (script: string) => run('sh', ['-ec', script], { ...process.env, ...cluster.state.env });
const scale = (replicas: number) =>
  cluster.kubectl('-n', ownNamespace, 'scale', 'deployment/lockwarden', `--replicas=${replicas}`);
const nodeOf = async (namespace: string, pod: string) =>
  textAt(await cluster.get(`/api/v1/namespaces/${namespace}/pods/${pod}`), 'spec', 'nodeName');

/** Really takes a lock that has just been renewed. */
async function steal(namespace: string): Promise<string> {
  await holderAfterRenewal(cluster, { namespace, name });
  return cluster.kubectl(
    '-n',
    namespace,
    'patch',
    'lease',
    name,
    '--type=merge',
    '-p={"spec":{"holderIdentity":"thief"}}',
  );
}

async function expectOthersProtected(): Promise<void> {
  for (const team of others) await expect(steal(team)).rejects.toThrow(/lockwarden/u);
}

beforeAll(async () => {
  cluster = await KindCluster.open();
  const applier = new Applier(cluster.client);
  const objects = teams.flatMap((team) =>
    candidates(team, name, cluster.state.images.elector, { replicas: 2 }),
  );
  const isDeployment = ({ kind }: Readonly<Record<string, unknown>>): boolean => kind === 'Deployment';
  for (const object of [...objects.filter((each) => !isDeployment(each)), floor, blocking])
    await applier.apply(object);
  await cluster.kubectl('-n', blocked, 'wait', 'lockpolicy/typo', '--for=condition=Ready', '--timeout=2m');
  for (const object of objects.filter(isDeployment)) await applier.apply(object);
  await expectOthersProtected();
});

afterAll(async () => {
  await cluster.kubectl('delete', 'clusterlockpolicy', floor.metadata.name, '--ignore-not-found');
  await cluster.kubectl('delete', 'namespace', ...teams, '--ignore-not-found', '--wait=false');
  cluster.close();
});

test('a blocked team gets a leader while lockwarden is down, and its suspension ends by itself', async () => {
  await vi.waitFor(
    async () => expect((await lockwarden('status')).stdout).toContain(`No leader: lease/${blocked}/${name}`),
    polling,
  );
  await scale(0);
  await cluster.kubectl(
    '-n',
    ownNamespace,
    'wait',
    'pods',
    '-l',
    replicaSelector,
    '--for=delete',
    '--timeout=4m',
  );
  expect(await currentHolder(cluster, blocked, name)).toBe('');

  const suspended = await lockwarden('suspend', '-n', blocked, '--for=2m', '--reason=INC-43');
  expect(suspended, suspended.stdout).toMatchObject({ code: 0 });
  const leader = await holderAfterRenewal(cluster, { namespace: blocked, name });
  expect(leader).toContain(name);
  await expectOthersProtected();

  await scale(2);
  await cluster.untilRolledOut();
  expect((await lockwarden('status')).stdout).toContain(`${blocked}: suspended by`);
  await vi.waitFor(async () => expect(await cluster.logged('namespace resumed')).not.toEqual([]), polling);
  await expect(steal(blocked)).rejects.toThrow('PrematureTakeover');
  expect(await currentHolder(cluster, blocked, name)).toBe(leader);
  await cluster.kubectl('-n', blocked, 'delete', 'lockpolicy/typo');
});

test('the node of a replica is drained without further flags', async () => {
  const [replica = ''] = await cluster.replicas();
  const node = await nodeOf(ownNamespace, replica);
  try {
    await cluster.kubectl('drain', node, '--ignore-daemonsets', '--timeout=8m');
  } finally {
    await cluster.kubectl('uncordon', node);
  }
  await cluster.untilRolledOut();
  await expectOthersProtected();
});

test('a node with a replica and a leader stops: another candidate leads, and thefts stay rejected', async () => {
  const [team] = others;
  // The drain has left both replicas on one node. A new one prefers the other.
  const [moved = ''] = await cluster.replicas();
  await cluster.kubectl('-n', ownNamespace, 'delete', 'pod', moved, '--wait=false');
  await cluster.untilRolledOut();
  await cluster.untilNoneTerminating();
  const leader = await holderAfterRenewal(cluster, { namespace: team, name });
  const node = await nodeOf(team, leader);
  const replicaNodes = await Promise.all((await cluster.replicas()).map((pod) => nodeOf(ownNamespace, pod)));
  expect(replicaNodes.filter((each) => each === node)).toHaveLength(1);

  // The drain has moved all candidates to one node, so a new one starts on the other.
  await cluster.kubectl('cordon', node);
  await cluster.kubectl('-n', team, 'scale', `deployment/${name}`, '--replicas=3');
  await cluster.kubectl('-n', team, 'rollout', 'status', `deployment/${name}`, '--timeout=3m');
  await shell(`docker pause ${node}`);
  try {
    await vi.waitFor(
      async () => expect([leader, '']).not.toContain(await currentHolder(cluster, team, name)),
      polling,
    );
    await expect(steal(team)).rejects.toThrow(/lockwarden/u);
  } finally {
    await shell(`docker unpause ${node}`);
    await cluster.kubectl('uncordon', node);
  }
  await cluster.kubectl('wait', 'nodes', '--all', '--for=condition=Ready', '--timeout=3m');
});

test('deleting the installation’s file leaves the teams’ policies', async () => {
  const file = `${root}/manifests/install.yaml`;
  await expect(cluster.kubectl('delete', '-f', file, '--timeout=4m')).rejects.toThrow('lockwarden uninstall');
  expect(await cluster.kubectl('get', 'clusterlockpolicies', '-o=name')).toContain(floor.metadata.name);
});
