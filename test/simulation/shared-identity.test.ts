/** Two unmodified pods go by one identity (P5). Each review may reach either of two replicas. */
import { expect, test, vi } from 'vitest';
import { shardNameOf } from '../../src/webhook/facts/fact-shard.ts';
import { crash, pause } from './faults.ts';
import type { Pod } from './pod.ts';
import type { Policy } from './policies.ts';
import type { Replica } from './replica.ts';
import { play, type Scenario } from './scenario.ts';
import type { Workload } from './workload.ts';

const onePod: Policy = {
  inspectRenewals: true,
  rules: [{ reason: 'DuplicateIdentity', enforcement: 'Deny' }],
};

interface Twins {
  readonly workload: Workload;
  /** The pod that has taken the lock. */
  readonly first: Pod;
  readonly second: Pod;
}

function playTwins(
  policy: Policy,
  script: (scenario: Scenario, twins: Twins) => Promise<void>,
): Promise<void> {
  const withTwins = async (scenario: Scenario): Promise<void> => {
    const workload = await scenario.addWorkload({ identity: 'shared name', policy });
    const first = workload.leaders[0]!;
    await script(scenario, { workload, first, second: workload.pods.find((pod) => pod !== first)! });
  };
  return play(withTwins, { replicas: 2 });
}

/** The names of all pods that lead at some time within `ms`. */
async function leadersDuring(scenario: Scenario, workload: Workload, ms: number): Promise<string[]> {
  const names = new Set<string>();
  for (const endsAt = scenario.now + ms; scenario.now < endsAt;) {
    if (workload.leaders.length === 0) names.add('nobody');
    for (const { name } of workload.leaders) names.add(name);
    await scenario.wait(100);
  }
  return [...names];
}

async function restart(scenario: Scenario, index: number): Promise<Replica> {
  const { cluster } = scenario;
  const old = cluster.replicas[index]!;
  crash(cluster, old, 500);
  const isBack = (): boolean =>
    cluster.replicas[index] !== old && cluster.replicas[index]!.server.readiness.ready;
  await scenario.within(10_000, 'the replica is back', isBack);
  return cluster.replicas[index]!;
}

/** The replica hears nothing more of one kind of object. */
function holdWatch({ cluster }: Scenario, { process }: Replica, plural: string): void {
  const watches = [...cluster.network.watches].filter(
    (watch) => watch.process === process && watch.path.endsWith(`/${plural}`),
  );
  expect(watches).not.toEqual([]);
  for (const watch of watches) watch.hold(120_000);
}

function deleteFacts(scenario: Scenario, { lock }: Workload): void {
  scenario.cluster.api.etcd.delete(scenario.own('ConfigMap', shardNameOf(lock))!);
}

test('without the rule in a policy, both pods lead', () =>
  playTwins({ inspectRenewals: true, enforcement: 'Deny' }, async (scenario, { workload }) => {
    await scenario.wait(20_000);
    expect(workload.leaders).toHaveLength(2);
    expect(scenario.logged('lock write rejected')).toEqual([]);
  }));

test('the second pod stays a standby, also at replicas that have restarted', () =>
  playTwins(onePod, async (scenario, { workload, first, second }) => {
    expect(await leadersDuring(scenario, workload, 20_000)).toEqual([first.name]);
    for (const index of [0, 1]) {
      scenario.cluster.service.pinned = scenario.cluster.replicas[1 - index]!;
      scenario.cluster.service.pinned = await restart(scenario, index);
      expect(await leadersDuring(scenario, workload, 10_000)).toEqual([first.name]);
    }
    const rejected = scenario.logged('lock write rejected').map(({ fields }) => fields['pod']);
    expect(new Set(rejected)).toEqual(new Set([second.name]));
  }));

test('the first pod keeps the lock when its container restarts', () =>
  playTwins(onePod, async (scenario, { workload, first, second }) => {
    await scenario.wait(8_000);
    first.kill();
    expect(await leadersDuring(scenario, workload, 10_000)).not.toContain(second.name);
  }));

test('the second pod takes over as soon as the first has ended, and keeps the lock against the next', () =>
  playTwins(onePod, async (scenario, { workload, first, second }) => {
    await scenario.wait(8_000);
    // The next pod is held back, because it may rightly win the lock while the second pod waits for its next attempt.
    vi.spyOn(workload, 'replace').mockImplementationOnce(() => undefined);
    first.delete(10);
    await scenario.within(8_000, 'the second pod leads', () => workload.leaders.includes(second));
    workload.replace(first);
    expect(await leadersDuring(scenario, workload, 20_000)).toEqual([second.name]);
  }));

