/**
 * The main job on a cluster with two API servers, while one of them has a fault. Each theft through each server is rejected or reported, and
 * client-go's leaders keep their locks. The tests share the cluster, and run in order.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, describe, expect, inject, test, vi } from 'vitest';

import { createKubeClient } from '../../src/kube-client/client.ts';
import { readGreeting } from '../../src/kube-client/greeting.ts';
import { loadKubeconfig } from '../../src/kube-client/login/kubeconfig.ts';
import { systemClock } from '../../src/runtime/clock.ts';
import { listAt, textAt } from '../../src/general/json.ts';
import { bypassMessage } from '../../src/features/bypasses/bypass.ts';
import { CandidateProcess } from '../../src/sandbox/candidate-process.ts';
import { failureOf, microTime, Namespace, withSpec } from '../support/kube-client/cluster.ts';
import { createFencedTeam, podNames, work, type FencedTeam } from './extras/fences/fenced-team.ts';
import { patience } from './support/installation.ts';
import { ownNamespace } from './support/requests.ts';
import { untilShared } from './support/shared-lock.ts';
import { TwoServers, type ServerName } from './support/two-servers.ts';
import { readStatusReport } from './support/status-report.ts';

type Pod = Readonly<Record<ServerName, Namespace>>;

const [holderName, thiefName] = podNames;
const within30s = { ...patience, timeout: 30_000 };
const servers = new TwoServers();
const electors = new Map<string, readonly [leader: CandidateProcess, standby: CandidateProcess]>();
let team: FencedTeam;
let holder: Pod;
let thief: Pod;
let locks = 0;
/** Resolves once bypasses are reported. Replicas first give API servers ten seconds, and up to two for rounding, to begin calling. */
let settled: Promise<void>;

beforeAll(async () => {
  await servers.start();
  await servers.replicas.untilReady();
  settled = sleep(13_000);
  const { controlPlane, client } = servers.cluster;
  team = await createFencedTeam(controlPlane.kubeconfig, client, 'servers');
  const configs = [await servers.via('A'), await servers.via('B')].map((file) => loadKubeconfig({ file }));
  const podOf = async (name: string): Promise<Pod> => {
    const [A, B] = await team.podAt(name, configs);
    return { A: A!, B: B! };
  };
  holder = await podOf(holderName);
  thief = await podOf(thiefName);
  await untilAllProven();
  await Promise.all([elect('A', 'B'), elect('B', 'A')]);
});

afterEach(() => {
  servers.tunnel.cut(false);
  servers.toLeases.holdEvents(false);
  servers.toEtcd.pass();
  for (const [leader, standby] of electors.values()) {
    expect(leader.events.filter(({ event }) => event === 'stopped-leading')).toEqual([]);
    expect(standby.events.filter(({ event }) => event === 'started-leading')).toEqual([]);
    expect(JSON.stringify([leader.events, standby.events])).not.toContain('denied');
  }
});

afterAll(async () => {
  await Promise.all([...electors.values()].flat().map((each) => each.kill()));
  await servers.stop();
});

/** Starts a leader and its standby, with client-go's usual timing. */
async function elect(leaderAt: ServerName, standbyAt: ServerName): Promise<void> {
  const name = `led-through-${leaderAt.toLowerCase()}-${(locks += 1)}`;
  const timing = { leaseDurationMs: 15_000, renewDeadlineMs: 10_000, retryPeriodMs: 2_000 };
  const start = async (identity: string, at: ServerName): Promise<CandidateProcess> => {
    const kubeconfig = await servers.via(at, (await team.namespace.pod(identity, 'operator')).kubeconfig);
    const namespace = team.namespace.name;
    return new CandidateProcess({
      binary: inject('elector'),
      kubeconfig,
      namespace,
      name,
      identity,
      ...timing,
    });
  };
  const leader = await start(`${name}-leader`, leaderAt);
  await leader.until('started-leading');
  electors.set(leaderAt, [leader, await start(`${name}-standby`, standbyAt)]);
}

/** As a user who reaches only A, and so depends on the replicas for news of B. */
const status = () =>
  readStatusReport({ client: servers.cluster.client, clock: systemClock(), namespace: null, ownNamespace });
