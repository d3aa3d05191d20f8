/** How `install` fits the manifests to a cluster, and what `status` says where nobody has. */
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import {
  chooseApiServerPorts,
  fitBudget,
  fitComponents,
  fitNetworkPolicy,
} from '../../../../src/commands/install/fit.ts';
import { nothingInstalled, type Installed } from '../../../../src/commands/install/installed.ts';
import { recordIn, withRecord, type InstallRecord } from '../../../../src/commands/install/record.ts';
import { processIo } from '../../../../src/commands/cli/io.ts';
import { monotonicMs } from '../../../../src/core/time/time.ts';
import { runLocksCommand } from '../../../../src/commands/locks/locks.ts';
import { runStatusCommand } from '../../../../src/commands/status/status.ts';
import { closedPorts } from '../../../../src/inspect/cluster/checks/fit.ts';
import { flowControlApi, readBudgetNote } from '../../../../src/inspect/cluster/reading/read-fit.ts';
import type { Deployment, NetworkPolicy } from '../../../../src/kube-client/objects.ts';
import { read } from '../../../project/style/tree.ts';
import { clusterPerTest, type Cluster } from '../../../support/inspect/cluster.ts';
import { memoryClient } from '../../../support/kube-client/memory-client.ts';
import { ownWebhookConfigurationApiPath } from '../../../support/paths.ts';
import { t0 } from '../../../support/inspect/leases.ts';
import { resultOf } from '../../../support/commands/io.ts';

const namespace = 'lockwarden-system';
const budgetPath = `/apis/policy/v1/namespaces/${namespace}/poddisruptionbudgets/lockwarden`;
const endpointsPath = '/api/v1/namespaces/default/endpoints/kubernetes';
const policy = parse(read('manifests/base/network-policy.yaml')) as NetworkPolicy;
const base = parse(read('manifests/base/deployment.yaml')) as Deployment;
const haPod = (parse(read('manifests/components/ha/deployment.yaml')) as Deployment).spec!.template!.spec!;

function deploymentOf(replicas: number, pod: object = {}): Deployment {
  const { template } = base.spec!;
  return { spec: { replicas, template: { ...template, spec: { ...template!.spec, ...pod } } } };
}

const node = { metadata: { labels: { 'kubernetes.io/os': 'linux' } } };
const tainted = (key: string) => ({ ...node, spec: { taints: [{ key, effect: 'NoSchedule' }] } });
const controlPlane = tainted('node-role.kubernetes.io/control-plane');
const listening = (port: number) => ({ subsets: [{ ports: [{ port }] }] });
const serving = (...apis: readonly string[]) => ({
  groups: apis.map((groupVersion) => ({ versions: [{ groupVersion }] })),
});

/** The user may read nothing else. */
function targetWith(objects: Readonly<Record<string, object>>) {
  const said: string[] = [];
  const client = memoryClient(({ url, reply }) =>
    reply(url.pathname in objects ? 200 : 403, objects[url.pathname] ?? {}),
  );
  return { client, namespace, said, say: (line: string) => void said.push(line) };
}

function afterRun(choices: Partial<InstallRecord>): Installed {
  const binding = { kind: 'ClusterRoleBinding', metadata: { name: 'lockwarden' }, subjects: [{ namespace }] };
  const empty = { version: '1', declined: [], apiServerPorts: [], pullSecrets: [] };
  const [stored] = withRecord([binding], { ...empty, source: { kind: 'program', image: null }, ...choices });
  return { ...nothingInstalled, record: recordIn(stored, namespace) };
}

