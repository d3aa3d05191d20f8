/** Replicas with the manifests' account, while another ServiceAccount holds all seats of their usual priority level. */
import type { ClientRequest } from 'node:http';
import { request } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { createKubeClient, type KubeClient } from '../../src/kube-client/client.ts';
import type { KubeError } from '../../src/kube-client/errors.ts';
import { requestToken } from '../../src/kube-client/login/identity.ts';
import { loadKubeconfig } from '../../src/kube-client/login/kubeconfig.ts';
import { textAt } from '../../src/general/json.ts';
import type { ControlPlane } from '../../src/sandbox/control-plane.ts';
import { objectsIn } from '../../tools/render.ts';
import { failureOf } from '../support/kube-client/cluster.ts';
import { read } from '../project/style/tree.ts';
import { createTestNamespace } from '../support/identities.ts';
import { createCandidate, type Candidate } from './support/candidate.ts';
import { startCluster } from './support/cluster.ts';
import { metricSumIn } from '../support/api-server-metrics.ts';
import { textOf } from '../support/kube-client/cluster.ts';
import { Applier, kubeconfigOfServiceAccount } from './support/manifests.ts';
import { ownNamespace, ReplicaSet } from './support/replica-set.ts';
import { getObject, mergePatch } from './support/requests.ts';
import { untilCalled } from './support/serve-process.ts';

const install = objectsIn(read('manifests/install.yaml'));
const patience = { timeout: 60_000, interval: 100 };
const timeout = 180_000;
/** LIMIT: longer than the leader's renew deadline and two attempts of the canary, and shorter than the heartbeat. */
const saturatedMs = 8_000;

let controlPlane: ControlPlane;
let client: KubeClient;
let replicas: ReplicaSet;
let thief: Candidate;
let token: string;
const seats: ClientRequest[] = [];

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  for (const object of install) await new Applier(client).apply(object);
  // The level gets a few seats, and cannot borrow more.
  await mergePatch(client, '/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations/workload-low', {
    metadata: { annotations: { 'apf.kubernetes.io/autoupdate-spec': 'false' } },
    spec: { limited: { nominalConcurrencyShares: 1, lendablePercent: 0, borrowingLimitPercent: 0 } },
  });
  const kubeconfig = await kubeconfigOfServiceAccount(controlPlane, client);
  replicas = await ReplicaSet.create({ kubeconfig, client, withNamespace: false });
  await replicas.start(2);
  await replicas.untilReady();
  await untilCalled(client);

  const team = await createTestNamespace(controlPlane.kubeconfig, 'overload');
  await team.serviceAccount('candidate');
  token = await requestToken(
    client,
    { namespace: team.name, name: 'candidate' },
    { pod: null, expirationSeconds: 3_600 },
  );
  const holder = await createCandidate(team, 'candidate', 'holder');
  thief = await createCandidate(team, 'candidate', 'thief');
  expect(await holder.create('lock', 600)).toBeNull();
  holder.close();
  await vi.waitFor(async () => expect((await tryRelease())?.message).toContain('ForeignRelease'), patience);
  for (const { process } of replicas.replicas)
    await process.untilMetric('lockwarden_canary_proven', {}, (value) => value === 1);
}, timeout);

afterAll(async () => {
  for (const seat of seats) seat.destroy();
  thief.close();
  await replicas.close();
  client.close();
  await controlPlane.stop();
});

function tryRelease(): Promise<KubeError | null> {
  return failureOf(
    thief.locks.client.request({
      method: 'PATCH',
      path: thief.locks.path('leases', 'lock'),
      query: { dryRun: 'All' },
      contentType: 'application/merge-patch+json',
      body: { spec: { holderIdentity: null } },
    }),
  );
}

/** A request whose body never ends keeps its seat for a minute, and costs no CPU. */
function holdSeat(): void {
  const url = `${controlPlane.server}/apis/authentication.k8s.io/v1/selfsubjectreviews`;
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const seat = request(url, { method: 'POST', headers, ca: controlPlane.authority, agent: false });
  seat.on('error', () => undefined).write('{');
  seats.push(seat);
}

/** Holds all seats of the level but `free`. */
async function saturate(free: number): Promise<void> {
  const level = async (metric: string): Promise<number> => {
    const metrics = await textOf(loadKubeconfig({ file: controlPlane.kubeconfig }), '/metrics');
    return metricSumIn(metrics)(`apiserver_flowcontrol_${metric}`, { priority_level: 'workload-low' });
  };
  const wanted = (await level('current_limit_seats')) - free;
  while (seats.length < wanted) holdSeat();
  while (seats.length > wanted) seats.pop()?.destroy();
  await vi.waitFor(async () => expect(await level('current_executing_seats')).toBe(wanted), patience);
}

async function renewTimeOf(lease: string): Promise<string> {
  const path = `/apis/coordination.k8s.io/v1/namespaces/${ownNamespace}/leases/${lease}`;
  return textAt(await getObject(client, path), 'spec', 'renewTime');
}

test(
  'without a free seat, the leader stays, the canary passes and the heartbeat goes on',
  { timeout },
  async () => {
    const leader = await replicas.leader();
    await saturate(0);
    const logged = replicas.replicas.map(({ process }) => process.lines.length);
    const starved = failureOf(
      thief.locks.client.request({ method: 'GET', path: '/version', timeoutMs: saturatedMs }),
    );
    await sleep(saturatedMs / 4);
    const before = await Promise.all(['lockwarden', 'lockwarden-guard'].map(renewTimeOf));
    expect(await starved).toMatchObject({ kind: 'timeout' });

    const after = await Promise.all(['lockwarden', 'lockwarden-guard'].map(renewTimeOf));
    expect(after.filter((time) => before.includes(time))).toEqual([]);
    expect((await replicas.leader())?.name).toBe(leader?.name);
    const lines = replicas.replicas.flatMap(({ process }, index) => process.lines.slice(logged[index]));
    expect(lines.filter(({ msg }) => /canary|lead/.test(msg))).toEqual([]);
    for (const { process } of replicas.replicas)
      expect(await process.metric('lockwarden_canary_proven')).toBe(1);
  },
);

test('without a free seat, a replica can still ask an API server for its name', async ({
  onTestFinished,
}) => {
  await saturate(0);
  const replica = createKubeClient(
    loadKubeconfig({ file: await kubeconfigOfServiceAccount(controlPlane, client) }),
  );
  onTestFinished(() => replica.close());
  expect(
    await failureOf(replica.request({ method: 'GET', path: '/api', timeoutMs: saturatedMs })),
  ).toBeNull();
});

test(
  'a foreign release that holds the last seat is rejected, and without the FlowSchema its lookup is late',
  { timeout },
  async () => {
    await saturate(1);
    await vi.waitFor(async () => expect((await tryRelease())?.message).toContain('ForeignRelease'), {
      ...patience,
      timeout: 15_000,
    });
    await client.request({
      method: 'DELETE',
      path: '/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas/lockwarden-lookups',
    });
    await vi.waitFor(
      async () => expect((await tryRelease())?.message).toContain('could not be read in time'),
      { ...patience, timeout: 15_000 },
    );
  },
);
