/**
 * Early releases on a real API server, with the permissions of the manifests and unmodified client-go candidates. No kubelet runs here: the test reports
 * the end of a container as a kubelet would.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';

import { createKubeClient, type KubeClient } from '../../../../src/kube-client/client.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { loadKubeconfig } from '../../../../src/kube-client/login/kubeconfig.ts';
import type { ControlPlane } from '../../../../src/sandbox/control-plane.ts';
import { CandidateProcess } from '../../../../src/sandbox/candidate-process.ts';
import {
  failureOf,
  microTime,
  Namespace,
  withMetadata,
  withSpec,
} from '../../../support/kube-client/cluster.ts';
import { files, read } from '../../../project/style/tree.ts';
import { createTestNamespace, type TestNamespace } from '../../../support/identities.ts';
import { objectsIn } from '../../../../tools/render.ts';
import { startCluster } from '../../support/cluster.ts';
import { Applier, kubeconfigOfServiceAccount } from '../../support/manifests.ts';
import { bindClusterRole, createPolicy, mergePatch } from '../../support/requests.ts';
import { onAnyPort, startServe, untilInCharge, type ServeProcess } from '../../support/serve-process.ts';

const account = { namespace: 'lockwarden-system', name: 'lockwarden' };
const username = `system:serviceaccount:${account.namespace}:${account.name}`;
const manifests = [
  'manifests/install.yaml',
  ...files('manifests/components/failover/*.yaml').filter((path) => !path.endsWith('/kustomization.yaml')),
];
/** LIMIT: an API server takes minutes to start on a machine that runs other tests, too. */
const setupMs = 400_000;
/** client-go's defaults. */
const times = { leaseDurationMs: 15_000, renewDeadlineMs: 10_000, retryPeriodMs: 2_000 };
/** How long a kubelet usually takes to report the end of a container. */
const kubeletMs = 1_000;

let controlPlane: ControlPlane;
let client: KubeClient;
let team: TestNamespace;
let lockwarden: ServeProcess;
const electors: CandidateProcess[] = [];

beforeAll(async () => {
  ({ controlPlane, client } = await startCluster());
  const applier = new Applier(client);
  for (const object of manifests.flatMap((path) => objectsIn(read(path)))) await applier.apply(object);
  team = await createTestNamespace(controlPlane.kubeconfig, 'team');
  await team.serviceAccount('candidate');
  const role = 'lockwarden-failover';
  await bindClusterRole(client, { name: role, namespace: team.name }, role, account);
  const spec = { match: { names: ['fast-*'] }, deadHolder: { action: 'Release' } };
  await createPolicy(client, { name: 'failover', namespace: team.name }, spec);
  lockwarden = startServe({
    kubeconfig: await kubeconfigOfServiceAccount(controlPlane, client),
    args: [...onAnyPort, '--leader-elect'],
  });
  await untilInCharge(client);
}, setupMs);

afterAll(async () => {
  await Promise.all(electors.map((each) => each.kill()));
  await lockwarden.kill();
  client.close();
  await controlPlane.stop();
});

interface Candidate {
  readonly pod: string;
  readonly elector: CandidateProcess;
}

/** Three candidates of one lock, and which of them leads. */
async function elect(
  name: string,
): Promise<{ readonly leader: Candidate; readonly others: readonly Candidate[] }> {
  const candidates = await Promise.all(
    [0, 1, 2].map(async (index) => {
      const pod = `${name}-${index}`;
      const { kubeconfig } = await team.pod(pod, 'candidate');
      const identity = `${pod}_${randomUUID()}`;
      const options = {
        ...times,
        binary: inject('elector'),
        kubeconfig,
        namespace: team.name,
        name,
        identity,
      };
      const elector = new CandidateProcess(options);
      electors.push(elector);
      return { pod, elector };
    }),
  );
  const { identity } = await Promise.race(candidates.map(({ elector }) => elector.until('started-leading')));
  const leader = candidates.find(({ elector }) => elector.identity === identity)!;
  return { leader, others: candidates.filter((each) => each !== leader) };
}

/** How long after `sinceMs` another candidate leads. */
async function nextLeaderMs(others: readonly Candidate[], sinceMs: number): Promise<number> {
  await Promise.race(others.map(({ elector }) => elector.until('started-leading')));
  return performance.now() - sinceMs;
}

/** Reports the pod's container as running, or as killed and started again. */
async function reportContainer(pod: string, killedAtMs: number | null): Promise<void> {
  const now = new Date().toISOString();
  const terminated = {
    containerID: 'containerd://1',
    exitCode: 137,
    reason: 'Error',
    startedAt: now,
    finishedAt: new Date(killedAtMs ?? 0).toISOString(),
  };
  const container = {
    name: 'candidate',
    image: 'candidate',
    imageID: '',
    ready: true,
    restartCount: killedAtMs === null ? 0 : 1,
    state: { running: { startedAt: now } },
    lastState: killedAtMs === null ? {} : { terminated },
  };
  const status = { phase: 'Running', containerStatuses: [container] };
  await mergePatch(client, `/api/v1/namespaces/${team.name}/pods/${pod}/status`, { status });
}

