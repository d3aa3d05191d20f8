/** Replicas report a stored write that none of them has allowed, and nothing else. */
import { expect, test } from 'vitest';
import { objectAt } from '../../src/general/json.ts';
import { bypassMessage, bypassEventReason, describeBypass } from '../../src/features/bypasses/bypass.ts';
import { summaryConfigMapName, bypassesConfigMapName } from '../../src/webhook/replica/names.ts';
import { recentBypasses } from '../../src/features/bypasses/bypasses.ts';
import { notedGaps } from '../../src/features/summary/notes.ts';
import { parseSummary } from '../../src/features/summary/summary.ts';
import { coverageOfCluster } from '../../src/inspect/logs/coverage.ts';
import type { Cluster } from './cluster.ts';
import { heldRecord, readingOf, releasedRecord, withRecord } from './dialects.ts';
import { crash, cutOff, inject, pause } from './faults.ts';
import { Stage, type Writer } from './habits/stage.ts';
import type { Replica } from './replica.ts';
import { play, type Scenario } from './scenario.ts';
import { steal } from './thief.ts';
import { clientGoTiming } from './workload.ts';
import { leaderLostLogMessage } from '../../src/symptoms/loss-record.ts';

/** A lock with a live lease, under replicas that have settled. */
async function heldLock({ cluster }: Scenario, leaseMs = 120_000): Promise<{ stage: Stage; holder: Writer }> {
  const stage = new Stage(cluster, 'team', 'a bypass');
  stage.leaseMs = leaseMs;
  const holder = stage.pod('holder');
  await stage.wait(15_000);
  await stage.hold(holder, 'holder', 'passes');
  return { stage, holder };
}

/** Stores a write without admission. Null releases the lock. */
function bypass(stage: Stage, holder: string | null, leaseMs = stage.leaseMs): void {
  const { cluster, dialect, stored, namespace, name } = stage;
  const before = readingOf(stored);
  const nowMs = Math.floor(cluster.api.nowMs());
  const record =
    holder === null
      ? releasedRecord(dialect, before, nowMs)
      : heldRecord(dialect, stored && before, { holder, leaseMs, nowMs });
  const object = stored ?? { kind: dialect.kind, metadata: { namespace, name } };
  cluster.api.store(withRecord(dialect.kind, object, record), 'thief');
}

async function reported(scenario: Scenario): Promise<readonly unknown[]> {
  await scenario.wait(10_000);
  return scenario.logged(bypassMessage).map(({ fields }) => fields['change']);
}

test.for([1, 2, 3])(
  '%i replicas report a takeover once, in the log, an Event and their records',
  (replicas) =>
    play(
      async (scenario) => {
        const { cluster } = scenario;
        bypass((await heldLock(scenario)).stage, 'thief');
        expect(await reported(scenario)).toEqual(['takeover']);
        expect(
          recentBypasses(scenario.own('ConfigMap', bypassesConfigMapName)!, cluster.api.nowMs()),
        ).toMatchObject([{ lock: 'lease/team/work', holder: 'holder', newHolder: 'thief' }]);
        expect(parseSummary(scenario.own('ConfigMap', summaryConfigMapName)!)?.dropped).toMatchObject([
          { of: 'bypasses' },
        ]);
        expect(
          cluster.api.etcd.list('Event').filter(({ reason }) => reason === bypassEventReason),
        ).toHaveLength(1);
        const counts = cluster.replicas.map((each) => each.gauge('lockwarden_bypasses_total'));
        expect((await Promise.all(counts)).reduce((sum, each) => sum + each)).toBe(1);
      },
      { replicas },
    ),
);