describe('the components', () => {
  const openShift = [flowControlApi, 'security.openshift.io/v1'];

  it.each([
    [[flowControlApi], [], []],
    [openShift, [], ['openshift']],
    [openShift, ['openshift'], []],
    [[], ['ha'], ['no-flow-control']],
    [[], ['gke'], []],
  ])('with the APIs %j and %j gain %j', async (apis, wanted, added) => {
    const target = targetWith({ '/apis': serving(...apis) });
    expect((await fitComponents(target, wanted, [], nothingInstalled)).components).toEqual([
      ...wanted,
      ...added,
    ]);
    expect(target.said).toHaveLength(added.length);
  });

  it('stay removed until the user adds them', async () => {
    const target = targetWith({ '/apis': serving(...openShift) });
    const first = await fitComponents(target, [], ['openshift'], nothingInstalled);
    expect(await fitComponents(target, [], [], afterRun(first))).toEqual({
      components: [],
      declined: ['openshift'],
    });
    expect(await fitComponents(target, ['openshift'], [], afterRun(first))).toEqual({
      components: ['openshift'],
      declined: [],
    });
  });

  it.each([
    [0, ['openshift']],
    [2, []],
  ])('of an installation with %i ready pods gain %j on OpenShift', async (readyReplicas, components) => {
    const installed = { ...nothingInstalled, deployment: { ...base, status: { readyReplicas } } };
    expect(
      await fitComponents(targetWith({ '/apis': serving(...openShift) }), [], [], installed),
    ).toMatchObject({ components });
  });
});

describe('the NetworkPolicy', () => {
  it('gains only a port that it lacks', () => {
    expect(fitNetworkPolicy(targetWith({}), policy, base, [6443])).toEqual(policy);
    expect(
      closedPorts([fitNetworkPolicy(targetWith({}), policy, base, [6444])], base, [53, 443, 6444, 6445]),
    ).toEqual([6445]);
  });

  it.each([
    [{ [endpointsPath]: listening(7443) }, 7443],
    [{ [endpointsPath]: {} }, 6444],
    [{}, 6444],
  ])('keeps the last port only if none can be read: %j', async (objects, port) =>
    expect(await chooseApiServerPorts(targetWith(objects), afterRun({ apiServerPorts: [6444] }))).toEqual([
      port,
    ]),
  );

  it.each([
    [{ egress: [{}] }, []],
    [{ egress: [{ ports: [{ port: 6000, endPort: 7000 }] }] }, []],
    [{ egress: [{ ports: [{ port: 6444, protocol: 'UDP' }] }] }, [6444]],
    [{ egress: [{}], podSelector: { matchLabels: { app: 'other' } } }, [6444]],
  ])('beside one with %j closes %j', (spec, closed) =>
    expect(closedPorts([policy, { spec: { policyTypes: ['Egress'], ...spec } }], base, [6444])).toEqual(
      closed,
    ),
  );
});

describe('the disruption budget', () => {
  const usual = { maxUnavailable: 1 };
  const ha = { minAvailable: 2 };
  const single = { maxUnavailable: '100%' };
  const only = (spec: object) => ({ spec: { minAvailable: null, maxUnavailable: null, ...spec } });

  it.each([
    { name: 'no node yet', items: [], fitted: usual },
    { name: 'one node', items: [node], fitted: single },
    { name: 'one worker', items: [controlPlane, node], fitted: single },
    { name: 'one node with Linux', items: [{}, node], fitted: single },
    { name: 'a cordoned node', items: [tainted('node.kubernetes.io/unschedulable'), node], fitted: usual },
    {
      name: 'a tolerated taint',
      items: [controlPlane, node],
      deployment: deploymentOf(2, { tolerations: [{ operator: 'Exists' }] }),
      fitted: usual,
    },
    { name: 'more nodes than are read', items: [node], metadata: { continue: 'a' }, fitted: usual },
  ])('fits $name', async ({ deployment = base, fitted, ...list }) =>
    expect(await fitBudget(targetWith({ '/api/v1/nodes': list }), { spec: usual }, deployment)).toEqual(
      only(fitted),
    ),
  );

  it.each([
    [3, 3, ha],
    [2, 3, usual],
    [1, 3, usual],
    [3, 2, { maxUnavailable: 2 }],
    [3, 1, single],
  ])('of `ha` fits %i replicas on %i nodes', async (replicas, length, fitted) => {
    const target = targetWith({ '/api/v1/nodes': { items: Array.from({ length }, () => node) } });
    expect(await fitBudget(target, { spec: ha }, deploymentOf(replicas, haPod))).toEqual(only(fitted));
  });

  it.each([
    [3, 3, true],
    [3, 2, false],
    [5, 5, false],
  ])('that lets two of %i replicas on %i nodes stop gets a note: %s', async (replicas, length, isNoted) => {
    const { client } = targetWith({
      '/api/v1/nodes': { items: Array.from({ length }, () => node) },
      [budgetPath]: { spec: { maxUnavailable: 2 } },
      [`/apis/apps/v1/namespaces/${namespace}/deployments/lockwarden`]: {
        ...deploymentOf(replicas, haPod),
        status: { replicas },
      },
    });
    expect((await readBudgetNote(client, namespace)) !== null).toBe(isNoted);
  });

  it.each([usual, single])('stays %j if the user may not list nodes', async (spec) =>
    expect(await fitBudget(targetWith({ [budgetPath]: { spec } }), { spec: usual }, base)).toEqual(
      only(spec),
    ),
  );
});

