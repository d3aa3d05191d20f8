/** The replicas name the fault that cost a lock its leader. */
import { expect, test } from 'vitest';
import type { Cluster } from '../../cluster.ts';
import { cutOff, inject, pause } from '../../faults.ts';
import type { Pod } from '../../pod.ts';
import { play } from '../../scenario.ts';
import { steal } from '../../thief.ts';
import { clientGoTiming } from '../../workload.ts';
import { leaderLostLogMessage } from '../../../../src/symptoms/loss-record.ts';

const faults: Readonly<Record<string, (cluster: Cluster, leader: Pod) => unknown>> = {
  Crashed: (_, leader) => leader.kill(),
  Released: (_, leader) => leader.delete(30_000),
  PodDeleted: (_, leader) => leader.delete(10),
  HolderStalled: (cluster, leader) => pause(cluster, leader.candidate!.process, 30_000),
  ControlPlaneUnavailable: (cluster) => inject(cluster, 'the API server restarts', 20_000),
  TakenEarly: (cluster) => steal(cluster, cluster.workloads[0]!, 'takes the lock'),
};

test.for(Object.entries(faults))('each replica logs the cause %s', ([cause, fault]) =>
  play(
    async (scenario) => {
      const workload = await scenario.addWorkload({ policy: { enforcement: 'Warn' } });
      await scenario.wait(11_000);
      const leader = workload.leaders[0]!;
      const holder = leader.candidate!.identity;
      await fault(scenario.cluster, leader);
      await scenario.wait(60_000);
      const incidents = scenario
        .logged(leaderLostLogMessage)
        .filter(({ fields }) => fields['holder'] === holder);
      expect(incidents.map(({ fields }) => fields['cause'])).toEqual([cause, cause]);
    },
    { replicas: 2 },
  ),
);

test('the release of a silent leader is not called a takeover', () =>
  play(
    async (scenario) => {
      const policy = { enforcement: 'Deny', deadHolder: { action: 'ReleaseSilent' } };
      const workload = await scenario.addWorkload({ isFenced: true, policy });
      await scenario.wait(20_000);
      const { identity, process } = workload.leaders[0]!.candidate!;
      pause(scenario.cluster, process, 30_000);
      await scenario.wait(60_000);
      expect(scenario.logged('lock released for its dead holder')).toHaveLength(1);
      const incidents = scenario
        .logged(leaderLostLogMessage)
        .filter(({ fields }) => fields['holder'] === identity);
      expect(incidents.map(({ fields }) => fields['cause'])).toEqual(['Unknown', 'Unknown']);
    },
    { replicas: 2 },
  ));

test('a theft without stamps is not called a handover, although the watches lag', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const workload = await scenario.addWorkload({ policy: { enforcement: 'Warn' } });
      await scenario.wait(11_000);
      await workload.ledgerOf('Lease').nextRenewal();
      await scenario.wait(100);
      const holder = workload.leaders[0]!.candidate!.identity;
      for (const watch of cluster.network.watches) watch.hold(5_000);
      expect(await steal(cluster, workload, 'removes the record')).toBe(true);
      await scenario.wait(30_000);
      const incidents = scenario
        .logged(leaderLostLogMessage)
        .filter(({ fields }) => fields['holder'] === holder);
      expect(incidents.map(({ fields }) => fields['cause'])).toEqual(['TakenEarly']);
    },
    { replicas: 1 },
  ));

test.for(['releases it for the holder', 'cuts the lease to one second', 'removes the record'] as const)(
  'no replica names a handover if another pod of the program %s',
  (trick) =>
    play(async (scenario) => {
      const workload = await scenario.addWorkload({ policy: { enforcement: 'Warn' } });
      await scenario.wait(11_000);
      const ledger = workload.ledgerOf('Lease');
      await ledger.nextRenewal();
      await scenario.wait(100);
      const { holder, actor } = ledger.latest!;
      expect(await steal(scenario.cluster, workload, trick, undefined, { manager: actor.manager })).toBe(
        true,
      );
      await scenario.wait(30_000);
      const incidents = scenario
        .logged(leaderLostLogMessage)
        .filter(({ fields }) => fields['holder'] === holder);
      expect(incidents.map(({ fields }) => fields['cause'])).toEqual([
        'TakenEarly',
        'TakenEarly',
        'TakenEarly',
      ]);
    }),
);

test.for([20_000, 45_000])('a replica that was cut off with a leader for %i ms names no outage', (ms) =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const workload = await scenario.addWorkload();
      await scenario.wait(11_000);
      const { process } = cluster.replicas[0]!;
      cluster.protection.disturb(ms + 8_000);
      for (const each of [process, workload.leaders[0]!.candidate!.process]) cutOff(cluster, each, ms);
      await scenario.wait(ms + 60_000);
      expect(
        scenario
          .logged(leaderLostLogMessage)
          .map(({ fields }) => fields['cause'])
          .join(),
      ).toBe('Unknown,Unknown');
    },
    { replicas: 2 },
  ),
);

test('a renewal with the stamp of a slow clock does not make a healthy leader look stalled', () =>
  play(
    async (scenario) => {
      const { cluster } = scenario;
      const timing = { ...clientGoTiming, deadlineMs: 14_000, renewMs: 10_000 };
      const ledger = (await scenario.addWorkload({ timing })).ledgerOf('Lease');
      await scenario.wait(30_000);
      await ledger.nextRenewal();
      await scenario.wait(9_800);
      cluster.protection.disturb(60_000);
      cluster.invariants.clockJump = { at: scenario.now, ms: -20_000 };
      cluster.machine.aheadMs -= 20_000;
      await ledger.nextRenewal();
      cluster.machine.aheadMs += 20_000;
      await scenario.wait(40_000);
      expect(scenario.logged(leaderLostLogMessage)).toEqual([]);
    },
    { replicas: 1 },
  ));