test.for<[string, (stage: Stage, holder: Writer) => unknown]>([
  ['release', (stage) => bypass(stage, null)],
  ['shorten', (stage) => bypass(stage, 'holder', 1_000)],
  ['delete', (stage) => stage.cluster.api.etcd.delete(stage.stored!)],
  [
    'create',
    (stage) =>
      stage.delete(stage.pod('thief'), 'warns of the reservation').then(() => bypass(stage, 'thief')),
  ],
])('a `%s` that no replica was asked about is reported', ([change, write]) =>
  play(async (scenario) => {
    const { stage, holder } = await heldLock(scenario);
    await write(stage, holder);
    expect(await reported(scenario)).toEqual([change]);
  }),
);

test('a deletion is reported although an earlier one of the same lock was allowed', () =>
  play(async (scenario) => {
    const { stage, holder } = await heldLock(scenario);
    await stage.delete(holder, 'passes');
    await stage.hold(holder, 'holder', 'passes');
    stage.cluster.api.etcd.delete(stage.stored!);
    expect(await reported(scenario)).toEqual(['delete']);
  }));

test('a write that was rejected, and stored all the same, is reported', () =>
  play(async (scenario) => {
    const { stage } = await heldLock(scenario);
    await stage.release(stage.pod('thief'), 'rejects for ForeignRelease');
    bypass(stage, null);
    expect(await reported(scenario)).toEqual(['release']);
  }));

test('no replica calls a theft by release an orderly handover', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const workload = await scenario.addWorkload();
      await scenario.wait(20_000);
      const holder = workload.leaders[0]!.candidate!.identity;
      const node = cluster.nodes[1]!;
      inject(cluster, 'one API server cannot reach the webhook', 60_000, { node });
      await workload.ledgerOf('Lease').nextRenewal();
      inject(cluster, 'a candidate is paused', 9_000, { workload });
      await steal(cluster, workload, 'releases it for the holder', undefined, {
        manager: 'controller',
        node,
      });
      await scenario.wait(50_000);
      const incidents = scenario
        .logged(leaderLostLogMessage)
        .filter(({ fields }) => fields['holder'] === holder);
      expect(incidents.map(({ fields }) => fields['cause'])).toEqual(['Unknown', 'Unknown', 'Unknown']);
      for (const { fields } of incidents)
        expect(fields['detail']).toContain('no replica of lockwarden had allowed');
    },
    { nodes: 2 },
  ));

test('a report comes back if its ConfigMap is deleted', () =>
  play(async (scenario) => {
    const { api } = scenario.cluster;
    bypass((await heldLock(scenario)).stage, 'thief');
    await scenario.wait(30_000);
    api.etcd.delete(scenario.own('ConfigMap', bypassesConfigMapName)!);
    await scenario.wait(13_000);
    expect(recentBypasses(scenario.own('ConfigMap', bypassesConfigMapName) ?? {}, api.nowMs())).toHaveLength(
      1,
    );
    expect(await reported(scenario)).toEqual(['takeover']);
  }));

test('the time between two bypasses counts as seen', () =>
  play(async (scenario) => {
    const { stage } = await heldLock(scenario);
    for (const thief of ['first', 'second']) {
      bypass(stage, thief);
      await scenario.wait(40_000);
    }
    const { dropped } = parseSummary(scenario.own('ConfigMap', summaryConfigMapName)!)!;
    const gaps = notedGaps(dropped, 'violations', null);
    expect(gaps.map(({ fromMs, toMs }) => toMs - fromMs)).toEqual([10_000, 10_000]);
  }));

test('handovers, renewals and the takeover of an expired lease are not reported', () =>
  play(async (scenario) => {
    const { stage, holder } = await heldLock(scenario);
    bypass(stage, 'holder');
    await stage.release(holder, 'passes');
    const next = stage.pod('next');
    await stage.hold(next, 'next', 'passes');
    await stage.delete(next, 'passes');
    await stage.hold(holder, 'holder', 'passes');
    await stage.wait(stage.leaseMs);
    bypass(stage, 'late');
    expect(await reported(scenario)).toEqual([]);
  }));

