/** Replicas report a stored write that none of them has allowed, and nothing else. */
import { expect, test } from 'vitest';
import { incidentMessage } from '../../src/diagnosis/incident-record.ts';
import { bypassMessage, bypassReason } from '../../src/records/bypass.ts';
import { recentBypasses, bypassesName } from '../../src/stored/bypasses.ts';
import { parseSummary, summaryName } from '../../src/stored/summary.ts';
import { heldRecord, readingOf, releasedRecord, withRecord } from './dialects.ts';
import { inject } from './faults.ts';
import { Stage, type Writer } from './habits/stage.ts';
import { play, type Scenario } from './scenario.ts';
import { steal } from './thief.ts';

/** A lock with a live lease of two minutes, under replicas that have settled. */
async function heldLock({ cluster }: Scenario): Promise<{ stage: Stage; holder: Writer }> {
  const stage = new Stage(cluster, 'team', 'a bypass');
  const holder = stage.pod('holder');
  await stage.wait(15_000);
  await stage.hold(holder, 'holder', 'passes');
  return { stage, holder };
}

/** Stores a write without admission. Null releases the lock. */
function bypass(stage: Stage, holder: string | null, leaseMs = stage.leaseMs): void {
  const { cluster, dialect, stored, namespace, name } = stage;
  const [before, nowMs] = [readingOf(stored), Math.floor(cluster.api.nowMs())];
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
        expect(recentBypasses(scenario.own('ConfigMap', bypassesName)!, cluster.api.nowMs())).toMatchObject([
          { lock: 'lease/team/work', holder: 'holder', newHolder: 'thief' },
        ]);
        expect(parseSummary(scenario.own('ConfigMap', summaryName)!)?.dropped).toMatchObject([
          { of: 'bypasses' },
        ]);
        expect(cluster.api.etcd.list('Event').filter(({ reason }) => reason === bypassReason)).toHaveLength(
          1,
        );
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
  ['create', (stage, holder) => stage.delete(holder, 'passes').then(() => bypass(stage, 'thief'))],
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

test('a write that was refused, and stored all the same, is reported', () =>
  play(async (scenario) => {
    const { stage } = await heldLock(scenario);
    await stage.release(stage.pod('thief'), 'refuses for ForeignRelease');
    bypass(stage, null);
    expect(await reported(scenario)).toEqual(['release']);
  }));

test('no replica calls a theft by release an orderly handover', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const workload = await scenario.addWorkload();
      await scenario.wait(20_000);
      const [holder, node] = [workload.leaders[0]!.candidate!.identity, cluster.nodes[1]!];
      inject(cluster, 'one API server cannot reach the webhook', 60_000, { node });
      await workload.ledgerOf('Lease').nextRenewal();
      inject(cluster, 'a candidate is paused', 9_000, { workload });
      await steal(cluster, workload, 'releases it for the holder', undefined, {
        manager: 'controller',
        node,
      });
      await scenario.wait(50_000);
      const incidents = scenario.logged(incidentMessage).filter(({ fields }) => fields['holder'] === holder);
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
    api.etcd.delete(scenario.own('ConfigMap', bypassesName)!);
    await scenario.wait(13_000);
    expect(recentBypasses(scenario.own('ConfigMap', bypassesName) ?? {}, api.nowMs())).toHaveLength(1);
    expect(await reported(scenario)).toEqual(['takeover']);
  }));

test('the time between two bypasses counts as seen', () =>
  play(async (scenario) => {
    const { stage } = await heldLock(scenario);
    for (const thief of ['first', 'second']) {
      bypass(stage, thief);
      await scenario.wait(40_000);
    }
    const { dropped } = parseSummary(scenario.own('ConfigMap', summaryName)!)!;
    expect(dropped.map(({ fromMs, toMs }) => toMs - fromMs)).toEqual([10_000, 10_000]);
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
