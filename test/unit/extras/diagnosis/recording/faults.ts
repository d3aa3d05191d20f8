/** The faults that are done to real leaders, and the causes that a diagnosis may name for each. */
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KubeClient } from '../../../../../src/kube-client/client.ts';
import { freePorts } from '../../../../../src/sandbox/free-port.ts';
import { clientFor, getObject, mergePatch } from '../../../../integration/support/requests.ts';
import type { FaultyProxy } from '../../../../support/faulty-proxy.ts';
import { deadline, lease, type Library, type Pod } from './pod.ts';
import type { LockLossCause } from '../../../../../src/symptoms/loss.ts';

export interface Stage {
  readonly admin: KubeClient;
  readonly namespace: string;
  readonly lock: string;
  readonly leader: Pod;
  /** The leader's connection to the API server. */
  readonly proxy: FaultyProxy;
}

export interface Fault {
  readonly causes: readonly LockLossCause[];
  /** By default all. */
  readonly libraries?: readonly Library[];
  readonly flags?: readonly string[];
  /** No other candidate waits. */
  readonly isAlone?: boolean;
  readonly inject: (stage: Stage) => unknown;
}

const go: readonly Library[] = ['client-go', 'controller-runtime'];
const admission = '/apis/admissionregistration.k8s.io/v1';
const flowControl = '/apis/flowcontrol.apiserver.k8s.io/v1';
const leases = {
  apiGroups: ['coordination.k8s.io'],
  apiVersions: ['v1'],
  resources: ['leases'],
  operations: ['UPDATE'],
};

const create = ({ admin }: Stage, path: string, body: object) =>
  admin.request({ method: 'POST', path, body });
const byLeader = ({ namespace, leader }: Stage) => [
  {
    name: 'leader',
    expression: `request.userInfo.username == 'system:serviceaccount:${namespace}:${leader.name}'`,
  },
];

async function deletePod({ admin, leader }: Stage): Promise<void> {
  await admin.request({ method: 'DELETE', path: leader.path });
  leader.signal('SIGTERM');
  await leader.ended;
  await admin.request({ method: 'DELETE', path: leader.path, body: { gracePeriodSeconds: 0 } });
}

async function takePermissions(stage: Stage, forMs?: number): Promise<void> {
  const bindings = `/apis/rbac.authorization.k8s.io/v1/namespaces/${stage.namespace}/rolebindings`;
  const { name } = stage.leader;
  const binding = await getObject(stage.admin, `${bindings}/${name}`);
  await stage.admin.request({ method: 'DELETE', path: `${bindings}/${name}` });
  if (forMs === undefined) return;
  await sleep(forMs);
  await create(stage, bindings, { ...binding, metadata: { name } });
}

function addWebhook(stage: Stage, port: number | undefined, rule: object = leases): Promise<unknown> {
  const clientConfig = { url: `https://127.0.0.1:${port ?? 0}` };
  const settings = { sideEffects: 'None', admissionReviewVersions: ['v1'], failurePolicy: 'Fail' };
  const webhook = {
    name: 'rules.example.com',
    clientConfig,
    rules: [rule],
    matchConditions: byLeader(stage),
  };
  const body = { metadata: { name: stage.lock }, webhooks: [{ ...webhook, ...settings }] };
  return create(stage, `${admission}/validatingwebhookconfigurations`, body);
}

async function addSlowWebhook(stage: Stage, rule?: object): Promise<void> {
  const server = createServer((socket) => socket.on('error', () => undefined).unref());
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  await addWebhook(stage, (server.address() as AddressInfo).port, rule);
}

async function addPolicy(stage: Stage): Promise<void> {
  const metadata = { name: stage.lock };
  const spec = {
    matchConstraints: { resourceRules: [leases] },
    matchConditions: byLeader(stage),
    validations: [{ expression: 'false' }],
  };
  await create(stage, `${admission}/validatingadmissionpolicies`, { metadata, spec });
  const binding = { policyName: stage.lock, validationActions: ['Deny'] };
  await create(stage, `${admission}/validatingadmissionpolicybindings`, { metadata, spec: binding });
}

async function throttle(stage: Stage, limitResponse: object = { type: 'Reject' }): Promise<void> {
  const metadata = { name: stage.lock };
  const limited = {
    nominalConcurrencyShares: 0,
    borrowingLimitPercent: 0,
    limitResponse,
  };
  await create(stage, `${flowControl}/prioritylevelconfigurations`, {
    metadata,
    spec: { type: 'Limited', limited },
  });
  const subjects = [
    { kind: 'ServiceAccount', serviceAccount: { namespace: stage.namespace, name: stage.leader.name } },
  ];
  const resourceRules = [{ verbs: ['*'], apiGroups: ['*'], resources: ['*'], namespaces: ['*'] }];
  const spec = {
    priorityLevelConfiguration: metadata,
    matchingPrecedence: 50,
    rules: [{ subjects, resourceRules }],
  };
  await create(stage, `${flowControl}/flowschemas`, { metadata, spec });
  // A priority level always admits one request. Slow writes of ConfigMaps by the leader's account keep that seat taken.
  await addSlowWebhook(stage, {
    ...leases,
    apiGroups: [''],
    resources: ['configmaps'],
    operations: ['CREATE'],
  });
  const client = clientFor(stage.leader.kubeconfig);
  const path = `/api/v1/namespaces/${stage.namespace}/configmaps`;
  const write = () => client.request({ method: 'POST', path, query: { dryRun: 'All' }, body: { metadata } });
  const endMs = Date.now() + 1.5 * lease * 1_000;
  const crowd = async (): Promise<void> => {
    while (Date.now() < endMs) await write().catch(() => sleep(20));
  };
  await Promise.all('queuing' in limitResponse ? [crowd(), crowd(), crowd()] : [crowd()]);
}

