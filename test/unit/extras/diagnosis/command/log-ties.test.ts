/** A pod in `guest` logs the name of a lock in `team`, whose holder has renewed it for ten minutes. */
import { expect, it } from 'vitest';
import { runDiagnoseCommand } from '../../../../../src/extras/diagnosis/command/diagnose.ts';
import { objectAt, textAt, type JsonObject } from '../../../../../src/general/json.ts';
import { clusterPerTest, type Cluster } from '../../../../support/inspect/cluster.ts';
import { resultOf } from '../../../../support/commands/io.ts';
import { orders } from '../../../../support/inspect/leases.ts';
import { failure } from '../../../../support/kube-client/fake-api-server.ts';
import { leaseObject, timeAt } from '../../diagnosis/objects.ts';
import { a, b, c } from './support/scene.ts';

let cluster: Cluster;
const { kubeconfig } = clusterPerTest((started) => (cluster = started));

const refused = 'dial tcp 10.96.41.7:443: connect: connection refused';
const failing = (error: string, lock = 'team/orders') =>
  [-9, -7, -5, -3].map((second) => `${timeAt(second)} error retrieving resource lock ${lock}: ${error}`);
const forbidden = (user: string) =>
  failing(
    `leases.coordination.k8s.io "orders" is forbidden: User "system:serviceaccount:${user}" cannot get`,
  );
const withKubeconfig = { containers: [{ name: 'main', args: ['--kubeconfig=/etc/guest/config'] }] };

interface Guest {
  readonly namespace?: string;
  readonly name?: string;
  readonly spec?: JsonObject;
  readonly annotations?: JsonObject;
  readonly log?: readonly string[];
  /** The answer to a SubjectAccessReview. Null: the user may not ask. */
  readonly mayUpdate?: boolean | null;
}

function podOf(namespace: string, name: string, { spec, annotations }: Guest = {}) {
  const state = { running: { startedAt: timeAt(-600) } };
  return {
    metadata: { namespace, name, annotations, uid: name, resourceVersion: '1' },
    spec: { nodeName: 'node-1', serviceAccountName: 'app', containers: [{ name: 'main' }], ...spec },
    status: { phase: 'Running', containerStatuses: [{ name: 'main', ready: true, restartCount: 0, state }] },
  };
}

async function diagnoseWith(guest: Guest): Promise<string> {
  const { namespace = 'guest', name = `other-${c}`, log = failing(refused), mayUpdate = false } = guest;
  const lease = leaseObject(orders, { holder: a, renewed: -1, acquired: -600 });
  cluster.lists.set('/apis/coordination.k8s.io/v1/namespaces/team/leases', [lease]);
  const pods = [podOf('team', a), podOf(namespace, name, guest)];
  for (const [key, each] of Map.groupBy(pods, ({ metadata }) => metadata.namespace))
    cluster.lists.set(`/api/v1/namespaces/${key}/pods`, each);
  cluster.onWrite = (asked) => {
    const isOfGuest =
      textAt(objectAt(asked.body, 'spec'), 'user') === `system:serviceaccount:${namespace}:app`;
    if (mayUpdate === null) asked.reply(403, failure(403, 'Forbidden'));
    else asked.reply(201, { status: { allowed: mayUpdate && isOfGuest } });
  };
  const { intercept } = cluster;
  cluster.intercept = (asked) => {
    if (!asked.url.pathname.endsWith('/log')) return intercept(asked);
    asked.reply(200, asked.url.pathname.includes(name) ? log.join('\n') : '');
    return true;
  };
  const options = {
    log: [],
    auditLog: [],
    lockwardenNamespace: 'lockwarden-system',
    output: 'json',
  } as const;
  const { text } = await resultOf((io) =>
    runDiagnoseCommand({ ...options, allNamespaces: true, kubeconfig }, io),
  );
  return text;
}

it.each<[string, Guest]>([
  ['may not update the lock', {}],
  ['says that it has won', { log: [`${timeAt(-60)} successfully acquired lease team/orders`] }],
  ['only waits', { log: [`${timeAt(-60)} attempting to acquire leader lease team/orders...`] }],
  ['names the lock only in part', { log: failing(`leases.coordination.k8s.io "orders" not found`, '') }],
  ['is denied as another account', { log: forbidden('team:app') }],
  ['may update the lock, but has a kubeconfig', { spec: withKubeconfig, mayUpdate: true }],
  ['runs beside the lock, but has a kubeconfig', { namespace: 'team', spec: withKubeconfig }],
  ['has unknown permissions', { mayUpdate: null }],
  ['names a lock that only its own cluster has', { log: failing(refused, 'team/stock') }],
  [
    'has unknown permissions and no token',
    { log: failing(refused, 'team/stock'), mayUpdate: null, spec: { automountServiceAccountToken: false } },
  ],
])('the log does not count if the pod %s', async (_, guest) => {
  const text = await diagnoseWith(guest);
  expect(text).toMatch(/nothing ties \w+\/other-app\S+ to lease\/team\//);
  expect(JSON.parse(text.slice(text.indexOf('{')))).toMatchObject({
    incidents: [],
    findings: [],
    waiting: [],
    otherFailures: [],
  });
});

it.each<[string, Guest]>([
  ['may update the lock', { mayUpdate: true }],
  ['runs beside the lock', { namespace: 'team' }],
  ['is of the holder’s workload', { namespace: 'team', name: b, spec: withKubeconfig }],
  ['is denied as its own account', { log: forbidden('guest:app'), spec: withKubeconfig }],
  ['is static', { annotations: { 'kubernetes.io/config.mirror': '1' }, spec: withKubeconfig }],
  ['is a node’s agent', { namespace: 'team', spec: { ...withKubeconfig, hostNetwork: true } }],
  [
    'has unknown permissions, and a lock that does not exist',
    { log: failing(refused, 'team/stock'), mayUpdate: null },
  ],
])('the log counts if the pod %s', async (_, guest) => {
  const text = await diagnoseWith(guest);
  expect(text).not.toContain('nothing ties');
  expect(text).toMatch(/connection refused|is forbidden/);
});
