/** While lockwarden has no replicas, the stand-in rejects a former leader's release, and allows the holder's own. */
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';

import { textAt } from '../../src/general/json.ts';
import { Applier } from '../integration/support/manifests.ts';
import { untilCalled } from '../integration/support/serve-process.ts';
import { failureOf, Namespace } from '../support/kube-client/cluster.ts';
import { KindCluster, ownNamespace, replicaSelector } from './support/cluster.ts';
import { Election, type Candidate } from './support/election.ts';
import { candidates } from './support/electors.ts';

const namespace = 'late-release';
const lock = 'orders';
const leaseSeconds = 30;
// client-go 0.38 checks the holder before it releases, so the candidates release as older versions do.
const flags = [
  '--release-on-cancel',
  '--blind-release',
  `--lease-duration=${leaseSeconds}s`,
  '--renew-deadline=20s',
];
const polling = { timeout: 180_000, interval: 250 };

let cluster: KindCluster;
let election: Election;

const spec = () => cluster.spec(namespace, lock);
const scaleLockwarden = (replicas: number) =>
  cluster.kubectl('-n', ownNamespace, 'scale', 'deployment/lockwarden', `--replicas=${replicas}`);

/** Tries a takeover as a dry run. */
async function expectStandInAwake(): Promise<void> {
  const takeover = cluster.client.request({
    method: 'PATCH',
    path: new Namespace(cluster.client, namespace).path('leases', lock),
    query: { dryRun: 'All' },
    contentType: 'application/merge-patch+json',
    body: { spec: { holderIdentity: 'rogue' } },
  });
  expect((await failureOf(takeover))?.message).toContain('lockwarden is down');
}

async function untilRenewTimeChanges(): Promise<void> {
  const { renewTime } = await spec();
  await vi.waitFor(async () => expect((await spec())['renewTime']).not.toBe(renewTime), polling);
}

/** A frozen leader still leads by its own log. */
function untilSuccessorOf(frozen: Candidate): Promise<Candidate> {
  return vi.waitUntil(async () => (await election.leaders()).find(({ pod }) => pod !== frozen.pod), polling);
}

/** The API server pauses meanwhile. Otherwise the leader may read its successor's name before it handles the signal, and release nothing. */
async function stopAsItWakes(frozen: Candidate): Promise<void> {
  const node = `${cluster.state.cluster}-control-plane`;
  const find = `grep -ls '^kube-apiserver$' /proc/[0-9]*/comm | cut -d/ -f3`;
  const pid = (await cluster.onNode(node, find)).trim();
  await election.signal(frozen, 'TERM');
  await cluster.onNode(node, `kill -STOP ${pid}`);
  try {
    await election.signal(frozen, 'CONT');
    await sleep(1_000);
  } finally {
    await cluster.onNode(node, `kill -CONT ${pid}`);
  }
}

/** The longest time between two writes of holders, until a pod other than those of `former` holds the lock. */
async function longestPauseMs(former: readonly Candidate[]): Promise<number> {
  const renewals: number[] = [];
  await vi.waitUntil(async () => {
    const record = await spec();
    const holder = textAt(record, 'holderIdentity');
    if (holder === '') return false;
    renewals.push(Date.parse(textAt(record, 'renewTime')));
    return !former.some(({ pod }) => holder.startsWith(`${pod}_`));
  }, polling);
  expect(renewals.length).toBeGreaterThan(1);
  return Math.max(...renewals.slice(1).map((at, index) => at - renewals[index]!));
}

describe('with lockwarden scaled to zero', { tags: 'trial' }, () => {
  beforeAll(async () => {
    cluster = await KindCluster.open();
    election = new Election(cluster, namespace, lock);
    await untilCalled(cluster.client);
    const applier = new Applier(cluster.client);
    for (const object of candidates(namespace, lock, cluster.state.images.elector, { isUnique: true, flags }))
      await applier.apply(object);
    await election.untilRolledOut();
    await election.untilLeader();
    await scaleLockwarden(0);
    // A replica that stops gracefully answers for as long as an API server keeps its connection.
    await cluster.kubectl(
      '-n',
      ownNamespace,
      'delete',
      'pods',
      '-l',
      replicaSelector,
      '--grace-period=0',
      '--force',
    );
    await vi.waitFor(expectStandInAwake, polling);
  });

  afterAll(async () => {
    await scaleLockwarden(2);
    await cluster.kubectl('delete', 'namespace', namespace, '--ignore-not-found', '--wait=false');
    await cluster.untilRolledOut();
    await untilCalled(cluster.client);
    cluster.close();
  });

  test('a leader that slept through its lease, and is stopped as it wakes, cannot free its successor’s lock', async () => {
    const frozen = await election.untilLeader();
    await election.signal(frozen, 'STOP');
    const successor = await untilSuccessorOf(frozen);
    await untilRenewTimeChanges();
    const { holderIdentity, acquireTime, leaseTransitions } = await spec();

    // The successor pauses too, well within its lease. If it renewed now, the release could fail with a conflict instead.
    await election.signal(successor, 'STOP');
    await stopAsItWakes(frozen);
    await sleep(3_000);
    await election.signal(successor, 'CONT');
    // This log exists once the kubelet has restarted the container.
    const log = await vi.waitFor(() => election.kubectl('logs', frozen.pod, '--previous'), polling);
    expect(log).toMatch(/Failed to release.*lockwarden is down.*U11 ForeignRelease, switch/);

    await untilRenewTimeChanges();
    expect(await spec()).toMatchObject({ holderIdentity, acquireTime, leaseTransitions });
    expect(await election.untilLeader([frozen])).toEqual(successor);
  });

  test('a rollout hands the lock over without waiting for its expiry', async () => {
    await election.untilRolledOut();
    const former = await election.running();
    const [pauseMs] = await Promise.all([
      longestPauseMs(former),
      election.kubectl('rollout', 'restart', `deployment/${lock}`),
    ]);
    await election.untilLeader(former);
    console.log(
      `kind: in a rollout without lockwarden, the longest pause between renewals was ${pauseMs} ms`,
    );
    // LIMIT: 2 s since the last renewal, 4.4 s until a standby tries, and the webhook's timeout of 2 s for each of the two writes.
    expect(pauseMs).toBeLessThan((leaseSeconds * 1_000) / 2);
    await expectStandInAwake();
  });
});
