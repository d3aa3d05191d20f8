/** The canary, the heartbeat and the stand-in keep the times that docs/concepts.md gives. */
import { expect, test } from 'vitest';
import { objectAt } from '../../src/general/json.ts';
import { heartbeatLeaseName } from '../../src/webhook/heartbeat/heartbeat-record.ts';
import { readingOf } from './dialects.ts';
import { crash, inject } from './faults.ts';
import type { Replica } from './replica.ts';
import { play, type Scenario } from './scenario.ts';
import { steal } from './thief.ts';

const heartbeatOf = (scenario: Scenario) => readingOf(scenario.own('Lease', heartbeatLeaseName));
const heartbeatHolder = (scenario: Scenario): Replica =>
  scenario.cluster.replicas.find(({ name }) => name === heartbeatOf(scenario).holder)!;

/** Records the age of the heartbeat before and after each write, by the API server's clock. */
function followAges({
  cluster: { api },
}: Scenario): { readonly beforeMs: number; readonly afterMs: number }[] {
  const ages: ReturnType<typeof followAges> = [];
  api.etcd.listen(({ before, object }) => {
    if (object !== api.etcd.get('Lease', 'lockwarden-system', heartbeatLeaseName)) return;
    ages.push({
      beforeMs: api.nowMs() - readingOf(before).renewedMs,
      afterMs: api.nowMs() - readingOf(object).renewedMs,
    });
  });
  return ages;
}

test('one replica renews the heartbeat every three seconds, in the time of the API server', () =>
  play(async (scenario) => {
    for (const { machine } of scenario.cluster.replicas) machine.aheadMs = 3_600_000;
    const ages = followAges(scenario);
    await scenario.wait(30_000);
    expect(ages.length).toSatisfy((writes: number) => writes >= 9 && writes <= 11);
    expect(
      ages.filter(({ beforeMs, afterMs }) => afterMs < 0 || afterMs > 1_500 || afterMs >= beforeMs),
    ).toEqual([]);
  }));

test('the heartbeat outlasts the shutdown and the crash of its holder, and the last replica releases it', () =>
  play(async (scenario) => {
    const { cluster } = scenario;
    const ages = followAges(scenario);
    const stopped = heartbeatHolder(scenario);
    cluster.addReplica(stopped);
    stopped.stop();
    await scenario.wait(10_000);
    const killed = heartbeatHolder(scenario);
    killed.process.end();
    await scenario.within(9_000, 'another replica renews', () => heartbeatHolder(scenario) !== killed);
    expect(Math.max(...ages.map(({ beforeMs }) => beforeMs))).toBeLessThan(10_000);
    expect(scenario.logged('switch stood watch')).toEqual([]);

    // The killed replica counts as running for 16 seconds.
    await scenario.wait(17_000);
    for (const replica of cluster.replicas) replica.stop();
    await scenario.within(1_000, 'the heartbeat is released', () => heartbeatOf(scenario).holder === '');
    await scenario.wait(10_000);
    expect(scenario.logged('switch awake')).toHaveLength(1);
  }));

test('the stand-in rejects a theft eleven seconds after all replicas were killed, and the next replica logs the outage', () =>
  play(async (scenario) => {
    const { cluster } = scenario;
    const workload = await scenario.addWorkload();
    await scenario.wait(5_000);
    for (const replica of cluster.replicas) crash(cluster, replica, 40_000);
    await scenario.wait(100);
    const { renewedMs } = heartbeatOf(scenario);
    await scenario.wait(10_950);
    expect(await steal(cluster, workload, 'takes the lock')).toBe(false);
    expect(cluster.trace.counts.get('checked: a takeover is rejected while the stand-in is awake')).toBe(1);
    const { holder } = readingOf(workload.stored);
    workload.leaders[0]!.kill();
    await scenario.within(
      25_000,
      'a candidate takes over',
      () => readingOf(workload.stored).holder !== holder,
    );
    await scenario.wait(30_000);
    const since = new Date(renewedMs + 10_000).toISOString();
    expect(scenario.logged('switch stood watch')).toMatchObject([
      { fields: { since, acquired: 1, locks: ['lease/orders/orders'] } },
    ]);
  }));

