/**
 * The usual runbook for a stuck leader, after an upgrade from the last release: its node is lost, its pod is deleted by force, and then
 * somebody deletes or empties its Lease. Each round goes on from the one before it.
 */
// @module-tag trial
import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { Applier } from '../integration/support/manifests.ts';
import { runLockwarden } from '../integration/support/serve-process.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { Election, type Candidate } from './support/election.ts';
import { candidates, holderAfterRenewal } from './support/electors.ts';
import { last, loadLastRelease, present, repository, type Version } from './support/versions.ts';

const timeout = 900_000;
const namespace = 'forced-deletion';
const name = 'orders';
const leaseMs = 30_000;
const flags = [`--lease-duration=${leaseMs}ms`, '--renew-deadline=20s'];
const polling = { timeout: 180_000, interval: 1_000 };

let cluster: KindCluster;
let election: Election;

const lockwarden = (...args: readonly string[]) =>
  runLockwarden([...args, `--kubeconfig=${cluster.state.kubeconfig}`]);

async function rollOut({ tag }: Version): Promise<void> {
  const image = `lockwarden=${repository}:${tag}`;
  await cluster.kubectl('-n', ownNamespace, 'set', 'image', 'deployment/lockwarden', image);
  await cluster.untilRolledOut();
  await cluster.untilNoneTerminating();
}

/** The times at which candidates have logged a text. They are read on the nodes, because the API server has no log of a deleted pod. */
async function timesOf(text: string, sinceMs: number): Promise<readonly number[]> {
  const nodes = ['worker', 'worker2'].map((each) => `${cluster.state.cluster}-${each}`);
  const script = `cat /var/log/pods/${namespace}_*/*/*.log 2>/dev/null | grep -F '${text}' | cut -d' ' -f1`;
  const lines = await Promise.all(nodes.map((node) => cluster.onNode(node, script)));
  const times = lines.flatMap((each) => each.split('\n')).map((each) => Date.parse(each));
  return times.filter((at) => at >= sinceMs).sort((a, b) => a - b);
}

/** Deletes the leader's pod by force while its kubelet is frozen, so that its process goes on. `work` runs before the kubelet does again. */
async function withLeaderForced(leader: Candidate, work: () => Promise<void>): Promise<void> {
  await holderAfterRenewal(cluster, { namespace, name });
  await cluster.onNode(leader.node, 'pkill -STOP -x kubelet');
  try {
    await election.kubectl('delete', 'pod', leader.pod, '--force', '--grace-period=0');
    await work();
  } finally {
    await cluster.onNode(leader.node, 'pkill -CONT -x kubelet');
  }
}

beforeAll(async () => {
  cluster = await KindCluster.open();
  election = new Election(cluster, namespace, name);
  await loadLastRelease(cluster);
  await rollOut(last);
  const applier = new Applier(cluster.client);
  for (const object of candidates(namespace, name, cluster.state.images.elector, { isUnique: true, flags }))
    await applier.apply(object);
  await election.untilLeader();
  await rollOut(present);
}, timeout);

afterAll(async () => {
  await cluster.kubectl('delete', 'namespace', namespace, '--ignore-not-found', '--wait=false');
  await rollOut(present);
  cluster.close();
}, timeout);

test.for([
  { how: 'deletes', reason: 'LiveLockDeleted', args: ['delete', 'lease', name] },
  {
    how: 'empties',
    reason: 'ForeignRelease',
    args: ['patch', 'lease', name, '--type=merge', '-p={"spec":{"holderIdentity":""}}'],
  },
])('there are never two leaders if kubectl then $how the Lease', { timeout }, async ({ reason, args }) => {
  expect(await lockwarden('status', '--wait', '--enforcing')).toMatchObject({ code: 0 });
  await election.untilRolledOut();
  const leader = await election.untilLeader();
  const forcedAt = Date.now();
  await withLeaderForced(leader, async () => {
    // The API server accepts the token of a deleted pod for some more seconds. Until then the leader would put its lock back.
    await vi.waitUntil(async () => (await timesOf('Unauthorized', forcedAt)).length > 0, polling);
    const renewedAt = Date.parse(String((await cluster.spec(namespace, name))['renewTime']));
    await election.kubectl(...args).catch(() => undefined);
    const startedAt = await vi.waitUntil(
      async () => (await timesOf('started-leading', forcedAt))[0],
      polling,
    );
    const [stoppedAt = Infinity] = await timesOf('stopped-leading', forcedAt);
    console.log(
      `kind: the leader stopped ${stoppedAt - renewedAt} ms after its last renewal, and a standby led after ${startedAt - renewedAt} ms`,
    );
    expect(stoppedAt).toBeLessThan(startedAt);
    expect(startedAt - renewedAt).toBeGreaterThan(leaseMs - 3_000);
    expect(startedAt - renewedAt).toBeLessThan(leaseMs + 15_000);
  });
  await election.untilLeader([leader]);
  const review = async () => (await lockwarden('review', '--cluster', '-n', namespace)).stdout;
  await vi.waitFor(
    async () => expect(await review()).toMatch(new RegExp(`kubernetes-admin +${reason}`)),
    polling,
  );
});
