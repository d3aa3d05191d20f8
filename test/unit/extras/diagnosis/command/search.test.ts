/** `diagnose` searches the logs of pods for programs that have no lock. */
import { describe, expect, it } from 'vitest';
import {
  runDiagnoseCommand,
  type DiagnoseOptions,
} from '../../../../../src/extras/diagnosis/command/diagnose.ts';
import { likelyCandidatesFirst, sketchPod } from '../../../../../src/extras/diagnosis/command/likely-pods.ts';
import { PodLogSearch } from '../../../../../src/extras/diagnosis/command/pod-logs.ts';
import { emptyEvidence } from '../../../../../src/extras/diagnosis/evidence/evidence.ts';
import { lifecycleFactsOfPod } from '../../../../../src/extras/diagnosis/evidence/pod-facts.ts';
import { findElectionFlag } from '../../../../../src/extras/diagnosis/candidates/election-flags.ts';
import { leaseObject, timeAt } from '../../diagnosis/objects.ts';
import { orders, t0 } from '../../../../support/inspect/leases.ts';
import { clusterPerTest, type Cluster } from '../../../../support/inspect/cluster.ts';
import { bypassLine } from '../../../../support/inspect/log-lines.ts';
import { resultOf } from '../../../../support/commands/io.ts';

let cluster: Cluster;
/** The whole log of each pod, by its name. Null: the kubelet never ends it. */
const logs = new Map<string, readonly string[] | null>();
const { kubeconfig } = clusterPerTest((started) => {
  cluster = started;
  logs.clear();
  const { intercept } = cluster;
  cluster.intercept = (asked) => {
    const [, name] = /\/pods\/([^/]+)\/log$/.exec(asked.url.pathname) ?? [];
    const isAnswered = intercept(asked);
    if (isAnswered || name === undefined) return isAnswered;
    const since = timeAt(-Number(asked.url.searchParams.get('sinceSeconds') ?? 1e8));
    if (logs.get(name) === null) asked.stream();
    else asked.reply(200, (logs.get(name) ?? []).filter((line) => line >= since).join('\n'));
    return true;
  };
});

function pod(namespace: string, name: string, { args = [''], restartCount = 0, started = -600 } = {}) {
  const state = { running: { startedAt: timeAt(started) } };
  return {
    metadata: { namespace, name, uid: name, resourceVersion: '1', creationTimestamp: timeAt(started) },
    spec: { nodeName: 'node-1', containers: [{ name: 'main', args }] },
    status: { phase: 'Running', containerStatuses: [{ name: 'main', ready: true, restartCount, state }] },
  };
}

function addPods(...pods: readonly ReturnType<typeof pod>[]): void {
  for (const [namespace, each] of Map.groupBy(pods, ({ metadata }) => metadata.namespace))
    cluster.lists.set(`/api/v1/namespaces/${namespace}/pods`, each);
}

function run(options: Partial<DiagnoseOptions> = {}, terminal = false) {
  const usual = { log: [], auditLog: [], lockwardenNamespace: 'lockwarden-system', output: 'text' } as const;
  return resultOf((io) => runDiagnoseCommand({ ...usual, allNamespaces: true, kubeconfig, ...options }, io), {
    terminal,
  });
}

const forbidden = [-9, -6, -3].map(
  (second) =>
    `${timeAt(second)} error retrieving resource lock shop/stock: leases.coordination.k8s.io "stock" is forbidden: User "stock" cannot get resource "leases"`,
);
const elects = { args: ['--leader-elect'] };

describe('diagnose -A', () => {
  it('leaves out the locks of a policy test', async () => {
    const namespace = 'locktest-801a276fbe';
    cluster.leases(namespace, { orders: { renewedAgoMs: 60_000 } });
    cluster.runElector(namespace);
    expect((await run()).text).toContain(namespace);
    const labels = { [`test.lockwarden.dev/${namespace}`]: '9999999999' };
    cluster.objects.set('/api/v1/namespaces/lockwarden-system', { metadata: { labels } });
    expect((await run()).text).not.toContain(namespace);
    labels[`test.lockwarden.dev/${namespace}`] = '0';
    expect((await run()).text).toContain(namespace);
  });

  it('finds a program without a lock among more pods than it reads, and counts the others', async () => {
    addPods(
      ...Array.from({ length: 249 }, (_, index) => pod('apps', `web${index}`)),
      pod('shop', 'stock', elects),
    );
    logs.set('stock', forbidden);
    const { text, errors } = await run();
    expect(text).toMatch(/^Forbidden: lease\/shop\/stock$[^]*the logs of 50 of 250 pods were not read/m);
    expect(cluster.asked.filter((each) => each.endsWith('/log'))).toHaveLength(200);
    expect(text).not.toContain('check the name');
    expect(errors).toBe('');
  });

  it('goes on after a namespace whose logs are forbidden', async () => {
    addPods(pod('apps', 'web', elects), pod('shop', 'stock'));
    cluster.forbidden.add('/api/v1/namespaces/apps/pods/web/log');
    logs.set('stock', forbidden);
    const { text, errors } = await run({}, true);
    expect(errors).toContain('reading the cluster');
    expect(text).toMatch(/lease\/shop\/stock[^]*the logs of candidates were not read: .*`apps`/);
  });

  it('says that it could not search', async () => {
    cluster.forbidden.add('/api/v1/pods');
    expect((await run()).text).toContain('a program in a namespace without a lock may have been missed');
  });
});