const logged = (message: string) =>
  servers.replicas.history.flatMap(({ process }) => process.lines.filter(({ msg }) => msg === message));
const metrics = (name: string, labels = {}) =>
  Promise.all(servers.replicas.replicas.map(({ process }) => process.metric(`lockwarden_${name}`, labels)));

function untilAllProven(): Promise<void> {
  return vi.waitFor(async () => {
    expect(await metrics('api_servers', { state: 'proven' })).toEqual([2, 2]);
    expect(await status()).toMatchObject({ switch: 'Ready', apiServers: { count: 2, proven: 2, gap: null } });
  }, patience);
}

/** Brings the replicas' watches to B. They stay there when the load balancer changes its mind. */
async function gatherAtB(): Promise<void> {
  servers.steer('B');
  servers.balancer.hangUp(servers.ports.B);
  await untilKnown(await hold(300));
  await vi.waitFor(async () => expect(await metrics('watch_connected')).toEqual([3, 3]), patience);
  servers.steer('A');
}

const heldBy = (holderIdentity: string, leaseDurationSeconds: number) => {
  const renewTime = microTime();
  return { holderIdentity, leaseDurationSeconds, acquireTime: renewTime, renewTime };
};

async function hold(seconds: number, at: ServerName = 'A', name = `lock-${(locks += 1)}`): Promise<string> {
  await holder[at].post('leases', name, { spec: heldBy(holderName, seconds) });
  return name;
}

/** Resolves once both replicas have seen all Leases, and one has shared the pod of this lock's holder. */
async function untilKnown(name: string): Promise<void> {
  const { client } = servers.cluster;
  const { body } = await client.request({ method: 'GET', path: '/apis/coordination.k8s.io/v1/leases' });
  await vi.waitFor(async () => {
    for (const tracked of await metrics('tracked_locks', { kind: 'Lease' }))
      expect(tracked).toBeGreaterThanOrEqual(listAt(body, 'items').length);
  }, within30s);
  await untilShared(client, { kind: 'Lease', namespace: team.namespace.name, name });
}

const write = (by: Namespace, name: string, spec: object) =>
  by.put('leases', name, (lease) => withSpec(lease, { ...spec }));
const take = (by: Namespace, name: string) => write(by, name, heldBy(thiefName, 300));

const ways: Readonly<Record<string, (by: Namespace, name: string) => Promise<unknown>>> = {
  takeover: take,
  release: (by, name) => write(by, name, { holderIdentity: '' }).then(() => take(by, name)),
  deletion: (by, name) =>
    by.delete('leases', name).then(() => by.post('leases', name, { spec: heldBy(thiefName, 300) })),
};

/** Tries each way on a lock of its own, through each of the servers. Resolves to the locks that were stolen, by server and way. */
async function steal(...through: readonly ServerName[]): Promise<Record<string, string>> {
  const thefts = [];
  for (const at of through)
    for (const [way, attempt] of Object.entries(ways))
      thefts.push({ at, way, attempt, name: await hold(300) });
  for (const { name } of thefts) await untilKnown(name);
  const results = thefts.map(async ({ at, way, attempt, name }) => {
    const failure = await failureOf(attempt(thief[at], name));
    if (failure === null) return [[`${way} through ${at}`, `lease/${team.namespace.name}/${name}`] as const];
    expect(failure.message).toContain('[lockwarden ');
    return [];
  });
  return Object.fromEntries((await Promise.all(results)).flat());
}

describe('two healthy API servers', () => {
  test('reject every theft, and status counts both', async () => {
    expect(await steal('A', 'B')).toEqual({});
    expect(await status()).toMatchObject({ protected: true, apiServers: { count: 2, proven: 2 } });
    expect(logged(bypassMessage)).toEqual([]);
  });

  test('name themselves, and a single address must have the certificate of the cluster', async () => {
    const address = `127.0.0.1:${servers.ports.B}`;
    const config = loadKubeconfig({ file: servers.cluster.controlPlane.kubeconfig });
    const greetAs = (host: string) => {
      config.clusters = config.clusters.map((each) => ({
        ...each,
        server: `https://${host}:${servers.ports.A}`,
      }));
      const client = createKubeClient(config).another!(address);
      return readGreeting(client, systemClock()).finally(() => client.close());
    };
    expect(await greetAs('localhost')).toMatchObject({ name: address });
    await expect(greetAs('another.invalid')).rejects.toThrow(/certificate/);
  });
});

