/** Elections go on behind a firewall that drops the API servers' calls, and nothing else withdraws the webhook. */
import { expect, test } from 'vitest';
import { listAt, textAt } from '../../src/general/json.ts';
import { parseSummary } from '../../src/features/summary/summary.ts';
import { coverageOfCluster } from '../../src/inspect/logs/coverage.ts';
import { heartbeatLeaseName } from '../../src/webhook/heartbeat/heartbeat-record.ts';
import { hasWithdrawnEntries } from '../../src/webhook/registration/webhook-configuration.ts';
import { summaryConfigMapName } from '../../src/webhook/replica/names.ts';
import { exposures } from './api-node.ts';
import { failure } from './api-server/status.ts';
import { readingOf } from './dialects.ts';
import { crash, inject } from './faults.ts';
import { describeFailure, simulate } from './run.ts';
import { play, Scenario } from './scenario.ts';
import { steal } from './thief.ts';
import { controller, hastyTiming, type Workload } from './workload.ts';

const kind = 'ValidatingWebhookConfiguration';
const configurationOf = ({ cluster }: Scenario) => cluster.api.etcd.get(kind, '', 'lockwarden')!;
const isWithdrawn = (scenario: Scenario): boolean => hasWithdrawnEntries(configurationOf(scenario));
const renewedMs = (scenario: Scenario) => readingOf(scenario.own('Lease', heartbeatLeaseName)).renewedMs;

/** For each later write of the configuration, whether it is withdrawn. */
function followWrites(scenario: Scenario): readonly boolean[] {
  const writes: boolean[] = [];
  scenario.cluster.api.etcd.listen((event) => {
    if (event.kind === kind) writes.push(isWithdrawn(scenario));
  });
  return writes;
}

async function closePort(scenario: Scenario): Promise<void> {
  inject(scenario.cluster, 'calls of the webhook are dropped', 600_000);
  await scenario.within(30_000, 'the webhook is withdrawn', () => isWithdrawn(scenario));
}

async function openPort(scenario: Scenario): Promise<void> {
  scenario.cluster.service.isBlocked = false;
  await scenario.within(4_000, 'the webhook is back', () => !isWithdrawn(scenario));
  await scenario.untilAllIsWell(10_000);
}

async function failOver(scenario: Scenario, workload: Workload): Promise<void> {
  const { holder } = readingOf(workload.stored);
  workload.leaders[0]!.kill();
  await scenario.within(
    11_000,
    'another candidate leads',
    () => readingOf(workload.stored).holder !== holder && workload.leaders.length > 0,
  );
}

test.for([
  { replicas: 1 },
  { replicas: 2, flags: { canaryFailsOpen: true } },
  ...exposures.map((exposure) => ({ replicas: 2, nodes: 3, exposure })),
])('a client that waits for one second takes and creates locks, and a thief gets none: %j', (setting) =>
  play(async (scenario) => {
    const workload = await scenario.addWorkload({ timing: hastyTiming });
    await scenario.wait(3_000);
    const before = listAt(configurationOf(scenario), 'webhooks');
    const writes = followWrites(scenario);
    workload.leaders[0]!.kill();
    await closePort(scenario);
    expect(workload.leaders).toHaveLength(0);
    await scenario.within(5_000, 'a candidate leads', () => workload.leaders.length > 0);
    await scenario.addWorkload({ ...controller('new'), timing: hastyTiming });
    expect(await steal(scenario.cluster, workload, 'takes the lock')).toBe(false);
    await failOver(scenario, workload);
    expect(new Set(scenario.logged('canary not proven').map(({ fields }) => fields['cause']))).toEqual(
      new Set(['timeout']),
    );
    await openPort(scenario);
    expect([writes, listAt(configurationOf(scenario), 'webhooks')]).toEqual([[true, false], before]);
    const messages = ['webhook withdrawn', 'webhook no longer withdrawn', 'webhook configuration put back'];
    expect(messages.map((each) => scenario.logged(each).length)).toEqual([1, 1, 0]);
  }, setting),
);

test('elections go on if the port is closed from the start', async () => {
  const result = await simulate(1, async (cluster) => {
    const scenario = new Scenario(cluster);
    cluster.addReplica();
    cluster.addReplica();
    await closePort(scenario);
    await scenario.addWorkload({ timing: hastyTiming });
    await openPort(scenario);
  });
  expect(result.violation, describeFailure(result)).toBeNull();
});

test('entries that fail closed stay', () =>
  play(async (scenario) => {
    const workload = await scenario.addWorkload({ policy: { enforcement: 'Deny', failurePolicy: 'Fail' } });
    await scenario.wait(3_000);
    const closed = () =>
      listAt(configurationOf(scenario), 'webhooks').filter((each) =>
        textAt(each, 'name').startsWith('fail.'),
      );
    const before = closed();
    await closePort(scenario);
    expect(closed()).toEqual(before);
    workload.leaders[0]!.kill();
    await scenario.wait(25_000);
    expect(workload.leaders).toHaveLength(0);
  }));

const changesOfLeader: Record<string, (scenario: Scenario) => void> = {
  'the leader crashes': ({ cluster, leader }) => crash(cluster, leader, 20_000),
  'all replicas crash': ({ cluster }) => inject(cluster, 'all replicas crash', 5_000),
  'all replicas are stopped': ({ cluster }) => inject(cluster, 'all replicas are stopped', 10_000),
};

test.for(Object.entries(changesOfLeader))('the next leader goes on with a withdrawal if %s', ([, change]) =>
  play(async (scenario) => {
    await closePort(scenario);
    const writes = followWrites(scenario);
    change(scenario);
    await scenario.wait(50_000);
    expect(writes).toEqual([]);
    await openPort(scenario);
  }),
);

