/** Fences on a real API server: who is rejected, and that nobody else is. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, inject, test, vi } from 'vitest';
import { parse } from 'yaml';

import { createKubeClient, type KubeClient } from '../../../../src/kube-client/client.ts';
import { objectAt, textAt, type JsonObject } from '../../../../src/general/json.ts';
import { loadKubeconfig } from '../../../../src/kube-client/login/kubeconfig.ts';
import { runFenceProveCommand } from '../../../../src/extras/fences/command/prove.ts';
import { runFenceSuggestCommand } from '../../../../src/extras/fences/command/suggest.ts';
import { systemClock } from '../../../../src/runtime/clock.ts';
import { findFenceGaps } from '../../../../src/extras/fences/gaps.ts';
import { FenceReconciler } from '../../../../src/extras/fences/replica/reconciler.ts';
import { fenceObjects } from '../../../../src/extras/fences/objects.ts';
import { builtInResources } from '../../../../src/extras/fences/resources.ts';
import { readServedResources } from '../../../../src/extras/fences/served.ts';
import type { ControlPlane } from '../../../support/audited-plane.ts';
import { CandidateProcess } from '../../../../src/sandbox/candidate-process.ts';
import { objectsWith } from '../../../../tools/render.ts';
import { failureOf, microTime, Namespace, textOf } from '../../../support/kube-client/cluster.ts';
import { RecordingLogger } from '../../../support/kube-client/recorder.ts';
import { allPermissions, type PodIdentity } from '../../../support/identities.ts';
import { startCluster } from '../../support/cluster.ts';
import { createFencedTeam, createWork, install, podNames, work, type FencedTeam } from './fenced-team.ts';
import { startLateApiServer } from '../../support/late-api-server.ts';
import { Applier, kubeconfigOfServiceAccount } from '../../support/manifests.ts';
import { clientFor } from '../../support/requests.ts';
import { testIo } from '../../../support/commands/io.ts';
import { holderOf } from '../../../support/holder.ts';

/** LIMIT: an API server learns of a new policy within a second or so, and of a Lease within milliseconds. */
const patience = { timeout: 20_000, interval: 20 };
const [first, second] = podNames;

let controlPlane: ControlPlane;
let client: KubeClient;
let team: FencedTeam;
let leader: Namespace;
let standby: Namespace;

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster({ audit: true }));
  team = await createFencedTeam(controlPlane.kubeconfig, client, 'fence', {
    writes: [{ resources: ['configmaps', 'namespaces'] }, { apiGroups: ['apps'], resources: ['*'] }],
  });
  leader = await team.pod(first);
  standby = await team.pod(second);
  await team.hold(first);
  await untilRejected(standby);
});

afterAll(async () => {
  client.close();
  await controlPlane.stop();
});

async function untilRejected(as: Namespace): Promise<void> {
  await vi.waitFor(async () => expect(await work(as)).toContain('[lockwarden F1 NotTheHolder]'), patience);
}

async function untilAllowed(as: Namespace): Promise<void> {
  await vi.waitFor(async () => expect(await work(as)).toBeNull(), patience);
}

const deployment: JsonObject = {
  metadata: { name: 'web' },
  spec: {
    selector: { matchLabels: { app: 'web' } },
    template: {
      metadata: { labels: { app: 'web' } },
      spec: { containers: [{ name: 'web', image: 'web' }] },
    },
  },
};

/** Every kind of write, in an order in which all succeed. */
const writes: readonly (readonly [string, (as: Namespace) => Promise<unknown>])[] = [
  ['create', (as) => as.post('configmaps', 'new')],
  ['merge patch', (as) => as.patch('configmaps', 'new', 'merge', { data: { a: '1' } })],
  ['strategic patch', (as) => as.patch('configmaps', 'new', 'strategic', { data: { a: '2' } })],
  ['apply', (as) => as.patch('configmaps', 'new', 'apply', { data: { b: '1' } })],
  ['replace', (as) => as.put('configmaps', 'new', (object) => ({ ...object, data: { a: '3' } }))],
  ['delete', (as) => as.delete('configmaps', 'new')],
  ['create in a group', (as) => request(as, 'POST', '', deployment)],
  ['a subresource', (as) => request(as, 'PATCH', '/web/scale', { spec: { replicas: 2 } })],
  ['delete a collection', (as) => request(as, 'DELETE', '')],
];

