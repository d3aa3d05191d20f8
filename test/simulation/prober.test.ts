/** The cost and the findings of the prober, among API servers behind a load balancer. */
import { describe, expect, test, vi } from 'vitest';
import { heartbeatLeaseName } from '../../src/webhook/heartbeat/heartbeat-record.ts';
import { readServerReport, type ApiServerReport } from '../../src/webhook/heartbeat/server-report.ts';
import { exposures, type ApiNode, type Exposure } from './api-node.ts';
import { readingOf } from './dialects.ts';
import { play, Scenario } from './scenario.ts';
import { steal } from './thief.ts';

const moved = 'watches moved to new connections';
const blamed = 'an API server does not call lockwarden';
const isCut = (report: ApiServerReport | null): boolean => (report?.uncalled.length ?? 0) > 0;

class Servers extends Scenario {
  /** The API server that gets the fault. */
  get last(): ApiNode {
    return this.cluster.nodes.at(-1)!;
  }

  get report(): ApiServerReport | null {
    return readServerReport(this.own('Lease', heartbeatLeaseName), this.cluster.api.nowMs());
  }

  get isAwake(): boolean {
    const { holder, renewedMs, leaseMs } = readingOf(this.own('Lease', heartbeatLeaseName));
    return holder === '' || this.cluster.api.nowMs() > renewedMs + leaseMs;
  }

  async eachSecond<T>(seconds: number, read: () => T): Promise<T[]> {
    const values = [];
    while (values.length < seconds) values.push(await this.wait(1_000).then(read));
    return values;
  }

  reports(seconds: number): Promise<(ApiServerReport | null)[]> {
    return this.eachSecond(seconds, () => this.report);
  }

  /** The requests a second whose method and path match. */
  async rate(seconds: number, pattern = /./): Promise<number> {
    const { network } = this.cluster;
    const { onSend } = network;
    let count = 0;
    network.onSend = (peer, request) => {
      count += Number(pattern.test(`${request.method} ${request.path}`));
      return onSend(peer, request);
    };
    await this.wait(seconds * 1000);
    return count / seconds;
  }

  /** Records why the watch of Leases is ended. Only after a timeout does the replica distrust what it has shown. */
  spyOnWatch(): readonly unknown[] {
    const watch = [...this.cluster.network.watches].find(({ path }) => path.endsWith('v1/leases'))!;
    return vi.spyOn(watch, 'abort').mock.calls;
  }

  async gauge(name: string, label: string): Promise<number | undefined> {
    const { values } = await this.cluster.replicas[0]!.metrics.registry.getSingleMetric(
      `lockwarden_${name}`,
    )!.get();
    return values.find(({ labels }) => Object.values(labels).includes(label))?.value;
  }
}

/** Afterwards the replicas stop, and must have closed their connections. */
function among(
  nodes: number,
  exposure: Exposure,
  script: (servers: Servers) => Promise<void>,
  replicas = 1,
): Promise<void> {
  return play(
    async ({ cluster }) => {
      cluster.protection.disturb(3_600_000);
      await script(new Servers(cluster));
      for (const replica of cluster.replicas) replica.stop();
      await cluster.scheduler.wait(500);
      expect(cluster.network.further.size, 'open connections').toBe(0);
    },
    { nodes, exposure, replicas },
  );
}

describe('healthy API servers', () => {
  test.for([
    [1, 'each has a name', 1],
    [2, 'each has a name', 2],
    [3, 'each has an address', 3],
    [3, 'all look the same', 1],
  ] as const)(
    'get 2.5 requests a second from two replicas, one more for each further server, and no rejection (%i, %s)',
    ([nodes, exposure, count]) =>
      among(
        nodes,
        exposure,
        async (servers) => {
          const { answers } = servers.cluster.service;
          await servers.wait(10_000);
          answers.clear();
          // Besides, the leader writes its copy of the webhook configuration once a minute.
          expect(await servers.rate(180, /^(?!.*\/lockwarden-webhook\b)/)).toBeLessThan(1.55 + count);
          expect(new Set(answers.values())).toEqual(new Set([true]));
          expect(servers.report).toMatchObject({ count, proven: count, uncalled: [], clockSkewMs: null });
          expect(await servers.gauge('api_servers', 'proven')).toBe(count);
        },
        2,
      ),
  );

  test('with one name are reached by their addresses if the load balancer always chooses one', () =>
    among(3, 'all look the same', async (servers) => {
      const { cluster } = servers;
      cluster.network.choose = () => cluster.nodes[0]!;
      cluster.exposure = 'each has an address';
      cluster.publishEndpoints();
      cluster.exposure = 'all look the same';
      expect((await servers.reports(5)).at(-1)).toMatchObject({ count: 3, proven: 3 });
      servers.last.isCutOffFromPods = true;
      expect((await servers.reports(9)).at(-1)).toMatchObject({
        count: 3,
        proven: 2,
        uncalled: [{ name: '10.0.0.3:6443' }],
      });
    }));

  test('are all met by a replica whose turn at the load balancer always leads to the same', () =>
    among(1, 'each has a name', async (servers) => {
      const { cluster } = servers;
      cluster.addNode();
      // Another replica opens a connection between any two rounds of this one.
      let last = { at: 0, turn: 0 };
      cluster.network.choose = () => {
        last = { at: servers.now, turn: last.at === servers.now ? last.turn + 1 : 0 };
        return cluster.nodes[last.turn % 2]!;
      };
      expect((await servers.reports(40)).at(-1)).toMatchObject({ count: 2, proven: 2 });
    }));

  test('are forgotten after they were shut down, and wake nobody', () =>
    among(2, 'each has a name', async (servers) => {
      Object.assign(servers.last, { isDown: true, isHealthy: false, restarts: 1 });
      const reports = await servers.reports(45);
      expect(reports.filter(isCut)).toEqual([]);
      expect([reports[20], reports.at(-1)]).toMatchObject([
        { count: 2, proven: 1 },
        { count: 1, proven: 1 },
      ]);
    }));
});

