/**
 * Fast failover on real nodes. Leaders fail in several ways, and no lock may be released early while the node shows that its
 * leader still runs. `LOCKWARDEN_TRIALS` sets the least number of failures under `Release`: 200 take twenty minutes. With it, the
 * times are written to bench/results/failover-kind.json.
 */
// @module-tag trial
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { writeResult } from '../../../../bench/support/result.ts';
import { listAt, objectAt, textAt } from '../../../../src/general/json.ts';
import { Applier } from '../../../integration/support/manifests.ts';
import { KindCluster, ownNamespace } from '../../support/cluster.ts';
import { candidates } from '../../support/electors.ts';

const wanted = Number(process.env['LOCKWARDEN_TRIALS'] ?? 15);
/** LIMIT: the median needs several kills, because a candidate tries again after a random time of up to 4.4 s. */
const killsMin = 5;
const namespace = 'failover';
/** Concurrent elections. No policy covers `slow-a`, so it shows the failover time without lockwarden. */
const elections = ['fast-a', 'fast-b', 'fast-c', 'fast-d', 'fast-e', 'slow-a'];
/** LIMIT: lockwarden releases a lock early at most three times in ten minutes, so each lock is used for three trials. */
const trialsPerLock = 3;
const leaseMs = 15_000;
/** LIMIT: a container that ends within five seconds of taking the lock may not be the one that took it. */
const termMs = 8_000;
const polling = { timeout: 120_000, interval: 100 };

/** The leader's process on its node. */
interface Leader {
  readonly holder: string;
  readonly pod: string;
  readonly node: string;
  readonly pid: string;
  /** Start time in ticks. It is needed because process ids are reused. */
  readonly began: string;
  /** The file that limits its container's memory. */
  readonly memoryLimit: string;
}

/** Ways to make a leader fail. On a busy machine it may have ended just before, hence `|| true`. */
const ways: Readonly<Record<string, (leader: Leader) => Promise<unknown>>> = {
  kill: ({ node, pid }) => cluster.onNode(node, `kill -9 ${pid} || true`),
  outOfMemory: ({ node, memoryLimit }) => cluster.onNode(node, exhaust(memoryLimit)),
  delete: ({ pod }) =>
    cluster.kubectl('-n', namespace, 'delete', 'pod', pod, '--ignore-not-found', '--wait=false'),
  deleteByForce: ({ pod }) =>
    cluster.kubectl(
      '-n',
      namespace,
      'delete',
      'pod',
      pod,
      '--ignore-not-found',
      '--wait=false',
      '--force',
      '--grace-period=0',
    ),
  freeze: ({ node, pid }) => cluster.onNode(node, `kill -STOP ${pid} || true`),
  disconnect: ({ node, pid }) => cluster.onNode(node, `nsenter -t ${pid} -n ip link set eth0 down || true`),
};

const names = Object.keys(ways);
const inTurn = Array.from({ length: wanted }, (_, turn) => names[turn % names.length] ?? 'kill');
const missingKills = Math.max(0, killsMin - inTurn.filter((way) => way === 'kill').length);
const plan = [...inTurn, ...Array.from({ length: missingKills }, () => 'kill')];

/** Joins the container's cgroup and exceeds its memory limit, from a process that the OOM killer never picks. */
function exhaust(memoryLimit: string): string {
  return [
    `echo 40M > ${memoryLimit}`,
    'echo -1000 > /proc/self/oom_score_adj',
    `echo $$ > "$(dirname ${memoryLimit})/cgroup.procs"`,
    // `tail` buffers a whole line, and this line never ends.
    'timeout -s KILL 20 tail -n 1 /dev/zero || true',
  ].join('; ');
}

interface Trial {
  readonly lock: string;
  readonly way: string;
  /** Until the next candidate led. */
  readonly tookMs: number;
  /** The lock changed hands before the lease had expired. */
  readonly isEarly: boolean;
  /** The old leader still ran at that moment. */
  readonly isAlive: boolean;
}

let cluster: KindCluster;

beforeAll(async () => {
  cluster = await KindCluster.open();
  await cluster.kubectl('create', 'namespace', namespace);
  const applier = new Applier(cluster.client);
  await applier.apply({
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'RoleBinding',
    metadata: { name: 'lockwarden-failover', namespace },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'lockwarden-failover' },
    subjects: [{ kind: 'ServiceAccount', name: 'lockwarden', namespace: ownNamespace }],
  });
  await applier.apply({
    apiVersion: 'lockwarden.dev/v1alpha1',
    kind: 'LockPolicy',
    metadata: { name: 'fast', namespace },
    spec: { match: { kinds: ['Lease'], names: ['fast-*'] }, deadHolder: { action: 'Release' } },
  });
});

afterAll(async () => {
  await cluster.kubectl('delete', 'namespace', namespace, '--ignore-not-found', '--timeout=3m');
  cluster.close();
});

async function addCandidates(lock: string): Promise<void> {
  const applier = new Applier(cluster.client);
  const objects = candidates(namespace, lock, cluster.state.images.elector, { isUnique: true });
  for (const object of objects) await applier.apply(object);
}

async function untilHeld(lock: string, by: (holder: string) => boolean): Promise<string> {
  return vi.waitFor(async () => {
    const holder = textAt(await cluster.spec(namespace, lock), 'holderIdentity');
    if (!by(holder)) throw new Error(`${lock} is held by \`${holder}\``);
    return holder;
  }, polling);
}

