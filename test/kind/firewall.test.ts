/** An election of client-go with 5/3/1 s, whose requests end after 1.5 s, while calls of the webhook get no answer. */
// In CI, test/simulation/firewall.test.ts closes the port.
// @module-tag trial
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';

import { runStatusCommand } from '../../src/commands/status/status.ts';
import { listAt, objectAt, textAt } from '../../src/general/json.ts';
import { run } from '../../tools/kind/engine.ts';
import { Applier } from '../integration/support/manifests.ts';
import { untilInCharge } from '../integration/support/serve-process.ts';
import { resultOf } from '../support/commands/io.ts';
import { KindCluster, ownNamespace } from './support/cluster.ts';
import { candidates, currentHolder } from './support/electors.ts';

const namespace = 'firewall';
const lock = 'orders';
const flags = ['--lease-duration=5s', '--renew-deadline=3s', '--retry-period=1s'];
const polling = { timeout: 90_000, interval: 500 };

let cluster: KindCluster;

const holder = () => currentHolder(cluster, namespace, lock);
const patch = (ofNamespace: string, object: string, spec: object, ...more: string[]) =>
  cluster.kubectl(
    '-n',
    ofNamespace,
    'patch',
    object,
    '--type=merge',
    `--patch=${JSON.stringify({ spec })}`,
    ...more,
  );
const theft = () =>
  patch(namespace, `lease/${lock}`, { holderIdentity: 'thief' }, '--dry-run=server').catch(String);
const untilRejectedBy = (who: string) =>
  vi.waitFor(async () => expect(await theft()).toContain(who), polling);
const secondsSince = (startMs: number): string => ((Date.now() - startMs) / 1_000).toFixed(1);

async function signal(name: 'KILL' | 'STOP' | 'CONT', ofNamespace: string, podName: string): Promise<void> {
  const pod = await cluster.get(`/api/v1/namespaces/${ofNamespace}/pods/${podName}`);
  const id = textAt(listAt(pod, 'status', 'containerStatuses')[0], 'containerID').replace(
    'containerd://',
    '',
  );
  const procs = `find /sys/fs/cgroup -path '*${id}*' -name cgroup.procs | head -n 1`;
  await onNode(textAt(pod, 'spec', 'nodeName'), `kill -${name} $(cat "$(${procs})")`);
}

async function onNode(node: string, script: string): Promise<void> {
  await run('docker', ['exec', node, 'sh', '-ec', script], { ...process.env, ...cluster.state.env });
}

/** Some network plugins answer a blocked call with ICMP. It then fails at once, and holds up nobody. */
async function dropSilently(): Promise<void> {
  const rule = 'OUTPUT -p icmp --icmp-type destination-unreachable -j DROP';
  for (const node of listAt(await cluster.get('/api/v1/nodes'), 'items')) {
    const name = textAt(node, 'metadata', 'name');
    await onNode(name, `iptables -w -I ${rule}`);
    onTestFinished(() => onNode(name, `iptables -w -D ${rule}`));
  }
}

async function failOver(): Promise<void> {
  const leader = await holder();
  await signal('KILL', namespace, leader.split('_')[0] ?? '');
  await vi.waitFor(async () => expect([leader, '']).not.toContain(await holder()), polling);
}

beforeAll(async () => {
  cluster = await KindCluster.open();
  const applier = new Applier(cluster.client);
  const options = { isUnique: true, replicas: 2, flags };
  for (const object of candidates(namespace, lock, cluster.state.images.elector, options))
    await applier.apply(object);
  await untilRejectedBy('admission webhook');
});

afterAll(async () => {
  await cluster.kubectl('delete', 'namespace', namespace, '--ignore-not-found', '--wait=false');
  cluster.close();
});

test('a killed leader gets a successor while a NetworkPolicy closes the webhook’s port', async () => {
  const policy = await cluster.get(
    `/apis/networking.k8s.io/v1/namespaces/${ownNamespace}/networkpolicies/lockwarden`,
  );
  const rules = listAt(policy, 'spec', 'ingress');
  const allow = (ingress: readonly unknown[]) => patch(ownNamespace, 'networkpolicy/lockwarden', { ingress });
  await dropSilently();
  await allow(rules.filter((rule) => listAt(rule, 'ports').every((each) => objectAt(each)['port'] !== 9443)));
  try {
    const closedMs = Date.now();
    // By then no connection is left from before the policy.
    await untilRejectedBy('ValidatingAdmissionPolicy');
    await failOver();
    console.log(`kind: the next leader came ${secondsSince(closedMs)} s after the port was closed`);
    await untilRejectedBy('ValidatingAdmissionPolicy');
    const options = {
      kubeconfig: cluster.state.kubeconfig,
      namespace: ownNamespace,
      wait: false,
      timeout: '5s',
    };
    // A candidate may get its lock before the webhook is withdrawn, which takes at least 20 s.
    await vi.waitFor(async () => {
      const configuration = await cluster.kubectl(
        'get',
        'validatingwebhookconfiguration/lockwarden',
        '-o=json',
      );
      expect(configuration).toContain('withdrawn-because-calls-time-out');
    }, polling);
    const { text } = await resultOf((io) => runStatusCommand({ ...options, output: 'table' }, io));
    expect(text.replaceAll(/\s+/g, ' ')).toMatch(/^Not protected.*is withdrawn.*Check that firewalls/);
    expect(text).not.toContain('ValidatingWebhookConfiguration');
  } finally {
    await allow(rules);
  }
  const openedMs = Date.now();
  await untilRejectedBy('admission webhook');
  console.log(`kind: the webhook rejected a theft ${secondsSince(openedMs)} s after the port was opened`);
});

// It costs lockwarden its leader.
test('readiness ends the calls if all replicas hang', async () => {
  await untilInCharge(cluster.client);
  const replicas = await cluster.replicas();
  onTestFinished(async () => {
    await Promise.all(replicas.map((each) => signal('CONT', ownNamespace, each)));
    await untilRejectedBy('admission webhook');
  });
  await Promise.all(replicas.map((each) => signal('STOP', ownNamespace, each)));
  const stoppedMs = Date.now();
  const create = () =>
    cluster.client.request({
      method: 'POST',
      path: `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`,
      query: { dryRun: 'All' },
      body: { metadata: { name: 'new' } },
      timeoutMs: 1_500,
    });
  await expect(create()).rejects.toMatchObject({ kind: 'timeout' });
  // LIMIT: after a minute, the liveness probe would end the calls.
  await vi.waitFor(create, { timeout: 40_000, interval: 100 });
  console.log(`kind: calls ended ${secondsSince(stoppedMs)} s after all replicas began to hang`);
  await failOver();
});