describe('an API server that does not call the webhook', () => {
  test.for([
    ['each has a name', 9, true],
    ['each has a name', 9, false],
    ['all look the same', 30, true],
  ] as const)(
    'if %s, is found within %i s, and not forgotten until it calls again (load-balanced: %s)',
    ([exposure, seconds, isHealthy]) =>
      among(
        3,
        exposure,
        async (servers) => {
          await servers.wait(20_000);
          Object.assign(servers.last, { isCutOffFromPods: true, isHealthy });
          await servers.wait(seconds * 1000);
          expect((await servers.reports(150)).every(isCut)).toBe(true);
          servers.last.isCutOffFromPods = false;
          await servers.within(5_000, 'it is proven', () => !isCut(servers.report));
        },
        2,
      ),
  );

  test('is found among servers with one name by the first probe that reaches it', () =>
    among(1, 'all look the same', async (servers) => {
      const { cluster } = servers;
      // At first, the check for frozen views opens connections too.
      await servers.wait(20_000);
      const choices = [Object.assign(cluster.addNode(), { isCutOffFromPods: true })];
      cluster.network.choose = () => choices.pop() ?? cluster.nodes[0]!;
      await servers.within(9_000, 'it is found', () => isCut(servers.report));
    }));

  test('causes little flapping behind a load balancer that chooses for each request', () =>
    among(2, 'each has a name', async (servers) => {
      servers.cluster.network.choosesForEachRequest = true;
      servers.last.isCutOffFromPods = true;
      const states = await servers.eachSecond(200, () => servers.isAwake);
      expect(
        states.filter((each, index) => each !== (states[index - 1] ?? false)).length,
      ).toBeLessThanOrEqual(3);
      expect(states.at(-1)).toBe(true);
    }));

  test.for([{ isCutOffFromPods: true }, { isDown: true }, { stalledUntil: 3_600_000 }])(
    'is no finding if all have %j, and they get few requests',
    (fault) =>
      among(2, 'each has a name', async (servers) => {
        for (const node of servers.cluster.nodes) Object.assign(node, fault);
        await servers.wait(20_000);
        expect(await servers.rate(45, /canary$|api$/)).toBeLessThan(3.7);
        expect([servers.report, servers.logged(blamed), servers.logged(moved)]).toEqual([null, [], []]);
      }),
  );
});

test.for([[1, exposures[0]], ...exposures.map((each) => [3, each] as const)] as const)(
  'a replica that hangs wakes the stand-in, and no API server is blamed (%i, %s)',
  ([nodes, exposure]) =>
    among(
      nodes,
      exposure,
      async (servers) => {
        servers.cluster.replicas[1]!.process.isCutOff = true;
        await servers.within(30_000, 'the stand-in wakes', () => servers.isAwake);
        expect(await servers.rate(60, /canary$/)).toBeLessThan(6);
        expect([servers.isAwake, servers.logged(blamed)]).toEqual([true, []]);
      },
      2,
    ),
);

test('the watches are moved once if one API server loses etcd, and the log names it', () =>
  among(2, 'each has a name', async (servers) => {
    Object.assign(servers.last, { stalledUntil: 3_600_000, isHealthy: false });
    const ends = servers.spyOnWatch();
    await servers.within(8_000, 'the watches move', () => servers.logged(moved).length > 0);
    expect(ends[0]).toMatchObject([{ kind: 'unreachable' }]);
    expect((await servers.reports(120)).filter(isCut)).toEqual([]);
    expect(servers.logged(moved)).toMatchObject([
      { fields: { reason: 'the API server 10.0.0.2:6443 does not answer' } },
    ]);
    expect(servers.logged('an API server is not proven')).toMatchObject([
      { fields: { unproven: ['10.0.0.2:6443'] } },
    ]);
  }));