test('a replica whose watch lags delays the report, because it may have been asked', () =>
  play(async (scenario) => {
    const { cluster } = scenario;
    const { stage } = await heldLock(scenario);
    cluster.protection.disturb(20_000);
    for (const watch of cluster.network.watches)
      if (watch.process === cluster.replicas[0]!.process) watch.hold(4_500);
    bypass(stage, 'thief');
    await scenario.wait(4_000);
    expect(scenario.logged(bypassMessage)).toEqual([]);
    expect(await reported(scenario)).toEqual(['takeover']);
  }));

test('a release is not reported if the replica that allowed it dies at once', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const { stage, holder } = await heldLock(scenario);
      stage.betweenStepsMs = 0;
      const since = scenario.now;
      await stage.release(holder, 'passes');
      await scenario.wait(10);
      const asked = cluster.replicas.find(({ log }) =>
        log.some(({ message, at }) => message === 'lock changed hands' && at >= since),
      )!;
      cluster.protection.disturb(60_000);
      asked.process.end();
      await scenario.wait(40_000);
      expect(await reported(scenario)).toEqual([]);
    },
    { replicas: 2 },
  ));

const silences = {
  hangs: (cluster, { process }) => pause(cluster, process, 25_000),
  'has died': (_, { process }) => process.end(),
  restarts: (cluster, replica) => crash(cluster, replica, 4_000),
  'is cut off': (cluster, { process }) => cutOff(cluster, process, 25_000),
} satisfies Record<string, (cluster: Cluster, replica: Replica) => void>;

/** Sends the calls of `writes` to a replica that has just fallen silent. Resolves to its name. */
async function whileSilent(
  { cluster }: Scenario,
  how: keyof typeof silences,
  writes: () => Promise<void>,
): Promise<string> {
  const replica = cluster.replicas[0]!;
  cluster.protection.disturb(90_000);
  silences[how](cluster, replica);
  cluster.service.pinned = replica;
  await writes();
  cluster.service.pinned = null;
  await cluster.scheduler.wait(25_000);
  return replica.name;
}

test.for(Object.keys(silences) as (keyof typeof silences)[])(
  'a takeover is reported once, and names the replica that %s',
  (how) =>
    play(async (scenario) => {
      const { stage } = await heldLock(scenario, 15_000);
      // Under a smaller policy, the API server would reject the takeover by itself.
      const users = Array.from({ length: 20 }, (_, index) => String(index).padEnd(200, 'x'));
      await stage.applyPolicy({ exempt: { users } });
      const name = await whileSilent(scenario, how, () => stage.hold(stage.pod('thief'), 'thief', 'passes'));
      expect(await reported(scenario)).toEqual(['takeover']);
      const found = recentBypasses(
        scenario.own('ConfigMap', bypassesConfigMapName)!,
        scenario.cluster.api.nowMs(),
      );
      expect(found.map(describeBypass)).toEqual([
        expect.stringContaining(`${name} did not answer, and might have`),
      ]);
    }),
);

test.for(Object.keys(silences) as (keyof typeof silences)[])(
  'a provable theft fails, and is no bypass, if its replica %s',
  (how) =>
    play(async (scenario) => {
      const { stage } = await heldLock(scenario);
      const sentMs = scenario.cluster.api.nowMs();
      await whileSilent(scenario, how, () =>
        stage.hold(stage.pod('thief'), 'thief', 'rejects for lack of an answer'),
      );
      expect(await reported(scenario)).toEqual([]);
      if (how !== 'hangs') return;
      const summary = parseSummary(scenario.own('ConfigMap', summaryConfigMapName)!)!;
      const query = { fromMs: sentMs, nowMs: sentMs + 1_000, namespace: 'team', of: 'violations' } as const;
      expect(coverageOfCluster({ summary, logs: [] }, query)).toMatchObject({
        seen: [],
        gaps: [{ cause: 'Late' }],
      });
    }),
);

