/** The causes that need a kubelet, for client-go leaders on real nodes. */
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { runDiagnoseCommand } from '../../../../src/extras/diagnosis/command/diagnose.ts';
import type { LockLossIncident } from '../../../../src/extras/diagnosis/incidents/incident.ts';
import { listAt, textAt } from '../../../../src/general/json.ts';
import { run } from '../../../../tools/kind/engine.ts';
import { resultOf } from '../../../support/commands/io.ts';
import { Applier } from '../../../integration/support/manifests.ts';
import { KindCluster, ownNamespace } from '../../support/cluster.ts';
import { candidates, currentHolder, holderAfterRenewal } from '../../support/electors.ts';
import type { LockLossCause } from '../../../../src/symptoms/loss.ts';

const namespace = 'diagnose';
const polling = { timeout: 180_000, interval: 3_000 };

interface Leader {
  readonly pod: string;
  readonly node: string;
  /** The folder of its container's cgroup that has the memory limit. */
  readonly cgroup: string;
}

let cluster: KindCluster;

const docker = (...args: readonly string[]) => run('docker', args, { ...process.env, ...cluster.state.env });
const onNode = (node: string, script: string) => docker('exec', node, 'sh', '-c', script);
const signal = (name: string, { node, cgroup }: Leader) =>
  onNode(node, `kill -${name} $(head -n 1 ${cgroup}/cgroup.procs)`);

/** Exceeds a memory limit of the container, from a process with the given score for the OOM killer. */
function exceed({ node, cgroup }: Leader, bytes: string, score: number): Promise<unknown> {
  const limit = `for file in memory.max memory.limit_in_bytes; do [ ! -f ${cgroup}/$file ] || echo ${bytes} > ${cgroup}/$file; done`;
  const join = `echo ${score} > /proc/self/oom_score_adj; echo $$ > ${cgroup}/cgroup.procs`;
  return onNode(node, `${limit}; ${join} && timeout -s KILL 20 tail -n 1 /dev/zero || true`);
}

/**
 * containerd reports `OOMKilled` only if it hears of the OOM kill before the exit, and the two events race. So a first kill hits only the
 * extra process, and the second one the leader.
 */
async function exhaust(leader: Leader): Promise<void> {
  await exceed(leader, '200M', 1000);
  await sleep(1_000);
  await exceed(leader, '40M', -1000);
}

function evict({ pod }: Leader): Promise<unknown> {
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod } };
  return cluster.client.request({
    method: 'POST',
    path: `/api/v1/namespaces/${namespace}/pods/${pod}/eviction`,
    body,
  });
}

const remove = ({ pod }: Leader) => cluster.kubectl('-n', namespace, 'delete', 'pod', pod, '--wait=false');

const faults: Readonly<Record<string, readonly [LockLossCause | null, (leader: Leader) => unknown]>> = {
  healthy: [null, () => undefined],
  released: [
    'Released',
    (leader) => holderAfterRenewal(cluster, { namespace, name: 'released' }).then(() => remove(leader)),
  ],
  deleted: ['PodDeleted', remove],
  evicted: ['PodDeleted', evict],
  killed: ['Crashed', (leader) => signal('KILL', leader)],
  exhausted: ['OutOfMemory', exhaust],
  frozen: ['HolderStalled', (leader) => signal('STOP', leader)],
};

async function leaderOf(lock: string): Promise<Leader> {
  const flags = [`--release-on-cancel=${lock === 'released'}`];
  const applier = new Applier(cluster.client);
  for (const object of candidates(namespace, lock, cluster.state.images.elector, {
    isUnique: true,
    replicas: 1,
    flags,
  }))
    await applier.apply(object);
  await vi.waitFor(async () => expect(await currentHolder(cluster, namespace, lock)).not.toBe(''), polling);
  // A few renewals show that the Lease is an election, and how often it is renewed.
  await sleep(8_000);
  const [pod = ''] = (await currentHolder(cluster, namespace, lock)).split('_');
  const object = await cluster.get(`/api/v1/namespaces/${namespace}/pods/${pod}`);
  const node = textAt(object, 'spec', 'nodeName');
  const id = textAt(listAt(object, 'status', 'containerStatuses')[0], 'containerID').replace(
    'containerd://',
    '',
  );
  const find = `find /sys/fs/cgroup -path '*${id}*' \\( -name memory.max -o -name memory.limit_in_bytes \\)`;
  return { pod, node, cgroup: (await onNode(node, `dirname "$(${find} | head -n 1)"`)).trim() };
}

/** The first cause for each lock. */
async function causesOf(locks: readonly string[]): Promise<Record<string, LockLossCause | null>> {
  const { kubeconfig } = cluster.state;
  const options = {
    kubeconfig,
    namespace,
    allNamespaces: false,
    log: [],
    auditLog: [],
    lockwardenNamespace: ownNamespace,
  };
  const { text } = await resultOf((io) => runDiagnoseCommand({ ...options, output: 'json' }, io));
  const { incidents } = JSON.parse(text) as { incidents: LockLossIncident[] };
  const causeOf = (name: string) => incidents.find(({ lock }) => lock.endsWith(`/${name}`))?.cause ?? null;
  return Object.fromEntries(locks.map((name) => [name, causeOf(name)]));
}

beforeAll(async () => {
  cluster = await KindCluster.open();
  await cluster.kubectl('create', 'namespace', namespace);
});

afterAll(async () => {
  await cluster.kubectl('delete', 'namespace', namespace, '--ignore-not-found', '--wait=false');
  cluster.close();
});

// In CI, the simulation and the unit tests have these causes, and failover.test.ts ends real containers.
test('names what happened to the container or the pod of each leader', { tags: 'trial' }, async () => {
  const entries = Object.entries(faults);
  await Promise.all(entries.map(async ([lock, [, inject]]) => inject(await leaderOf(lock))));
  // A frozen leader without a rival has no candidate either, so it gets one.
  await cluster.kubectl('-n', namespace, 'scale', 'deployment/frozen', '--replicas=2');
  const expected = Object.fromEntries(entries.map(([lock, [cause]]) => [lock, cause]));
  await vi.waitFor(async () => expect(await causesOf(Object.keys(faults))).toEqual(expected), polling);
});

// Kubernetes takes a minute to notice it, and the cluster another one to recover.
test('names a node that has stopped', { tags: 'trial' }, async () => {
  const { node } = await leaderOf('stranded');
  await docker('pause', node);
  try {
    await vi.waitFor(
      async () => expect(await causesOf(['stranded'])).toEqual({ stranded: 'NodeLost' }),
      polling,
    );
  } finally {
    await docker('unpause', node);
    await cluster.kubectl('wait', `node/${node}`, '--for=condition=Ready', '--timeout=3m');
    await cluster.untilRolledOut();
  }
});