test('each replica notices within ten seconds that calls are dropped, and within five that they arrive again', () =>
  play(async (scenario) => {
    const { cluster } = scenario;
    inject(cluster, 'calls of the webhook are dropped', 20_000);
    await scenario.wait(10_000);
    expect(scenario.logged('canary not proven').map(({ fields }) => fields['cause'])).toEqual([
      'timeout',
      'timeout',
      'timeout',
    ]);
    await scenario.wait(10_000);
    await scenario.untilAllIsWell(5_000);
  }));

test.for([-60_000, -9_800, 9_800, 60_000])(
  'the canary keeps its proof if the clock of the API server jumps by %i ms',
  (jumpMs) =>
    play(
      async (scenario) => {
        await scenario.wait(90_000);
        scenario.cluster.machine.aheadMs = jumpMs;
        await scenario.wait(60_000);
        expect(scenario.logged('canary not proven')).toEqual([]);
        expect(scenario.cluster.protection.complaints()).toEqual([]);
      },
      { replicas: 2 },
    ),
);

test('a leader whose clock is ahead keeps its lock while lockwarden is down and fails closed', () =>
  play(async (scenario) => {
    const { cluster } = scenario;
    const policy = { enforcement: 'Deny', failurePolicy: 'Fail' };
    const workload = await scenario.addWorkload({ zoneMs: 7_200_000, policy });
    await scenario.wait(5_000);
    const { leaders } = workload;
    const { holder } = readingOf(workload.stored);
    for (const replica of cluster.replicas) crash(cluster, replica, 60_000);
    await scenario.wait(40_000);
    expect([workload.leaders, readingOf(workload.stored).holder]).toEqual([leaders, holder]);
  }));

test('the last replica releases the heartbeat although a report of another one is still under way', () =>
  play(async (scenario) => {
    const { network, replicas } = scenario.cluster;
    const { onSend } = network;
    let isUnderWay = false;
    network.onSend = (peer, request) => {
      const isReport = request.path.endsWith('/lockwarden-replicas') && request.method === 'PATCH';
      const isSlow = isReport && !isUnderWay;
      isUnderWay ||= isSlow;
      return onSend(peer, request) + (isSlow ? 200 : 0);
    };
    await scenario.within(6_000, 'a replica reports', () => isUnderWay);
    for (const replica of replicas) replica.stop();
    await scenario.wait(1_000);
    const roster = Object.values(objectAt(scenario.own('ConfigMap', 'lockwarden-replicas'), 'data'));
    expect(roster.filter((line) => !String(line).includes('"leaves":true'))).toEqual([]);
    expect(readingOf(scenario.own('Lease', heartbeatLeaseName)).holder).toBe('');
  }));

function delayHeartbeat({ cluster: { network } }: Scenario, delayMs: () => number): void {
  const { onSend } = network;
  network.onSend = (peer, request) =>
    onSend(peer, request) + (request.path.endsWith(`/${heartbeatLeaseName}`) ? delayMs() : 0);
}

test('the heartbeat stays live if each request for it waits three seconds for the watch cache', () =>
  play(async (scenario) => {
    const ages = followAges(scenario);
    delayHeartbeat(scenario, () => 3_000);
    await scenario.wait(60_000);
    expect(ages.length).toBeGreaterThan(10);
    expect(ages.filter(({ beforeMs }) => beforeMs > 10_000)).toEqual([]);
  }));

test('the only replica renews the heartbeat in time although one request hangs', () =>
  play(
    async (scenario) => {
      const ages = followAges(scenario);
      const delays = [60_000];
      delayHeartbeat(scenario, () => delays.pop() ?? 0);
      await scenario.wait(20_000);
      const oldestMs = Math.max(...ages.map(({ beforeMs }) => beforeMs));
      expect(oldestMs).toBeGreaterThan(5_000);
      expect(oldestMs).toBeLessThan(9_000);
    },
    { replicas: 1 },
  ));