describe('`status`', () => {
  let cluster: Cluster;
  const { kubeconfig } = clusterPerTest((started) => {
    cluster = started;
    cluster.lists.set(`/apis/networking.k8s.io/v1/namespaces/${namespace}/networkpolicies`, [policy]);
    cluster.objects
      .set('/apis', serving())
      .set(`/api/v1/namespaces/${namespace}`, {})
      .set(`/apis/apps/v1/namespaces/${namespace}/deployments/lockwarden`, base)
      .set(endpointsPath, listening(6444))
      .set(ownWebhookConfigurationApiPath, {});
  });
  const status = () =>
    resultOf((io) =>
      runStatusCommand({ kubeconfig, namespace, output: 'table', wait: false, timeout: '1s' }, io),
    );

  it('names a closed port and a missing API while lockwarden does not start', async () =>
    expect((await status()).text).toMatch(/cannot start.*NetworkPolicy.*6444.*no-flow-control/s));

  const waitingLines = async (): Promise<string> => {
    const options = { kubeconfig, namespace, output: 'table', wait: true, timeout: '1s' } as const;
    let ms = 0;
    const clock = { ...processIo().clock, monotonicMs: () => monotonicMs(ms) };
    const sleep = () => Promise.resolve(void (ms += 1_000));
    return (await resultOf((io) => runStatusCommand(options, io), { clock, sleep })).errors;
  };

  it.each([
    [0, 'lockwarden is starting'],
    [600_000, 'because it has no Deployment'],
  ])(
    'without a Deployment, and with a webhook configuration that is empty for %i ms: %s',
    async (ageMs, clause) => {
      const creationTimestamp = new Date(t0 - ageMs).toISOString();
      cluster.objects.set(endpointsPath, listening(6443));
      cluster.objects.set(ownWebhookConfigurationApiPath, { metadata: { creationTimestamp } });
      cluster.objects.delete(`/apis/apps/v1/namespaces/${namespace}/deployments/lockwarden`);
      expect((await status()).text).toContain(clause);
    },
  );

  const service = { service: { namespace, name: 'lockwarden' } };
  it.each([
    ['scaled to zero', 0, service, 'lockwarden does not answer, because it is scaled to zero'],
    [
      'scaled to zero before its first start',
      0,
      null,
      'lockwarden does not answer, because it is scaled to zero',
    ],
    ['deleted', null, service, 'lockwarden does not answer, because it has no Deployment'],
    ['not created yet', null, null, 'lockwarden is starting'],
    ['scaled to zero for a replica outside', 0, { url: 'https://localhost' }, 'lockwarden does not answer'],
    ['as usual', 2, service, 'lockwarden does not answer'],
  ])('agrees with `locks` about a Deployment that is %s', async (_, replicas, clientConfig, clause) => {
    const path = `/apis/apps/v1/namespaces/${namespace}/deployments/lockwarden`;
    const webhooks = clientConfig && [{ name: 'leases', clientConfig, rules: [{ resources: ['leases'] }] }];
    cluster.objects.set(endpointsPath, listening(6443)).set(ownWebhookConfigurationApiPath, { webhooks });
    if (replicas === null) cluster.objects.delete(path);
    else cluster.objects.set(path, { ...base, spec: { ...base.spec, replicas } });
    cluster.leases('team', { orders: {} });
    const options = { kubeconfig, lockwardenNamespace: namespace, allNamespaces: true, watch: false };
    const locks = await resultOf((io) =>
      runLocksCommand({ ...options, output: 'table', sortBy: 'name' }, io),
    );
    for (const { text } of [await status(), locks]) {
      expect(text).toContain(`Not protected: ${clause}`);
      expect(text.includes('get pods')).toBe(!clause.includes('because'));
      const scale = `kubectl -n ${namespace} scale deployment lockwarden --current-replicas=0 --replicas=${base.spec!.replicas}`;
      expect(text.includes(scale)).toBe(clause.includes('zero'));
      expect(/install\s+lockwarden\s+again/.test(text)).toBe(clause.includes('no Deployment'));
    }
    const cause = /waiting for its pods \(lockwarden (.*)\)/.exec(await waitingLines())?.[1];
    expect(cause).toBe(clause.split('because it ')[1]);
  });

  it.each([
    [0, 'FailedScheduling', true],
    [1, 'FailedScheduling', false],
    [0, 'Unhealthy', false],
  ])('with %i ready replicas, names the Event %s of a pod: %s', async (readyReplicas, reason, isNamed) => {
    const apps = `/apis/apps/v1/namespaces/${namespace}`;
    const core = `/api/v1/namespaces/${namespace}`;
    const labels = { ...base.spec!.template!.metadata!.labels, 'pod-template-hash': 'a' };
    const metadata = { name: 'a', namespace, uid: 'u', resourceVersion: '1', labels };
    cluster.objects.set(`${apps}/deployments/lockwarden`, { ...base, status: { readyReplicas } });
    cluster.lists.set(`${apps}/replicasets`, [{ metadata }]);
    cluster.lists.set(`${core}/pods`, [{ metadata }]);
    cluster.lists.set(`${core}/events`, [
      { metadata, involvedObject: { kind: 'Pod', uid: 'u' }, type: 'Warning', reason },
    ]);
    expect((await status()).text.includes(`pod a: ${reason}`)).toBe(isNamed);
    expect((await waitingLines()).includes(`waiting for its pods (pod a: ${reason})`)).toBe(isNamed);
    cluster.leases('team', { orders: {} });
    const options = { kubeconfig, lockwardenNamespace: namespace, allNamespaces: true, watch: false };
    const locks = await resultOf((io) =>
      runLocksCommand({ ...options, output: 'table', sortBy: 'name' }, io),
    );
    expect(locks.text).toContain(isNamed ? 'pods cannot start' : 'is starting');
  });

  it.each([
    [1, [node], 2, 'would block'],
    [1, [node], 0, undefined],
    [1, [node, node], 2, undefined],
    ['100%', [node], 2, undefined],
    ['100%', [node, node], 2, 'lets a'],
  ])(
    'passes a running installation, and only notes a budget of %s that does not fit',
    async (maxUnavailable, nodes, replicas, note) => {
      const renewTime = new Date(t0).toISOString().replace('Z', '000Z');
      cluster.lists.set(
        '/api/v1/nodes',
        nodes.map(({ metadata }, index) => ({ metadata: { ...metadata, name: `node-${index}` } })),
      );
      cluster.objects
        .set(`/apis/apps/v1/namespaces/${namespace}/deployments/lockwarden`, {
          ...base,
          status: { replicas },
        })
        .set(budgetPath, { spec: { maxUnavailable } })
        .set(`/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/lockwarden-guard`, {
          spec: { holderIdentity: 'a', leaseDurationSeconds: 10, renewTime },
        })
        .set(ownWebhookConfigurationApiPath, {
          webhooks: [
            {
              name: 'leases',
              clientConfig: { url: 'https://localhost' },
              rules: [{ resources: ['leases'] }],
            },
          ],
        });
      const { exitCode, text } = await status();
      expect([exitCode, /PodDisruptionBudget (\w+ \w+)/.exec(text)?.[1]]).toEqual([0, note]);
      expect(text).not.toMatch(/NetworkPolicy|flow/);
    },
  );
});