test('a frozen leader loses the lock after its lease, and cannot release that of its successor', () =>
  playTwins(onePod, async (scenario, { workload, first, second }) => {
    await scenario.wait(8_000);
    pause(scenario.cluster, first.candidate!.process, 25_000);
    expect(await leadersDuring(scenario, workload, 11_000)).toEqual([first.name]);
    await scenario.within(10_000, 'the second pod leads', () => workload.leaders.includes(second));
    await scenario.within(25_000, 'the first pod gives up', () => !workload.leaders.includes(first));
    expect(await leadersDuring(scenario, workload, 20_000)).toEqual([second.name]);
  }));

test('if the policy comes when both lead, the pod that took the lock keeps it', () =>
  playTwins({}, async (scenario, { workload, first }) => {
    await scenario.within(10_000, 'both lead', () => workload.leaders.length === 2);
    workload.applyPolicy(onePod);
    expect(await leadersDuring(scenario, workload, 16_000)).not.toContain('nobody');
    expect(await leadersDuring(scenario, workload, 20_000)).toEqual([first.name]);
  }));

const afterwards: Record<string, (scenario: Scenario, twins: Twins) => Promise<unknown>> = {
  'renewals were inspected before': (scenario, { workload }) => {
    workload.applyPolicy({ inspectRenewals: true });
    return scenario.wait(15_000);
  },
  'no replica knows who took the lock': async (scenario, { workload }) => {
    deleteFacts(scenario, workload);
    for (const index of [0, 1]) await restart(scenario, index);
    await scenario.wait(20_000);
  },
  'the pod that took the lock is long gone': (scenario, { first }) => {
    first.delete(10);
    return scenario.wait(20_000);
  },
};

test.for(Object.keys(afterwards))('if the policy comes when both lead and %s, one goes on', (name) =>
  playTwins({}, async (scenario, twins) => {
    const { workload } = twins;
    await scenario.wait(5_000);
    await afterwards[name]!(scenario, twins);
    expect(workload.leaders).toHaveLength(2);
    workload.applyPolicy(onePod);
    expect(await leadersDuring(scenario, workload, 22_000)).not.toContain('nobody');
    expect(await leadersDuring(scenario, workload, 20_000)).toEqual([workload.leaders[0]!.name]);
  }),
);

test('facts that were deleted are published again, and the first pod keeps the lock', () =>
  playTwins(onePod, async (scenario, { workload, first }) => {
    await scenario.wait(5_000);
    deleteFacts(scenario, workload);
    expect(await leadersDuring(scenario, workload, 20_000)).not.toContain('nobody');
    expect(await leadersDuring(scenario, workload, 10_000)).toEqual([first.name]);
  }));

test('a second pod that gets through during slow lookups does not displace the first', () =>
  playTwins(onePod, async (scenario, { workload, first }) => {
    await scenario.wait(5_000);
    // A slow write can lose against a renewal of the first pod, so the fault lasts until one is stored.
    workload.slowLookupsUntil = Infinity;
    await scenario.within(30_000, 'both lead', () => workload.leaders.length === 2);
    workload.slowLookupsUntil = scenario.now;
    expect(await leadersDuring(scenario, workload, 22_000)).not.toContain('nobody');
    expect(await leadersDuring(scenario, workload, 10_000)).toEqual([first.name]);
  }));

test('two replicas that remember different first pods do not reject both', () =>
  playTwins(onePod, async (scenario, { workload, first, second }) => {
    const { service, replicas } = scenario.cluster;
    await scenario.wait(5_000);
    // One replica remembers the first pod and gets no more facts. The other forgets everything, and sees the second pod first.
    const stale = replicas[0]!;
    holdWatch(scenario, stale, 'configmaps');
    service.pinned = stale;
    pause(scenario.cluster, second.candidate!.process, 8_000);
    await scenario.wait(1_000);
    deleteFacts(scenario, workload);
    const fresh = await restart(scenario, 1);
    service.routes.set(second.name, fresh);
    await scenario.within(12_000, 'both lead', () => workload.leaders.length === 2);
    // Now each pod reaches the replica that remembers the other one.
    service.routes.set(first.name, fresh).set(second.name, stale);
    expect(await leadersDuring(scenario, workload, 15_000)).not.toContain('nobody');
    expect(await leadersDuring(scenario, workload, 15_000)).toEqual([second.name]);
  }));

test('beside a replica without the rule, a pod always leads', () =>
  playTwins({ inspectRenewals: true }, async (scenario, { workload }) => {
    const { cluster, leader } = scenario;
    const index = cluster.replicas.findIndex((replica) => replica !== leader);
    holdWatch(scenario, cluster.replicas[index]!, 'lockpolicies');
    workload.applyPolicy(onePod);
    expect(await leadersDuring(scenario, workload, 40_000)).not.toContain('nobody');
    await restart(scenario, index);
    await scenario.wait(20_000);
    expect(await leadersDuring(scenario, workload, 10_000)).toEqual([workload.leaders[0]!.name]);
  }));