/** The start time of a process, or an empty string if it has ended. */
async function beganAt(node: string, pid: string): Promise<string> {
  const stat = await cluster.onNode(node, `cat /proc/${pid}/stat 2>/dev/null || true`);
  const [state, ...fields] = stat.trim().split(') ').at(-1)?.split(' ') ?? [];
  return state === 'Z' ? '' : (fields[18] ?? '');
}

/** @throws Error if its container has ended, and perhaps started again */
async function leaderOf(lock: string): Promise<Leader> {
  const holder = await untilHeld(lock, (each) => each !== '');
  const { acquireTime } = await cluster.spec(namespace, lock);
  const pod = holder.split('_')[0] ?? '';
  const object = await cluster.get(`/api/v1/namespaces/${namespace}/pods/${pod}`);
  const node = textAt(objectAt(object, 'spec'), 'nodeName');
  const [status] = listAt(objectAt(object, 'status'), 'containerStatuses');
  const startedAt = textAt(objectAt(objectAt(status, 'state'), 'running'), 'startedAt');
  if (!(Date.parse(startedAt) <= Date.parse(String(acquireTime)))) throw new Error(`\`${holder}\` has ended`);
  const id = textAt(status, 'containerID').replace('containerd://', '');
  const files = `\\( -name memory.max -o -name memory.limit_in_bytes \\)`;
  const limit = await cluster.onNode(node, `find /sys/fs/cgroup -path '*${id}*' ${files} | head -n 1`);
  const memoryLimit = limit.trim();
  const processes = await cluster.onNode(
    node,
    `head -n 1 "$(dirname "${memoryLimit}")/cgroup.procs" || true`,
  );
  const pid = processes.trim();
  const began = pid === '' ? '' : await beganAt(node, pid);
  if (began === '') throw new Error(`no process of \`${holder}\` runs`);
  return { holder, pod, node, pid, began, memoryLimit };
}

async function endLeader(lock: string, way: string): Promise<Trial> {
  await untilHeld(lock, (each) => each !== '');
  await sleep(termMs);
  const leader = await vi.waitFor(() => leaderOf(lock), polling);
  const { renewTime } = await cluster.spec(namespace, lock);
  const sinceMs = performance.now();
  await ways[way]?.(leader);
  await untilHeld(lock, (each) => each !== leader.holder);
  // Check at once: after a wrong release, the process would still be running.
  const isAlive = (await beganAt(leader.node, leader.pid)) === leader.began;
  const isEarly = Date.now() - Date.parse(String(renewTime)) < leaseMs - 1_000;
  await untilHeld(lock, (each) => each !== '' && each !== leader.holder);
  const tookMs = Math.round(performance.now() - sinceMs);
  if (isAlive) await cluster.onNode(leader.node, `kill -9 ${leader.pid} || true`);
  // A pod keeps its network when its container restarts, so it would never stand for election again.
  if (way === 'disconnect') await ways['delete']?.(leader);
  return { lock, way, tookMs, isEarly, isAlive };
}

function summaryOf(trials: readonly Trial[]): Readonly<Record<'trials' | 'early' | 'medianMs', number>> {
  const times = trials.map(({ tookMs }) => tookMs).toSorted((a, b) => a - b);
  const early = trials.filter(({ isEarly }) => isEarly).length;
  return { trials: trials.length, early, medianMs: times[Math.floor(times.length / 2)] ?? NaN };
}

test(
  'a dead leader is replaced within seconds, and no living one loses its lock',
  // LIMIT: a trial takes up to 45 s, and five run at a time.
  { timeout: 180_000 + plan.length * 15_000 },
  async () => {
    const done: Trial[] = [];
    let next = 0;
    const runElection = async (lock: string): Promise<void> => {
      await addCandidates(lock);
      for (let count = 0; count < trialsPerLock && next < plan.length; count += 1) {
        // Without lockwarden, every failover takes a full lease, so one way is enough. These trials are not counted.
        const turn = lock.startsWith('slow') ? 0 : next++;
        done.push(await endLeader(lock, plan[turn] ?? 'kill'));
      }
      await cluster.kubectl('-n', namespace, 'delete', 'deployment', lock, '--wait=false');
    };
    const running = elections.map(async (election) => {
      for (let round = 1; next < plan.length; round += 1) await runElection(`${election}-${round}`);
    });
    const failures = (await Promise.allSettled(running)).filter(({ status }) => status === 'rejected');
    const fast = done.filter(({ lock }) => lock.startsWith('fast'));
    const rows = names.map((way) => [way, summaryOf(fast.filter((each) => each.way === way))] as const);
    const without = summaryOf(done.filter(({ lock }) => lock.startsWith('slow')));
    const figures = { ...Object.fromEntries(rows), without };
    console.log(JSON.stringify(figures, null, 2));
    expect(done.filter(({ isEarly, isAlive }) => isEarly && isAlive)).toEqual([]);
    expect(failures).toEqual([]);
    expect(fast).toHaveLength(plan.length);
    const kills = fast.filter(({ way }) => way === 'kill');
    // LIMIT: far below a lease, so that a busy machine does not fail it.
    expect(summaryOf(kills).medianMs, JSON.stringify(kills)).toBeLessThan(leaseMs / 2);
    if (process.env['LOCKWARDEN_TRIALS'] !== undefined) await writeResult('failover-kind', figures);
  },
);