test('the outage is logged from its start, although all replicas were stopped during it', () =>
  play(async (scenario) => {
    await closePort(scenario);
    const since = new Date(renewedMs(scenario) + 10_000).toISOString();
    inject(scenario.cluster, 'all replicas are stopped', 10_000);
    scenario.cluster.service.isBlocked = false;
    await scenario.wait(40_000);
    expect(scenario.logged('switch stood watch')).toMatchObject([{ fields: { since } }]);
  }));

test('new replicas end a withdrawal if the port was opened while none ran', () =>
  play(async (scenario) => {
    await closePort(scenario);
    inject(scenario.cluster, 'all replicas crash', 5_000);
    scenario.cluster.service.isBlocked = false;
    // The replicas restart within 20 s, and then wait for the crashed leader's lease.
    const crashedAt = scenario.now;
    await scenario.within(
      40_000,
      'a new replica leads',
      () => scenario.logged('became leader', crashedAt).length > 0,
    );
    await scenario.within(1_000, 'the webhook is back', () => !isWithdrawn(scenario));
  }));

test('the leader withdraws entries again that somebody has restored, and restores those that somebody has withdrawn', () =>
  play(async (scenario) => {
    const whole = configurationOf(scenario);
    await closePort(scenario);
    const withdrawn = configurationOf(scenario);
    scenario.cluster.api.store(whole);
    await scenario.within(2_000, 'it is withdrawn again', () => isWithdrawn(scenario));
    await openPort(scenario);
    scenario.cluster.api.store(withdrawn);
    await scenario.within(5_000, 'it is back again', () => !isWithdrawn(scenario));
  }));

// The replicas see a whole configuration here, so they know nothing of the withdrawal.
test('until the API server has loaded the entries again, nothing is proven, protected or seen', () =>
  play(async (scenario) => {
    const { cluster } = scenario;
    const workload = await scenario.addWorkload();
    await closePort(scenario);
    await scenario.wait(1_000);
    const fromMs = cluster.api.nowMs();
    const lastRenewedMs = renewedMs(scenario);
    cluster.nodes[0]!.configurationLagMs = 30_000;
    cluster.service.isBlocked = false;
    for (let seconds = 0; seconds < 28; seconds += 1) {
      await scenario.wait(1_000);
      expect(scenario.leader.protectionOf(workload.lock).state).toBe('StandInOnly');
      for (const replica of cluster.replicas) expect(await replica.gauge('lockwarden_canary_proven')).toBe(0);
    }
    expect([isWithdrawn(scenario), renewedMs(scenario)]).toEqual([false, lastRenewedMs]);
    expect(await steal(cluster, workload, 'takes the lock')).toBe(false);
    const period = { fromMs, nowMs: cluster.api.nowMs(), namespace: null, of: 'violations' } as const;
    await scenario.within(15_000, 'the stand-in sleeps', () => renewedMs(scenario) > lastRenewedMs);
    for (const replica of cluster.replicas) replica.stop();
    await scenario.wait(15_000);
    const summary = parseSummary(scenario.own('ConfigMap', summaryConfigMapName) ?? {})!;
    expect(coverageOfCluster({ summary, logs: [] }, period).seen).toEqual([]);
  }));

test('one API server that gets an answer ends a withdrawal', () =>
  play(
    async (scenario) => {
      const { nodes, service } = scenario.cluster;
      await closePort(scenario);
      const writes = followWrites(scenario);
      for (const node of nodes.slice(1)) node.isCutOffFromPods = true;
      service.isBlocked = false;
      await scenario.wait(45_000);
      expect(writes).toEqual([false]);
    },
    { replicas: 2, nodes: 3 },
  ));

const otherFaults: Record<string, (scenario: Scenario) => void> = {
  'a storm, in which every answer is late': ({ cluster }) => {
    for (const replica of cluster.replicas) {
      const review = replica.review.bind(replica);
      replica.review = (...call) => replica.process.wait(3_000).then(() => review(...call));
    }
  },
  'a leader that answers no call, and stays ready': ({ leader }) => {
    leader.review = () => new Promise(() => undefined);
  },
  'a follower that answers no call, and stays ready': ({ cluster }) => {
    cluster.replicas.find(({ leads }) => !leads)!.review = () => new Promise(() => undefined);
  },
  'calls that fail at once': ({ cluster }) => {
    cluster.service.losesCall = () => true;
  },
  'an etcd that stalls': ({ cluster }) => inject(cluster, 'etcd stalls', 40_000),
};

test.for(Object.entries(otherFaults))('the webhook is not withdrawn for %s', ([, begin]) =>
  play(
    async (scenario) => {
      const writes = followWrites(scenario);
      scenario.cluster.protection.disturb(60_000);
      begin(scenario);
      await scenario.wait(60_000);
      expect(scenario.logged('canary not proven')).not.toEqual([]);
      expect(writes).toEqual([]);
    },
    { replicas: 2 },
  ),
);

test('a canary that lacks its permission ends a withdrawal, and begins none', () =>
  play(async (scenario) => {
    await closePort(scenario);
    const writes = followWrites(scenario);
    const { api } = scenario.cluster.nodes[0]!;
    const handle = api.handle.bind(api);
    api.handle = (request, ...rest) =>
      request.path.endsWith('/lockwarden-canary')
        ? Promise.resolve(failure(403, 'Forbidden', 'no permission'))
        : handle(request, ...rest);
    await scenario.wait(60_000);
    expect(writes).toEqual([false]);
  }));
