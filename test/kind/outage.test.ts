/** docs/extras/failover.md#survive-an-outage, followed by running only what `diagnose` prints. The leader is a manager of controller-runtime. */
import { setTimeout as sleep } from 'node:timers/promises';

import { afterAll, beforeAll, expect, test, vi } from 'vitest';

import { runDiagnoseCommand } from '../../src/extras/diagnosis/command/diagnose.ts';
import { jsonValueAt, listAt, textAt } from '../../src/general/json.ts';
import { run } from '../../tools/kind/engine.ts';
import { resultOf } from '../support/commands/io.ts';
import { Applier } from '../integration/support/manifests.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { candidates, currentHolder } from './support/electors.ts';

const namespace = 'outage';
const lock = 'orders';
const outageMs = 60_000;
/** The library's defaults, spelled out as charts do. */
const flags = ['lease-duration=15s', 'renew-deadline=10s', 'retry-period=2s'].map(
  (each) => `--leader-elect-${each}`,
);
const polling = { timeout: 180_000, interval: 1_000 };

let cluster: KindCluster;

const shell = (script: string) => run('sh', ['-ec', script], { ...process.env, ...cluster.state.env });
const onNode = (node: string, script: string) =>
  run('docker', ['exec', node, 'sh', '-ec', script], { ...process.env, ...cluster.state.env });
const holder = () => currentHolder(cluster, namespace, lock);
const podOf = (identity: string) =>
  cluster.get(`/api/v1/namespaces/${namespace}/pods/${identity.split('_')[0] ?? ''}`);
const statusOf = async (identity: string) => listAt(await podOf(identity), 'status', 'containerStatuses')[0];

/** Resolves to the holder, once the lock has been renewed after this call. */
async function renewingHolder(ofNamespace = namespace, name = lock): Promise<string> {
  const sinceMs = Date.now();
  return vi.waitFor(async () => {
    const spec = await cluster.spec(ofNamespace, name);
    expect(Date.parse(textAt(spec, 'renewTime'))).toBeGreaterThan(sinceMs);
    expect(textAt(spec, 'holderIdentity')).not.toBe('');
    return textAt(spec, 'holderIdentity');
  }, polling);
}

/** Stops the API server's process, so that requests hang. The kubelet lets its probe fail for 80 s before it restarts it. */
async function outage(): Promise<void> {
  const node = `${cluster.state.cluster}-control-plane`;
  const find = `grep -l '^kube-apiserver$' /proc/[0-9]*/comm 2>/dev/null | cut -d/ -f3`;
  const pid = (await onNode(node, find)).trim();
  await onNode(node, `kill -STOP ${pid}`);
  try {
    await sleep(outageMs);
  } finally {
    await onNode(node, `kill -CONT ${pid}`);
  }
}

/** The lines of a diagnosis that are indented as commands. */
async function diagnosis(): Promise<{ readonly text: string; readonly commands: string }> {
  const options = {
    kubeconfig: cluster.state.kubeconfig,
    namespace,
    allNamespaces: false,
    log: [],
    auditLog: [],
  };
  const { text } = await resultOf((io) =>
    runDiagnoseCommand({ ...options, lockwardenNamespace: ownNamespace, output: 'text' }, io),
  );
  return {
    text,
    commands: text
      .split('\n')
      .filter((line) => line.startsWith(' '.repeat(7)))
      .join('\n'),
  };
}

/** Resolves to the time until another process holds the lock. */
async function kill(leader: string): Promise<number> {
  const node = textAt(await podOf(leader), 'spec', 'nodeName');
  const id = textAt(await statusOf(leader), 'containerID').replace('containerd://', '');
  const procs = `find /sys/fs/cgroup -path '*${id}*' -name cgroup.procs | head -n 1`;
  const killedMs = Number(await onNode(node, `kill -9 $(head -n 1 "$(${procs})"); date +%s%3N`));
  await vi.waitFor(async () => expect([leader, '']).not.toContain(await holder()), polling);
  return Date.parse(textAt(await cluster.spec(namespace, lock), 'acquireTime')) - killedMs;
}

beforeAll(async () => {
  cluster = await KindCluster.open();
  const applier = new Applier(cluster.client);
  const options = { isManager: true, replicas: 2, flags };
  for (const object of candidates(namespace, lock, cluster.state.images.elector, options))
    await applier.apply(object);
});

// The outages cost the control plane and lockwarden their leaders, and the other tests need them.
afterAll(async () => {
  await cluster.kubectl('delete', 'namespace', namespace, '--ignore-not-found', '--wait=false');
  await Promise.all(
    ['kube-controller-manager', 'kube-scheduler'].map((name) => renewingHolder('kube-system', name)),
  );
  await cluster.kubectl('wait', 'nodes', '--all', '--for=condition=Ready', '--timeout=3m');
  await cluster.untilRolledOut();
  cluster.close();
});

// It takes five minutes, and restarts the control plane's leaders.
test(
  'after the remedy, a leader outlasts an outage of a minute, and a dead one is replaced within seconds',
  { tags: 'trial' },
  async () => {
    const first = await renewingHolder();
    // A few renewals show that the Lease is an election.
    await sleep(5_000);
    await outage();
    await vi.waitFor(async () => expect(jsonValueAt(await statusOf(first), 'restartCount')).toBe(1), polling);

    const { text, commands } = await vi.waitFor(async () => {
      const found = await diagnosis();
      expect(found.text).toMatch(/^ControlPlaneUnavailable: [^]*To survive it: The API server was away for/m);
      expect(found.commands).toMatch(/deadHolder[^]*patch deployment/);
      return found;
    }, polling);
    await shell(commands);
    await cluster.kubectl('-n', namespace, 'rollout', 'status', `deployment/${lock}`, '--timeout=3m');
    await vi.waitFor(
      async () => expect((await cluster.spec(namespace, lock))['leaseDurationSeconds']).toBeGreaterThan(60),
      polling,
    );

    const cured = await renewingHolder();
    await outage();
    expect(await renewingHolder()).toBe(cured);
    // For 32 renewals, lockwarden expects another one to be as late as that of the outage.
    await Promise.all([renewingHolder(ownNamespace, 'lockwarden'), sleep(36_000)]);
    expect(await renewingHolder()).toBe(cured);
    expect(jsonValueAt(await statusOf(cured), 'restartCount')).toBe(0);

    const failoverMs = await kill(cured);
    console.log(`${text}\nThe next leader came after ${failoverMs} ms.`);
    const obstacles = JSON.stringify(await cluster.logged('silent holder not released'));
    // LIMIT: twice the five seconds, so that a busy machine does not fail it. The lease is over ten times as long.
    expect(failoverMs, obstacles).toBeLessThan(10_000);
  },
);