test.for([
  ['release', 'hangs', 'app', 1, ['release']],
  ['release', 'hangs', 'app', 2, ['release']],
  ['delete', 'hangs', 'app', 2, ['delete', 'create']],
  ['release', 'has died', 'other', 2, ['release']],
  ['delete', 'has died', 'other', 2, ['delete', 'create']],
] as const)(
  'a theft by %s is reported if its replica %s (field manager %s, %i replicas)',
  ([step, how, manager, replicas, changes]) =>
    play(
      async (scenario) => {
        const { stage } = await heldLock(scenario, 15_000);
        const thief = { ...stage.pod('thief'), manager };
        await whileSilent(scenario, how, async () => {
          await stage[step](thief, 'passes');
          await stage.hold(thief, 'thief', 'passes');
        });
        expect(await reported(scenario)).toEqual(changes);
      },
      { replicas },
    ),
);

test.for([
  ['release', 'hangs'],
  ['delete', 'hangs'],
  ['release', 'restarts'],
  ['delete', 'has died'],
] as const)('a handover by %s is not reported if its replica %s', ([step, how]) =>
  play(
    async (scenario) => {
      const { stage, holder } = await heldLock(scenario, 15_000);
      await whileSilent(scenario, how, async () => {
        await stage[step](holder, 'passes');
        await stage.hold(stage.pod('next'), 'next', 'passes');
      });
      expect(await reported(scenario)).toEqual([]);
    },
    { replicas: 2 },
  ),
);

test('a deletion that waits for a finalizer is reported once', () =>
  play(async (scenario) => {
    const { api } = scenario.cluster;
    const { stage } = await heldLock(scenario);
    const deletionTimestamp = new Date(api.nowMs()).toISOString();
    api.etcd.put({
      ...stage.stored!,
      metadata: { ...objectAt(stage.stored, 'metadata'), finalizers: ['a/b'], deletionTimestamp },
    });
    await stage.wait(500);
    api.etcd.delete(stage.stored!);
    expect(await reported(scenario)).toEqual(['delete']);
  }));

test('an allowed takeover is not reported if its replica has just published another write, and then dies', () =>
  play(async (scenario) => {
    const { cluster } = scenario;
    const { stage } = await heldLock(scenario);
    const neighbour = new Stage(cluster, 'neighbour', 'another write');
    await stage.wait(3_000);
    stage.betweenStepsMs = neighbour.betweenStepsMs = 300;
    cluster.service.pinned = cluster.replicas[0]!;
    await neighbour.hold(neighbour.pod('first'), 'first', 'passes');
    await stage.hold(stage.person('system:apiserver'), 'next', 'warns of PrematureTakeover');
    await whileSilent(scenario, 'has died', () => Promise.resolve());
    expect(await reported(scenario)).toEqual([]);
  }));

test('an allowed takeover is not reported if its replica dies a moment later', () =>
  play(async (scenario) => {
    const { cluster } = scenario;
    const { stage } = await heldLock(scenario);
    await stage.wait(3_000);
    stage.betweenStepsMs = 10;
    cluster.service.pinned = cluster.replicas[0]!;
    await stage.hold(stage.person('system:apiserver'), 'next', 'warns of PrematureTakeover');
    await whileSilent(scenario, 'has died', () => Promise.resolve());
    expect(await reported(scenario)).toEqual([]);
  }));

test('a takeover is reported although the watch shows it only after the lease', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const { stage } = await heldLock(scenario, 4_000);
      cluster.protection.disturb(30_000);
      for (const watch of cluster.network.watches) watch.hold(4_500);
      bypass(stage, 'thief');
      expect(await reported(scenario)).toEqual(['takeover']);
    },
    { replicas: 1 },
  ));

test('a release without times is reported although an equal one was allowed before', () =>
  play(async (scenario) => {
    const { stage, holder } = await heldLock(scenario);
    await stage.hold(holder, '', 'passes', {
      acquireTime: undefined,
      renewTime: undefined,
      leaseDurationSeconds: 1,
    });
    const { spec } = stage.stored!;
    await stage.hold(holder, 'holder', 'passes');
    scenario.cluster.api.store({ ...stage.stored!, spec }, 'app');
    expect(await reported(scenario)).toEqual(['release']);
  }));