describe('clocks', () => {
  test.for([
    [20_000, 'each has a name', 10],
    [-20_000, 'all look the same', 30],
    [1_600, 'each has a name', 60],
  ] as const)('that differ by %i ms are reported until they agree, if %s', ([aheadMs, exposure, seconds]) =>
    among(2, exposure, async (servers) => {
      servers.last.machine.aheadMs = aheadMs;
      await servers.wait(seconds * 1000);
      for (const report of await servers.reports(60)) {
        expect(report?.clockSkewMs?.min).toBeLessThanOrEqual(Math.abs(aheadMs));
        expect(report?.clockSkewMs?.max).toBeGreaterThanOrEqual(Math.abs(aheadMs));
      }
      const widthMs = 1000 * (await servers.leader.gauge('lockwarden_server_clock_width_seconds'));
      expect(widthMs).toBeGreaterThanOrEqual(Math.abs(aheadMs));
      const fastestFirst = aheadMs > 0 ? ['10.0.0.2:6443', '10.0.0.1:6443'] : ['10.0.0.100:6443'];
      expect(servers.logged('clocks of API servers differ')).toMatchObject([{ fields: { fastestFirst } }]);
      servers.last.machine.aheadMs = 0;
      expect((await servers.reports(10)).at(-1)).toMatchObject({ clockSkewMs: null });
    }),
  );

  test('that differ by less than the tolerance, or step together, are not reported', () =>
    among(2, 'each has a name', async (servers) => {
      servers.last.machine.aheadMs = 900;
      await servers.wait(120_000);
      servers.cluster.machine.aheadMs = 30_000;
      await servers.wait(30_000);
      expect(servers.logged('clocks of API servers differ')).toEqual([]);
    }));
});

describe('the watch of Leases', () => {
  const reads = /^GET .*lockwarden-guard$/;

  test('costs no request while it shows the heartbeat, and is not moved if nobody writes that', () =>
    among(1, 'each has a name', async (servers) => {
      expect(await servers.rate(60, reads)).toBe(0);
      servers.cluster.service.isBlocked = true;
      expect(await servers.rate(60, reads)).toBeLessThanOrEqual(0.25);
      expect([servers.logged(moved), await servers.gauge('watch_stale', 'Lease')]).toEqual([[], 0]);
    }));

  test('soon leaves a server that lags, although the load balancer leads back to it at first', () =>
    among(2, 'each has an address', async (servers) => {
      const { network, nodes } = servers.cluster;
      const { node } = [...network.watches].find(({ path }) => path.endsWith('v1/leases'))!;
      network.choose = () => (servers.logged(moved).length < 5 ? node : nodes.find((each) => each !== node)!);
      node.api.cache.standStill(['Lease']);
      await servers.wait(24_000);
      expect([servers.logged(moved).length, await servers.gauge('watch_stale', 'Lease')]).toEqual([5, 0]);
    }));

  test.for([0, 3_000])(
    'is moved if it is behind and a read takes %i ms, and then more and more rarely',
    (readMs) =>
      among(1, 'each has a name', async (servers) => {
        const { cluster, last } = servers;
        cluster.network.onSend = (_, { method, path }) => (reads.test(`${method} ${path}`) ? readMs : 0);
        last.api.cache.standStill(['Lease']);
        const ends = servers.spyOnWatch();
        await servers.within(8_000 + readMs, 'the watches move', () => servers.logged(moved).length > 0);
        expect([await servers.gauge('watch_stale', 'Lease'), servers.report?.isViewStale]).toEqual([
          1,
          false,
        ]);
        expect(ends[0]).toMatchObject([{ kind: 'timeout' }]);
        // After 10, 30, 70, 150 and 230 more seconds.
        await servers.wait(290_000);
        expect([servers.logged(moved).length, servers.report?.isViewStale]).toEqual([6, true]);
        last.api.cache.catchUp();
        await servers.wait(60_000);
        expect([servers.logged(moved).length, await servers.gauge('watch_stale', 'Lease')]).toEqual([6, 0]);
      }),
  );
});

test('a deleted Audit policy lets no theft pass after 15 seconds, although the watch of policies is behind', () =>
  among(1, 'each has a name', async (servers) => {
    const { cluster, last } = servers;
    const workload = await servers.addWorkload({ policy: { enforcement: 'Audit' } });
    await servers.wait(30_000);
    expect(servers.logged('watch on policies interrupted')).toEqual([]);
    last.api.cache.standStill(['LockPolicy']);
    cluster.api.etcd.delete(cluster.api.etcd.list('LockPolicy')[0]!);
    await servers.within(15_000, 'it is noticed', () => servers.logged('lock policy deleted').length > 0);
    expect(await servers.gauge('watch_stale', 'LockPolicy')).toBe(1);
    expect(await steal(cluster, workload, 'takes the lock')).toBe(false);
  }));