it('says for whom a pod waits that began to stand a week ago', async () => {
  const started = -7 * 86_400;
  const lease = leaseObject(orders, { holder: 'a_1', renewed: -1, acquired: started });
  cluster.lists.set('/apis/coordination.k8s.io/v1/namespaces/team/leases', [lease]);
  addPods(pod('team', 'a', { started }), pod('team', 'b', { started }));
  for (const name of ['a', 'b'])
    logs.set(name, [
      `${timeAt(started)} attempting to acquire leader lease team/orders...`,
      `${timeAt(-5)} ok`,
    ]);
  const { text } = await run({ allNamespaces: false });
  expect(text.match(/.* waits .*/g)).toEqual(['  lease/team/orders: the pod team/b waits for a_1']);
});

it('reads the flags, logs and crashes of a sidecar, but not of another init container', () => {
  const { metadata, spec, status } = pod('team', 'a');
  const lastState = { terminated: { exitCode: 2, finishedAt: timeAt(-60) } };
  const withSidecar = {
    metadata,
    spec: {
      ...spec,
      initContainers: [{ name: 'setup' }, { name: 'elector', restartPolicy: 'Always', ...elects }],
    },
    status: {
      ...status,
      initContainerStatuses: [
        { name: 'setup', state: lastState },
        { name: 'elector', restartCount: 1, lastState, state: { running: { startedAt: timeAt(-50) } } },
      ],
    },
  };
  expect(sketchPod(withSidecar)).toMatchObject({
    hasElectionSetting: true,
    isUnwell: true,
    runs: [{ container: 'main' }, { container: 'elector', isPrevious: true }, { container: 'elector' }],
  });
  expect(findElectionFlag(withSidecar)).toEqual({ isOn: true, text: '--leader-elect' });
  expect(lifecycleFactsOfPod(withSidecar, t0)).toMatchObject([
    { kind: 'ended', container: 'elector', exitCode: 2, isOnly: false },
    { kind: 'running', fromMs: t0 - 50_000 },
  ]);
});

const noLocks = { losers: [], holders: [], lockNamespaces: [], unclearNamespaces: [] };

it('counts the records of this cluster’s replicas, and not those of a lockwarden in a virtual cluster', async () => {
  const evidence = emptyEvidence();
  const question = { client: cluster.server.client, namespace: null, sinceAgoMs: 86_400_000 };
  const search = new PodLogSearch(question, evidence);
  const known = { losers: [], holders: [], lockNamespaces: [], unclearNamespaces: [] };
  logs.set('guest', [`${timeAt(-9)} ${bypassLine(timeAt(-9))}`]);
  await search.readReplicas([sketchPod(pod('lockwarden-system', 'own'))], t0);
  await search.search(likelyCandidatesFirst([sketchPod(pod('tenant', 'guest'))], known), t0);
  expect(evidence).toEqual(emptyEvidence());
  await search.readReplicas([sketchPod(pod('lockwarden-system', 'guest'))], t0);
  expect(evidence).not.toEqual(emptyEvidence());
});

it('stops when its time is up, and keeps what it has read', async () => {
  logs.set('stock', forbidden).set('endless', null);
  const evidence = emptyEvidence();
  const reader = new PodLogSearch(
    { client: cluster.server.client, namespace: null, sinceAgoMs: 3_600_000 },
    evidence,
  );
  const pods = likelyCandidatesFirst([pod('shop', 'endless'), pod('shop', 'stock')].map(sketchPod), noLocks);
  await reader.search(pods, t0, { pods: 200, ms: 1_500 });
  expect(evidence.losses).toMatchObject([{ pod: 'shop/stock', ending: 'blocked' }]);
  expect(reader.progress).toBe('the logs of 1 of 2 pods');
  expect(reader.caveats).toEqual([expect.stringMatching(/1 of 2 pods were not read.* the time was up/)]);
});

it('reads the likely pods first, and one of each workload before a second', () => {
  const expected = [
    pod('team', 'lost-1'),
    pod('team', 'lost-0'),
    pod('team', 'flagged-0', elects),
    pod('team', 'db-operator'),
    pod('team', 'leads-1', elects),
    pod('team', 'leads-0', elects),
    pod('team', 'restarts', { restartCount: 3 }),
    pod('near', 'web'),
    pod('team', 'plain', { args: ['--selector=a', '--leader-elect=false'] }),
  ];
  const known = { ...noLocks, losers: ['team/lost-1'], holders: ['team/leads-1'], lockNamespaces: ['near'] };
  const second = pod('team', 'flagged-1', elects);
  const found = likelyCandidatesFirst([...expected.toReversed(), second].map(sketchPod), known);
  expect(found.map(({ key }) => key)).toEqual([...expected, second].map((each) => sketchPod(each).key));
});