function request(
  as: Namespace,
  method: 'POST' | 'PATCH' | 'DELETE',
  rest: string,
  body?: JsonObject,
): Promise<unknown> {
  const path = `/apis/apps/v1/namespaces/${as.name}/deployments${rest}`;
  const contentType = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
  return as.client.request({ method, path, body, contentType });
}

test('each write of another pod is rejected, and the leader’s is not', async () => {
  for (const [kind, write] of writes) {
    // What the standby writes has to exist, and must not be created by it.
    await team.hold(first);
    if (kind !== 'create') expect((await failureOf(write(standby)))?.message, kind).toContain('NotTheHolder');
    else expect((await failureOf(write(standby)))?.kind).toBe('forbidden');
    expect(await failureOf(write(leader)), kind).toBeNull();
  }
  const metrics = await textOf(loadKubeconfig({ file: controlPlane.kubeconfig }), '/metrics');
  const own = `policy="lockwarden-fence-${team.namespace.name}.operator"`;
  const rejections = metrics
    .split('\n')
    .filter((line) => line.startsWith('apiserver_validating_admission_policy_check_total{'))
    .filter((line) => line.includes('enforcement_action="deny"') && line.includes(own));
  expect(rejections).not.toEqual([]);
});

test('writers that are not candidates are allowed', async () => {
  await team.hold(first);
  await team.namespace.serviceAccount('other', allPermissions);
  const unbound = await team.namespace.unbound('operator');
  const others: readonly (readonly [string, Namespace])[] = [
    ['a user', team.admin],
    ['a Job of the ServiceAccount', await team.pod('migrate-x2x4z')],
    ['another workload’s pod', await team.pod('operator-webhook-7d4b9c8f6d-x2x4z')],
    ['another ServiceAccount’s pod', await team.pod('operator-7d4b9c8f6d-z9z9z', 'other')],
    ['a token without a pod', new Namespace(createKubeClient(unbound.config), team.admin.name)],
  ];
  for (const [who, as] of others) expect(await work(as), who).toBeNull();
  await untilRejected(standby);
});

test('the garbage collector and the namespace controller may delete protected objects', async () => {
  await team.hold(first);
  for (const name of ['generic-garbage-collector', 'namespace-controller']) {
    const user = `system:serviceaccount:kube-system:${name}`;
    const config = loadKubeconfig({ file: controlPlane.kubeconfig });
    const controller = new Namespace(
      createKubeClient(config, { impersonate: { user, groups: ['system:masters'] } }),
      team.admin.name,
    );
    await leader.post('configmaps', 'garbage');
    expect(await failureOf(controller.delete('configmaps', 'garbage')), name).toBeNull();
    await leader.post('configmaps', 'garbage');
    expect(await failureOf(controller.deleteCollection('configmaps')), name).toBeNull();
    await createWork(team.admin);
  }
});

describe('when the lock changes', () => {
  test('a pod that takes over after the lease has expired is never rejected; the old one is from then on', async () => {
    for (const [next, nextName, old] of [
      [standby, second, leader],
      [leader, first, standby],
    ] as const) {
      await team.hold(holderOf(await team.admin.get('leases', 'operator')), {
        renewTime: microTime(-14_000),
      });
      await untilAllowed(next);
      await team.hold(nextName);
      expect(await work(next)).toBeNull();
      await untilRejected(old);
    }
  });

  test('a deletion passes once the policy names the renewal that has expired, and only until the next one', async () => {
    const own = await createFencedTeam(controlPlane.kubeconfig, client, 'run-out');
    const other = await own.pod(second);
    const path = `/api/v1/namespaces/${own.admin.name}/configmaps/work`;
    const deletion = async (): Promise<string> =>
      (await failureOf(other.client.request({ method: 'DELETE', path, query: { dryRun: 'All' } })))
        ?.message ?? 'passes';
    const renewTime = microTime();
    await own.hold(first, { renewTime, leaseDurationSeconds: 600 });
    await vi.waitFor(
      async () => expect(await deletion()).toContain(`last renewed at ${renewTime}; `),
      patience,
    );
    await new Applier(client).apply(fenceObjects(own.fence, 'lockwarden-system', renewTime)[0] ?? {});
    await vi.waitFor(async () => expect(await deletion()).toBe('passes'), patience);
    await own.hold(first);
    await vi.waitFor(async () => expect(await deletion()).toContain('NotTheHolder'), patience);
  });

  test('a released or deleted lock rejects nobody, and whoever takes it next writes', async () => {
    await team.hold('', { leaseDurationSeconds: 1 });
    await untilAllowed(standby);
    expect(await work(leader)).toBeNull();
    await team.hold(first);
    await untilRejected(standby);
    await team.admin.delete('leases', 'operator');
    await untilAllowed(standby);
    await team.hold(second);
    await untilRejected(leader);
    expect(await work(standby)).toBeNull();
  });

  test('a StatefulSet’s pod that is recreated under its name keeps its lock', async () => {
    const other = await team.pod('operator-1');
    await team.hold('operator-0');
    await untilRejected(other);
    expect(await work(await team.pod('operator-0'))).toBeNull();
    expect(await work(await team.pod('operator-0'))).toBeNull();
  });
});