test('the new policy of another tenant hides no bypass', () =>
  play(async (scenario) => {
    const { stage } = await heldLock(scenario);
    await new Stage(scenario.cluster, 'neighbour', 'a policy').applyPolicy({ inspectRenewals: true });
    bypass(stage, 'thief');
    expect(await reported(scenario)).toEqual(['takeover']);
  }));

test('a creation is not reported after the holder has deleted its own lock', () =>
  play(async (scenario) => {
    const { stage, holder } = await heldLock(scenario);
    await stage.delete(holder, 'passes');
    bypass(stage, 'next');
    await stage.wait(15_000);
    expect(await reported(scenario)).toEqual([]);
  }));

test('the takeover of an untracked lock is not reported if it expired while the replica hung', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const workload = await scenario.addWorkload({ isUntracked: true });
      await scenario.wait(20_000);
      const { latest } = workload.ledgerOf('Lease');
      inject(cluster, 'a candidate is paused', 40_000, { workload });
      await whileSilent(scenario, 'hangs', () => Promise.resolve());
      expect(workload.ledgerOf('Lease').latest?.holder).not.toBe(latest?.holder);
      expect(await reported(scenario)).toEqual([]);
    },
    { replicas: 1 },
  ));

test.for([
  ['release', 'op-1', 'release'],
  ['delete', 'op-1', 'delete'],
  ['release', 'op-0', undefined],
  ['delete', 'op-0', undefined],
] as const)('a replica that wakes within the lease of op-0 checks a %s by %s late', ([step, name, change]) =>
  play(
    async (scenario) => {
      const stage = new Stage(scenario.cluster, 'team', 'a bypass');
      stage.leaseMs = 120_000;
      const pods = { 'op-0': stage.pod('op-0'), 'op-1': stage.pod('op-1') };
      await stage.wait(15_000);
      await stage.hold(pods['op-0'], 'op-0', 'passes');
      await whileSilent(scenario, 'hangs', async () => {
        await stage[step](pods[name], 'passes');
        await stage.hold(pods['op-1'], 'op-1', 'passes');
      });
      expect((await reported(scenario))[0]).toBe(change);
    },
    { replicas: 2 },
  ),
);

test('a replica that hangs cannot excuse a stranger’s release by allowing it later', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const timing = { ...clientGoTiming, leaseMs: 60_000 };
      const workload = await scenario.addWorkload({ identity: 'shared name', timing });
      await scenario.wait(20_000);
      await workload.ledgerOf('Lease').nextRenewal();
      for (const { candidate } of workload.pods) pause(cluster, candidate!.process, 40_000);
      await whileSilent(scenario, 'hangs', async () => {
        await steal(cluster, workload, 'releases it for the holder');
      });
      expect(await reported(scenario)).toEqual(['release']);
    },
    { replicas: 1 },
  ));

test('a replica that hung while lockwarden was turned off reports no takeover of that time', () =>
  play(
    async (scenario) => {
      const { stage } = await heldLock(scenario);
      await whileSilent(scenario, 'hangs', async () => {
        inject(scenario.cluster, 'lockwarden is turned off', 3_000);
        await scenario.wait(1_000);
        bypass(stage, 'thief');
      });
      await scenario.wait(10_000);
      expect(await reported(scenario)).toEqual([]);
    },
    { replicas: 2 },
  ));

test('a takeover is not reported if its replica wakes just in time to allow it', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const { stage } = await heldLock(scenario);
      // The write comes at the end of a second, so its stamp is nearly a second early.
      await scenario.wait(1_950 - (cluster.api.nowMs() % 1_000));
      cluster.protection.disturb(30_000);
      pause(cluster, cluster.replicas[0]!.process, 4_800);
      await scenario.wait(3_000);
      await stage.hold(stage.person('system:apiserver'), 'next', 'warns of PrematureTakeover');
      expect(await reported(scenario)).toEqual([]);
    },
    { replicas: 1 },
  ));