async function steal({ admin, namespace, lock }: Stage): Promise<void> {
  const now = new Date().toISOString().replace('Z', '000Z');
  const spec = { holderIdentity: 'thief', leaseDurationSeconds: 3_600, acquireTime: now, renewTime: now };
  await mergePatch(admin, `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/${lock}`, { spec });
}

async function freeze({ leader }: Stage, forMs: number): Promise<void> {
  leader.signal('SIGSTOP');
  await sleep(forMs);
  leader.signal('SIGCONT');
}

const pastDeadlineMs = (deadline + 4) * 1_000;

export const faults: Readonly<Record<string, Fault>> = {
  healthy: { causes: [], inject: () => undefined },
  'short-denial': { causes: [], inject: (stage) => takePermissions(stage, 5_000) },
  'short-freeze': { causes: [], libraries: go, inject: (stage) => freeze(stage, 7_000) },
  released: { causes: ['Released'], libraries: go, flags: ['--release'], inject: deletePod },
  deleted: { causes: ['PodDeleted'], inject: deletePod },
  killed: { causes: ['Crashed'], inject: ({ leader }) => leader.signal('SIGKILL') },
  frozen: { causes: ['HolderStalled'], inject: (stage) => freeze(stage, 2 * lease * 1_000) },
  'cut-off': { causes: ['HolderStalled'], libraries: go, inject: ({ proxy }) => proxy.drop() },
  'no-rights': { causes: ['Forbidden'], inject: (stage) => takePermissions(stage) },
  'no-account': {
    causes: ['Forbidden'],
    libraries: go,
    inject: ({ admin, namespace, leader }) =>
      admin.request({
        method: 'DELETE',
        path: `/api/v1/namespaces/${namespace}/serviceaccounts/${leader.name}`,
      }),
  },
  'webhook-down': {
    causes: ['BlockedByAdmission'],
    inject: async (stage) => addWebhook(stage, (await freePorts(1))[0]),
  },
  'webhook-slow': { causes: ['BlockedByAdmission'], libraries: go, inject: (stage) => addSlowWebhook(stage) },
  policy: {
    causes: ['BlockedByAdmission'],
    libraries: go,
    flags: ['--release', '--console'],
    inject: addPolicy,
  },
  'too-many': { causes: ['Throttled'], inject: (stage) => throttle(stage) },
  limiter: {
    causes: ['Throttled'],
    libraries: ['client-go'],
    flags: ['--busy-after=12s'],
    inject: () => undefined,
  },
  stolen: { causes: ['TakenEarly'], isAlone: true, inject: steal },
  'stands-again': {
    causes: ['Forbidden'],
    libraries: ['client-go'],
    flags: ['--after-loss=retry'],
    isAlone: true,
    inject: (stage) => takePermissions(stage, pastDeadlineMs),
  },
  'never-again': {
    causes: ['Forbidden', 'NoCandidate'],
    libraries: ['client-go'],
    flags: ['--after-loss=idle'],
    isAlone: true,
    inject: (stage) => takePermissions(stage, pastDeadlineMs),
  },
};

const queue = { type: 'Queue', queuing: { queues: 1, handSize: 1, queueLengthLimit: 50 } };
const timeoutFaults: Readonly<Record<string, Fault>> = {
  'cut-off': { causes: ['HolderStalled'], inject: ({ proxy }) => proxy.drop() },
  'webhook-slow': { causes: ['BlockedByAdmission'], inject: (stage) => addSlowWebhook(stage) },
  'level-queues': { causes: ['Throttled'], inject: (stage) => throttle(stage, queue) },
  'level-rejects': { causes: ['Throttled'], inject: (stage) => throttle(stage) },
  // This one is last, because its timeouts come only when it wakes up.
  frozen: { causes: ['HolderStalled'], inject: (stage) => freeze(stage, 1.5 * lease * 1_000) },
};

/** The faults that a Go client logs as mere timeouts, or not at all. They come one after another, as they would in a cluster. */
export const timeouts: Readonly<Record<string, Fault>> = Object.fromEntries(
  Object.entries(timeoutFaults).map(([name, { causes, inject }], index) => [
    name,
    {
      causes,
      libraries: go,
      inject: (stage: Stage) => sleep(index * 1.2 * lease * 1_000).then(() => inject(stage)),
    },
  ]),
);

/** The leaders that run while the whole control plane has a fault. */
export const bystanders: Readonly<Record<string, Fault>> = {
  exits: { causes: ['ControlPlaneUnavailable'], inject: () => undefined },
  retries: {
    causes: ['ControlPlaneUnavailable'],
    libraries: ['client-go'],
    flags: ['--after-loss=retry'],
    isAlone: true,
    inject: () => undefined,
  },
};