test.each([
  ['client-go', ''],
  ['controller-runtime', '_16ea6e9e-9696-44b2-b8f9-b03234b89ff9'],
  ['cert-manager', '-external-cert-manager-controller'],
])('the identities of %s are matched to pods', async (_, rest) => {
  await team.hold(`${second}${rest}`);
  await untilRejected(leader);
  expect(await work(standby)).toBeNull();
  await team.hold(`${first}${rest}`);
  await untilRejected(standby);
  expect(await work(leader)).toBeNull();
});

test('`fence suggest` proposes what the holder writes, and `fence prove` shows that a fence works', async () => {
  const { kubeconfig, auditLog } = controlPlane;
  // Pods of its own: those of the other tests have written before their term, so nothing would be suggested for them.
  const team = await createFencedTeam(kubeconfig, client, 'suggest');
  const leader = await team.pod(first);
  const standby = await team.pod(second);
  await team.hold(first);
  expect(await work(leader)).toBeNull();
  const outputs: string[] = [];
  const { fence: installed } = team;
  const { name, namespace, ...spec } = installed;
  const manifest = {
    apiVersion: 'lockwarden.dev/v1alpha1',
    kind: 'LockFence',
    metadata: { name, namespace },
    spec,
  };
  const io = testIo({ input: JSON.stringify(manifest), stdout: { write: (text) => outputs.push(text) } });
  const lock = 'lease/operator';
  expect(await runFenceSuggestCommand({ lock, namespace, kubeconfig, auditLog: auditLog ?? '' }, io)).toBe(0);
  expect(parse(outputs[0] ?? '')).toEqual({
    ...manifest,
    spec: {
      lock: 'operator',
      candidates: { serviceAccount: 'operator' },
      writes: [{ resources: ['configmaps'], namespaces: [namespace] }],
      enforcement: 'Warn',
    },
  });
  // Only now, because `suggest` leaves out what a standby has tried to write.
  await team.hold(first, { leaseDurationSeconds: 600 });
  await untilRejected(standby);
  // The candidates have all permissions, so they may impersonate, and the fence is only partly proven.
  expect(await runFenceProveCommand({ files: ['-'], kubeconfig, server: [] }, io)).toBe(3);
  expect(outputs[1]).toContain('1 of the leader passed, and 1 of another pod was rejected.');
  // No object has these labels, so a creation is tried.
  const writes = [{ resources: ['configmaps'], objects: { app: 'none' } }];
  const empty = testIo({ input: JSON.stringify({ ...manifest, spec: { ...spec, writes } }) });
  await runFenceProveCommand({ files: ['-'], kubeconfig, server: [] }, empty);
  expect(empty.text).toContain('1 of the leader passed, and 1 of another pod was rejected.');
});

test('a fence for `*` beside a name rejects a shortened pod name, and lets only the reported writes pass', async () => {
  const workload = 'payments-opentelemetry-operator-controller-manager';
  const objects = { app: 'web' };
  const long = await createFencedTeam(controlPlane.kubeconfig, client, 'gaps', {
    candidates: { serviceAccount: 'operator', workload },
    writes: [{ apiGroups: ['apps'], resources: ['*', 'deployments'], objects }],
  });
  // The API server shortens the names, as it does for a ReplicaSet.
  const generateName = async (): Promise<string> => {
    const body = { metadata: { generateName: `${workload}-7d4b9c8f6d-` } };
    const created = await client.request({
      method: 'POST',
      path: `/api/v1/namespaces/${long.admin.name}/configmaps`,
      body,
    });
    return textAt(created.body, 'metadata', 'name');
  };
  const other = await long.pod(await generateName());
  await long.hold(`${await generateName()}_1`, { leaseDurationSeconds: 600 });
  await request(long.admin, 'POST', '', { ...deployment, metadata: { name: 'web', labels: objects } });
  let replicas = 1;
  const scale = (rest: string): ReturnType<typeof failureOf> =>
    failureOf(request(other, 'PATCH', rest, { spec: { replicas: (replicas += 1) } }));
  await vi.waitFor(async () => expect((await scale('/web'))?.message).toContain('NotTheHolder'), patience);
  expect(await scale('/web/scale')).toBeNull();

  const served = await readServedResources(client, [long.fence, team.fence]);
  expect(findFenceGaps(long.fence, { served, holder: null })).toMatchObject([{ kind: 'UnlabelledWrites' }]);
  for (const group of ['', 'apps'])
    expect(new Set(served.get(group)?.keys())).toEqual(new Set(builtInResources.get(group)?.keys()));
});

