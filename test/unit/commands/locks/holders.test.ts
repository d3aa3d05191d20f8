/** `locks`, `explain` and `diagnose` name the same pod for a holder, and none that never existed. */
import { describe, expect, it } from 'vitest';
import {
  runDiagnoseCommand,
  type DiagnoseOptions,
} from '../../../../src/extras/diagnosis/command/diagnose.ts';
import { runExplainCommand } from '../../../../src/commands/explain/explain.ts';
import { runLocksCommand } from '../../../../src/commands/locks/locks.ts';
import type { LockLossIncident } from '../../../../src/extras/diagnosis/incidents/incident.ts';
import type { LockRow } from '../../../../src/inspect/cluster/rows/lock-rows.ts';
import { objectAt, type JsonObject } from '../../../../src/general/json.ts';
import { leaseObject, podObject, timeAt } from '../../extras/diagnosis/objects.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { resultOf } from '../../../support/commands/io.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => (cluster = started));
const common = { kubeconfig, lockwardenNamespace: 'lockwarden-system', output: 'json' } as const;

type Pod = readonly [key: string, spec?: JsonObject, metadata?: JsonObject];

/** The lock has expired, so that `diagnose` has an incident. */
function setUp(lock: string, holder: string, manager: string, pods: readonly Pod[]): void {
  const [namespace = '', name = ''] = lock.split('/');
  cluster.objects.set(`/api/v1/namespaces/${namespace}`, { metadata: { name: namespace } });
  cluster.lists.set(`/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`, [
    leaseObject({ kind: 'Lease', namespace, name }, { holder, manager, renewed: -120, acquired: -600 }),
  ]);
  for (const [key, spec, metadata] of pods) {
    const [home = '', podName = ''] = key.split('/');
    const pod = podObject(podName, { namespace: home });
    cluster.objects.set(`/api/v1/namespaces/${home}/pods/${podName}`, {
      ...pod,
      metadata: { ...objectAt(pod, 'metadata'), ...metadata },
      spec: { ...objectAt(pod, 'spec'), ...spec },
    });
  }
}

async function diagnosed(options: Partial<DiagnoseOptions>) {
  const { text } = await resultOf((io) =>
    runDiagnoseCommand({ ...common, log: [], auditLog: [], allNamespaces: false, ...options }, io),
  );
  const { incidents, abandoned, limits } = JSON.parse(text) as Record<
    'incidents' | 'abandoned',
    LockLossIncident[]
  > & { limits: string[] };
  return {
    pods: [...new Set([...incidents, ...abandoned].map(({ pod }) => pod))],
    limits: limits.join('\n'),
  };
}

const keyOf = ({ pod }: Pick<LockRow, 'pod'>) => pod && `${pod.namespace}/${pod.name}`;

async function listed(namespace: string, allNamespaces: boolean) {
  const { text } = await resultOf((io) =>
    runLocksCommand({ ...common, namespace, allNamespaces, watch: false, sortBy: 'name' }, io),
  );
  return (JSON.parse(text) as { locks: LockRow[] }).locks.map(keyOf);
}

const on = (nodeName: string): JsonObject => ({ nodeName, hostNetwork: true });
const issuer = 'issuer-7d4b9c6f5d-x2b4k';
const oldIssuer = 'issuer-5f6b8c9d77-m9n2p';
const operator = 'kube-system/mesh-operator-7d4b9c6f5d-x2b4k';
const agent: Pod = ['kube-system/mesh-b2c4d', on('worker-1')];
const vip = 'kube-system/kube-vip-ds-b2c4d';
const toldNode = { containers: [{ env: [{ valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }] }] };
const manyVips = Array.from('bcdfghjklmnp', (each): Pod => [
  `kube-system/kube-vip-ds-zzzz${each}`,
  on(`other-${each}`),
]);
const ofMesh = ['kube-system/mesh-operator-lock', 'worker-1-k2m4n6p8q9', 'mesh-operator-generic'] as const;
const ofVip = ['kube-system/plndr-cp-lock', 'worker-1', 'kube-vip'] as const;
const ofIssuer = ['kube-system/issuer', `${issuer}-external`, 'manager'] as const;