/** Lets the leader lead for a while, kills it as `kill -9` does, and has the kubelet report it. Resolves to how long nobody led. */
async function crash(name: string): Promise<number> {
  const { leader, others } = await elect(name);
  await reportContainer(leader.pod, null);
  // A container that ends within five seconds of taking the lock may not be the one that took it.
  await sleep(8_000);
  const killedAtMs = Date.now();
  const sinceMs = performance.now();
  await leader.elector.kill();
  const next = nextLeaderMs(others, sinceMs);
  await sleep(kubeletMs);
  await reportContainer(leader.pod, killedAtMs);
  return next;
}

describe('client-go’s next leader', () => {
  test('leads within seconds after a crash, and without the policy only when the lease has expired', async () => {
    const [fast, slow] = await Promise.all([crash('fast-crash'), crash('slow-crash')]);
    console.log(`next leader after ${Math.round(fast)} ms, without the policy ${Math.round(slow)} ms`);
    expect(fast).toBeLessThan(10_000);
    expect(slow).toBeGreaterThan(12_000);
    const released = await lockwarden.untilLine('lock released for its dead holder');
    expect(released).toMatchObject({ lock: `lease/${team.name}/fast-crash`, proof: 'ContainerEnded' });
  }, 90_000);

  test('waits for the lease of a leader that is only frozen', async () => {
    const { leader, others } = await elect('fast-freeze');
    await reportContainer(leader.pod, null);
    await sleep(4_000);
    leader.elector.pause();
    expect(await nextLeaderMs(others, performance.now())).toBeGreaterThan(12_000);
    const line = await lockwarden.untilLine('silent holder not released');
    expect(line).toMatchObject({ lock: `lease/${team.name}/fast-freeze` });
  }, 90_000);
});

describe('lockwarden’s account', () => {
  const held = { holderIdentity: 'a', leaseDurationSeconds: 15, leaseTransitions: 3 };
  const released = { holderIdentity: '', leaseDurationSeconds: 1 };

  test.each<[string, (lease: JsonObject) => JsonObject]>([
    ['take a lock', (lease) => withSpec(lease, { holderIdentity: 'lockwarden' })],
    ['renew one', (lease) => withSpec(lease, { renewTime: microTime() })],
    ['lengthen a lease', (lease) => withSpec(lease, { leaseDurationSeconds: 3_600 })],
    ['release one as null', (lease) => withSpec(lease, { ...released, holderIdentity: null })],
    [
      'label one while releasing it',
      (lease) => withMetadata(withSpec(lease, released), { labels: { a: 'b' } }),
    ],
  ])('may not %s', async (_, change) => {
    const config = loadKubeconfig({ file: controlPlane.kubeconfig });
    // RBAC allows everything, so only the admission policy can reject.
    const as = createKubeClient(config, { impersonate: { user: username, groups: ['system:masters'] } });
    const name = `account-${randomUUID()}`;
    const admin = new Namespace(client, team.name);
    const spec = { ...held, renewTime: microTime(), acquireTime: microTime() };
    const lease = await admin.post('leases', name, { spec });
    const own = new Namespace(as, team.name);
    const expectRejection = async (write: Promise<unknown>): Promise<void> => {
      const rejection = await failureOf(write);
      expect(rejection?.message).toContain('may release a held Lease, and change nothing else');
    };
    await expectRejection(own.putWhole('leases', name, change(lease)));
    await expectRejection(own.delete('leases', name));
    await expectRejection(own.post('leases', `${name}-new`, { spec }));
    const free = await own.putWhole('leases', name, withSpec(lease, released));
    await expectRejection(own.putWhole('leases', name, withSpec(free, held)));
    as.close();
  });

  test.each(['Kubernetes Java Client', 'Spring-Cloud-Kubernetes-Application'])(
    'may remove the holder of %s, and change nothing else',
    async (manager) => {
      const config = loadKubeconfig({ file: controlPlane.kubeconfig });
      const as = createKubeClient(config, { impersonate: { user: username, groups: ['system:masters'] } });
      const admin = new Namespace(client, team.name);
      const name = `java-${randomUUID()}`;
      await admin.post('leases', name, { spec: { leaseTransitions: 3 } });
      await admin.patch('leases', name, 'merge', { spec: held }, manager);
      const write = (spec: JsonObject) =>
        failureOf(
          new Namespace(as, team.name).patch('leases', name, 'merge', { spec: { ...released, ...spec } }),
        );
      for (const spec of [{ holderIdentity: 'x' }, { holderIdentity: null, leaseTransitions: 9 }])
        expect((await write(spec))?.message).toContain('and change nothing else');
      expect(await write({ holderIdentity: null })).toBeNull();
      as.close();
    },
  );
});