test('with the component, the leader maintains the policies of LockFences, and leaves others alone', async () => {
  const applier = new Applier(client);
  const { name, namespace, ...spec } = { ...team.fence, name: 'kept' };
  const metadata = { name, namespace };
  const lockFence = { apiVersion: 'lockwarden.dev/v1alpha1', kind: 'LockFence', metadata, spec };
  const [policy = {}, binding = {}] = fenceObjects({ ...team.fence, name }, 'lockwarden-system');
  const needed = /^(Namespace|ServiceAccount|CustomResourceDefinition|ClusterRole(Binding)?)$/;
  for (const object of await objectsWith(['fences']))
    if (needed.test(String(object['kind']))) await applier.apply(object);
  // A new kind is served a moment later.
  await vi.waitFor(() => applier.apply(lockFence), patience);

  const logger = new RecordingLogger();
  const stopping = new AbortController();
  // It has the permissions of the manifests, and no others.
  const own = clientFor(await kubeconfigOfServiceAccount(controlPlane, client));
  const reconciler = new FenceReconciler({
    stops: { namespace: 'lockwarden-system', current: () => null },
    client: own,
    clock: systemClock(),
    nowMs: Date.now,
    logger,
    sleep: () => sleep(200),
  });
  const term = {
    signal: stopping.signal,
    fence: 0,
    token: '1',
    guard: () => undefined,
    remainingMs: () => 1e4,
  };
  const running = reconciler.run(term);
  try {
    await vi.waitFor(async () => {
      const { body } = await applier.get(lockFence);
      expect(body, logger.lines.join('\n')).toMatchObject({
        status: { conditions: [{ type: 'Ready', status: 'True' }] },
      });
    }, patience);
    await applier.apply({ ...binding, spec: { ...objectAt(binding, 'spec'), validationActions: ['Audit'] } });
    await vi.waitFor(
      async () =>
        expect((await applier.get(binding)).body).toMatchObject({
          spec: { validationActions: ['Deny', 'Audit'] },
        }),
      patience,
    );
    await applier.delete(lockFence);
    for (const each of [policy, binding])
      await vi.waitFor(
        async () => expect((await failureOf(applier.get(each)))?.kind).toBe('not-found'),
        patience,
      );
    for (const each of fenceObjects(team.fence, 'lockwarden-system'))
      expect((await applier.get(each)).status).toBe(200);
  } finally {
    stopping.abort();
    await running;
    own.close();
  }
});