it.each<[string, string, string, string, readonly Pod[], string | null]>([
  ['in another namespace', ...ofIssuer, [[`certs/${issuer}`]], `certs/${issuer}`],
  ['that a rollout has replaced there', ...ofIssuer, [[`certs/${oldIssuer}`]], `certs/${issuer}`],
  ['of an add-on that was uninstalled', ...ofIssuer, [], null],
  ['behind a node with a suffix', ...ofMesh, [agent, [operator, on('worker-1')]], operator],
  ['behind the short name of a node', ...ofMesh, [[operator, on('worker-1.example.com')]], operator],
  ['that has left its node', ...ofMesh, [agent, [operator, on('worker-10')]], null],
  ['of an operator of which only the agent is left', ...ofMesh, [agent], null],
  [
    'beside another program on its node',
    ...ofVip,
    [
      [vip, on('worker-1')],
      ['kube-system/kube-proxy-b2c4d', on('worker-1')],
    ],
    vip,
  ],
  ['in a large DaemonSet', ...ofVip, [...manyVips, [vip, on('worker-1')]], vip],
  ['that is told its node', ...ofVip, [[vip, { nodeName: 'worker-1', ...toldNode }]], vip],
  ['that cannot know its node', ...ofVip, [[vip, { nodeName: 'worker-1' }]], null],
  [
    'that a younger one has replaced',
    ...ofVip,
    [[vip, on('worker-1'), { creationTimestamp: timeAt(-60) }]],
    null,
  ],
  [
    'that has a twin on its node',
    ...ofVip,
    [
      [vip, on('worker-1')],
      ['kube-system/kube-vip-ds-f5g6h', on('worker-1')],
    ],
    null,
  ],
  [
    'behind a node, in another namespace',
    'shop/kubevip-web',
    'worker-1',
    'kube-vip',
    [[vip, on('worker-1')]],
    vip,
  ],
  [
    'of a lost node that was named like a pod',
    'shop/kubevip-web',
    'pool-7d4b9c6f5d-x2b4k',
    'kube-vip',
    [[vip, on('pool-7d4b9c6f5d-m9n2p')]],
    null,
  ],
  [
    'of the scheduler',
    'kube-system/kube-scheduler',
    'cp-1_a',
    'm',
    [['kube-system/kube-scheduler-cp-1']],
    'kube-system/kube-scheduler-cp-1',
  ],
  ['of a provider’s scheduler', 'kube-system/kube-scheduler', 'cp-1_a', 'm', [], null],
  ['that has died, and has a namesake at another tenant', 'staging/db', 'db-0', 'm', [['shop/db-0']], null],
])('all commands agree on a pod %s', async (_, lock, holder, manager, pods, expected) => {
  setUp(lock, holder, manager, pods);
  const [namespace = ''] = lock.split('/');
  const explained = await resultOf((io) => runExplainCommand({ ...common, lock: `lease/${lock}` }, io));
  const answers = {
    explain: [keyOf(JSON.parse(explained.text) as LockRow)],
    'locks -A': await listed(namespace, true),
    'locks -n': await listed(namespace, false),
    'diagnose -A': (await diagnosed({ allNamespaces: true })).pods,
    'diagnose -n of the lock': (await diagnosed({ namespace })).pods,
    'diagnose -n of the pod': (await diagnosed({ namespace: expected?.split('/')[0] ?? namespace })).pods,
  };
  expect(answers).toEqual(Object.fromEntries(Object.keys(answers).map((key) => [key, [expected]])));
});

describe('diagnose -n', () => {
  it('leaves out the lock of a namesake, also if its pod may not be seen', async () => {
    setUp('kube-system/db', 'db-0', 'm', [['shop/db-0'], ['kube-system/db-0']]);
    expect((await diagnosed({ namespace: 'shop' })).pods).toEqual([]);
    cluster.forbidden.add('/api/v1/pods');
    expect((await diagnosed({ namespace: 'shop' })).pods).toEqual([]);
  });

  it('keeps to the name that it is asked about', async () => {
    setUp(...ofIssuer, [[`certs/${issuer}`]]);
    expect((await diagnosed({ namespace: 'certs', lock: 'issuer' })).pods).toHaveLength(1);
    expect((await diagnosed({ namespace: 'certs', lock: 'other' })).pods).toEqual([]);
  });

  it('tries kube-system if it may not list all Leases, and says what may be missing', async () => {
    setUp(...ofIssuer, [[`certs/${issuer}`]]);
    cluster.forbidden.add('/apis/coordination.k8s.io/v1/leases').add('/api/v1/pods');
    const { pods, limits } = await diagnosed({ namespace: 'certs' });
    expect(pods).toEqual([`certs/${issuer}`]);
    expect(limits).toContain('in other namespaces may be missing');
  });
});

it.each([
  ['other/ledger-0', true],
  ['team/ledger-0', false],
])('the pod %s, found by its name, is called a guess: %s', async (pod, isGuess) => {
  setUp('team/ledger', 'ledger-0', 'ledger', [[pod]]);
  cluster.leases('team', { ledger: { holder: 'ledger-0' } });
  const options = {
    ...common,
    namespace: 'team',
    allNamespaces: false,
    watch: false,
    sortBy: 'name',
  } as const;
  for (const output of ['table', 'wide'] as const) {
    const ofLocks = await resultOf((io) => runLocksCommand({ ...options, output }, io));
    const ofExplain = await resultOf((io) =>
      runExplainCommand({ ...options, lock: 'lease/ledger', output }, io),
    );
    expect(ofLocks.text.includes('other/ledger-0 (a guess)')).toBe(isGuess);
    expect(ofExplain.text.includes('perhaps in the pod other/ledger-0')).toBe(isGuess);
    expect((ofLocks.text + ofExplain.text).includes('guess')).toBe(isGuess);
  }
});