describe('if B', () => {
  test('cannot reach the webhook, the stand-in stays awake, and the thefts that pass are reported', async () => {
    servers.tunnel.cut(true);
    const apiServers = { count: 2, proven: 1, uncalled: [`127.0.0.1:${servers.ports.B}`] };
    const expected = { protected: false, switch: 'Awake', apiServers };
    await vi.waitFor(async () => expect(await status()).toMatchObject(expected), within30s);
    const heartbeat = () =>
      new Namespace(servers.cluster.client, ownNamespace).get('leases', 'lockwarden-guard');
    const releasedAt = textAt(await heartbeat(), 'spec', 'renewTime');

    await settled;
    const stolen = await steal('A', 'B');
    expect(Object.keys(stolen)).toEqual(['release through B', 'deletion through B']);
    await vi.waitFor(async () => {
      const { bypasses } = await status();
      expect(new Set(bypasses.map(({ lock }) => lock))).toEqual(new Set(Object.values(stolen)));
    }, within30s);
    expect(await heartbeat()).toMatchObject({ spec: { holderIdentity: '', renewTime: releasedAt } });

    servers.tunnel.cut(false);
    await untilAllProven();
  });
});

// In CI, test/simulation/api-servers.test.ts has the same faults.
describe('if B then', { tags: 'trial' }, () => {
  test('has a cache that lags, the watches leave it, and its fence is wrong only as the manual says', async () => {
    await gatherAtB();
    await hold(15, 'A', 'operator');
    await vi.waitFor(async () => expect(await work(thief.B)).toContain('NotTheHolder'), patience);
    servers.toLeases.holdEvents(true);
    await write(holder.A, 'operator', { holderIdentity: '' });
    await take(thief.A, 'operator');
    expect([await work(holder.B), await work(thief.B)]).toEqual([
      null,
      expect.stringContaining('NotTheHolder'),
    ]);

    expect(await steal('A', 'B')).toEqual({});
    await vi.waitFor(async () => expect(await work(thief.B)).toBeNull(), within30s);
    servers.toLeases.holdEvents(false);
    await vi.waitFor(async () => expect(await work(holder.B)).toContain('NotTheHolder'), patience);
  });

  test('is cut off from etcd, the watches leave it, and new locks are protected through A', async () => {
    // A leader that is bound to B is not healthy any more.
    await Promise.all(electors.get('B')!.map((each) => each.kill()));
    electors.delete('B');
    await gatherAtB();
    servers.toEtcd.drop();
    expect(await steal('A')).toEqual({});
  });

  test.runIf(process.arch === 'x64')(
    'has a clock that is 20 s ahead, that is reported, and no honest takeover is rejected',
    async () => {
      await servers.startB(20);
      servers.steer('A', 'B');
      await vi.waitFor(async () => {
        expect(await status()).toMatchObject({
          protected: false,
          apiServers: { gap: { kind: 'ClocksDiffer' } },
        });
        for (const seconds of await metrics('api_server_clock_skew_seconds'))
          expect(seconds).toBeGreaterThan(15);
      }, within30s);
      await elect('B', 'A');
      expect(await steal('A', 'B')).toEqual({});

      // B's stamps make these look live at A until 32 s have passed.
      const forWebhook = await hold(12, 'B');
      const forStandIn = await hold(12, 'B');
      const live = await hold(300, 'B');
      await sleep(12_000);
      await take(thief.A, forWebhook);
      for (const { name } of servers.replicas.replicas) await servers.replicas.kill(name);
      const dryRun = { dryRun: 'All' };
      const probe = { method: 'PATCH', path: thief.A.path('leases', live), query: dryRun } as const;
      const body = { spec: heldBy(thiefName, 300) };
      const contentType = 'application/merge-patch+json';
      await vi.waitFor(
        () =>
          expect(servers.cluster.client.request({ ...probe, body, contentType })).rejects.toThrow(
            'lockwarden is down',
          ),
        within30s,
      );
      await take(thief.A, forStandIn);
    },
  );
});