describe.concurrent('with real clients and clocks', () => {
  test('a client-go leader that is frozen past its lease hands out numbers twice without a fence', async () => {
    const { twice, rejections } = await freezeLeader('Audit');
    expect(twice.length).toBeGreaterThan(0);
    expect(rejections).toEqual([]);
  });

  test('with a fence it hands out none twice, and its log says why', async () => {
    const { twice, rejections } = await freezeLeader('Deny');
    expect(twice).toEqual([]);
    expect(rejections.join()).toContain('[lockwarden F1 NotTheHolder]');
  });

  test('no new leader is rejected in 200 takeovers, not even by an API server that sees Leases late', async () => {
    const lockCount = 20;
    const rounds = 10;
    const lateMs = 500;
    const crowd = await createFencedTeam(controlPlane.kubeconfig, client, 'takeovers');
    await team.hold(first, { leaseDurationSeconds: 60 });
    const locks = Array.from({ length: lockCount }, (_, index) => `lock-${index}`);
    const starting = startLateApiServer(controlPlane, inject('binaries').kubeApiserver, lateMs);
    await Promise.all([starting, ...locks.map((lock) => protect(crowd, lock))]);
    await using late = await starting;
    // A new API server enforces the fence from its first response, once it has loaded RBAC and seen the token's new pod.
    const answers: (string | null)[] = [];
    for (const pod of podNames) {
      const [as] = await team.podAt(pod, [late.config]);
      if (as === undefined) continue;
      await vi.waitFor(async () => {
        const answer = await work(as);
        expect(answer ?? '').not.toMatch(/may not patch|Unauthorized/);
        answers.push(answer);
      }, patience);
    }
    expect(answers).toEqual([null, expect.stringContaining('NotTheHolder')]);

    const servers = [crowd.namespace.admin.config, late.config];
    const pods = [await crowd.podAt(first, servers), await crowd.podAt(second, servers)] as const;
    // The lease expires soon after the delayed API server has seen it.
    const hold = (pod: string, lock: string): Promise<void> =>
      crowd.hold(pod, { leaseDurationSeconds: 2, renewTime: microTime(lateMs + 200 - 2_000) }, lock);
    await Promise.all(locks.map((lock) => hold(first, lock)));
    const rejections: (string | null)[] = [];
    for (let round = 1; round <= rounds; round += 1) {
      await sleep(lateMs + 200);
      const next = round % 2 === 0 ? 0 : 1;
      const takeOver = async (lock: string): Promise<void> => {
        await hold(podNames[next], lock);
        rejections.push(...(await Promise.all(pods[next].map((as) => work(as, lock)))));
      };
      await Promise.all(locks.map(takeOver));
    }
    expect(rejections).toEqual(Array(lockCount * rounds * servers.length).fill(null));

    // Both API servers enforce the fences, and the second one was late.
    const heldAtMs = performance.now();
    await crowd.hold(second, {}, 'lock-0');
    for (const as of pods[0])
      await vi.waitFor(async () => expect(await work(as, 'lock-0')).toContain('NotTheHolder'), patience);
    expect(performance.now() - heldAtMs).toBeGreaterThan(lateMs);
  }, 120_000);
});

/** Creates a ConfigMap that only the holder of this lock may write. */
async function protect({ admin, fence }: FencedTeam, lock: string): Promise<void> {
  await admin.post('configmaps', lock, { metadata: { labels: { lock } }, data: { at: '0' } });
  const writes = [{ resources: ['configmaps'], objects: { lock } }];
  for (const object of fenceObjects({ ...fence, name: lock, lock, writes }, 'lockwarden-system'))
    await install(client, object);
}

/** Freezes a leader that hands out numbers, until another one does. An `Audit` fence rejects nothing, as if there were none. */
async function freezeLeader(enforcement: 'Deny' | 'Audit'): Promise<{
  readonly twice: readonly number[];
  readonly rejections: readonly string[];
}> {
  const { namespace } = await createFencedTeam(controlPlane.kubeconfig, client, 'numbers', { enforcement });
  const start = ({ pod, kubeconfig }: PodIdentity, retryPeriodMs: number): CandidateProcess =>
    new CandidateProcess({
      binary: inject('elector'),
      kubeconfig,
      identity: pod,
      numbers: 'work',
      namespace: namespace.name,
      name: 'operator',
      leaseDurationMs: 4_000,
      renewDeadlineMs: 3_000,
      retryPeriodMs,
    });
  const oldPod = await namespace.pod(first, 'operator');
  // A leader that is frozen during a renewal stops as soon as it resumes, so this one renews rarely.
  await using old = start(oldPod, 2_000);
  await old.until('number');
  await using next = start(await namespace.pod(second, 'operator'), 250);
  await next.until('new-leader');
  await untilJustAfterRenewal(new Namespace(client, namespace.name));
  old.pause();
  await next.until('number');
  // An API server learns of policies and leaders a moment later.
  if (enforcement === 'Deny')
    await untilRejected(new Namespace(createKubeClient(oldPod.config), namespace.name));
  old.resume();
  await old.until('stopped-leading');
  const numbersOf = ({ events }: CandidateProcess): number[] => events.flatMap(({ number }) => number ?? []);
  const others = new Set(numbersOf(next));
  return {
    twice: numbersOf(old).filter((number) => others.has(number)),
    rejections: old.events.flatMap(({ error }) => error ?? []),
  };
}

async function untilJustAfterRenewal(admin: Namespace): Promise<void> {
  const renewTime = async (): Promise<string> =>
    textAt(objectAt(await admin.get('leases', 'operator'), 'spec'), 'renewTime');
  const before = await renewTime();
  await vi.waitFor(async () => expect(await renewTime()).not.toBe(before), patience);
  await sleep(200);
}
