/** The moments at which a living leader looks dead. Random faults rarely hit them, and the invariants reject any wrong release. */
import { expect, test } from 'vitest';
import { readingOf, dualDialects } from '../../dialects.ts';
import { crash, inject, pause } from '../../faults.ts';
import { play, type Scenario } from '../../scenario.ts';
import { steal } from '../../thief.ts';
import { controller } from '../../workload.ts';

const deadHolder = (action: string) => ({ enforcement: 'Deny', deadHolder: { action } });

const faults: Readonly<Record<string, (scenario: Scenario) => void>> = {
  'the leading replica is paused': ({ cluster, leader }) => pause(cluster, leader.process, 8_500),
  'its watches stand still': ({ cluster }) => cluster.network.watches.forEach((watch) => watch.hold(8_500)),
  'etcd stalls': ({ cluster }) => inject(cluster, 'etcd stalls', 7_000),
};

test.for(Object.entries(faults))('a healthy leader is not taken for silent after %s', ([, fault]) =>
  play(
    async (scenario) => {
      const workload = await scenario.addWorkload({ isFenced: true, policy: deadHolder('ReleaseSilent') });
      const { holder } = readingOf(workload.stored);
      await scenario.wait(20_000);
      fault(scenario);
      // One late renewal makes lockwarden more patient for a minute.
      await scenario.wait(80_000);
      expect(readingOf(workload.stored).holder).toBe(holder);

      // A leader that really is silent is released, so the policy is in effect.
      pause(scenario.cluster, workload.leaders[0]!.candidate!.process, 30_000);
      await scenario.within(14_500, 'the release', () => readingOf(workload.stored).holder !== holder);
    },
    { replicas: 2 },
  ),
);

test('every replica lets a release pass, although its first question for its own user name got no answer', () =>
  play(async (scenario) => {
    const { cluster } = scenario;
    const { onSend } = cluster.network;
    const asked = new Set<unknown>();
    cluster.network.onSend = (peer, request) => {
      const isFirst = request.path.endsWith('/selfsubjectreviews') && !asked.has(peer);
      if (isFirst) asked.add(peer);
      return onSend(peer, request) + (isFirst ? 60_000 : 0);
    };
    for (const replica of cluster.replicas) crash(cluster, replica, 1_000);
    await scenario.wait(60_000);
    for (const name of ['orders', 'billing', 'search']) {
      const { lock } = controller(name);
      const workload = await scenario.addWorkload({
        lock,
        isFenced: true,
        policy: deadHolder('ReleaseSilent'),
      });
      const { holder } = readingOf(workload.stored);
      await scenario.wait(20_000);
      pause(cluster, workload.leaders[0]!.candidate!.process, 30_000);
      await scenario.within(9_000, 'the release', () => readingOf(workload.stored).holder !== holder);
    }
    expect(scenario.logged('lock write rejected')).toEqual([]);
  }));

test('the end of the pod that took a lock proves nothing if another pod has the same identity', () =>
  play(
    async (scenario) => {
      const workload = await scenario.addWorkload({ identity: 'shared name', policy: deadHolder('Release') });
      const [first] = workload.leaders;
      await scenario.wait(20_000);
      const other = workload.leaders.find((pod) => pod !== first)!;
      first!.delete(10);
      pause(scenario.cluster, other.candidate!.process, 7_000);
      await scenario.wait(20_000);
      expect(workload.leaders).toContain(other);
    },
    { replicas: 2 },
  ));

test('the end of an earlier run proves nothing if the clock of the node was ahead then', () =>
  play(
    async (scenario) => {
      const workload = await scenario.addWorkload({ policy: deadHolder('Release') });
      const standbys = workload.pods.filter((pod) => !workload.leaders.includes(pod));
      for (const pod of standbys) {
        pod.machine.aheadMs = 3_600_000;
        pod.kill();
      }
      await scenario.wait(20_000);
      for (const pod of standbys) pod.machine.aheadMs = 0;
      await scenario.within(120_000, 'a standby leads', () => {
        for (const pod of workload.leaders) if (!standbys.includes(pod)) pod.delete(10_000);
        return standbys.includes(workload.leaders[0]!);
      });
      const [leader] = workload.leaders;
      await scenario.wait(30_000);
      expect(workload.leaders).toEqual([leader]);
      expect(await steal(scenario.cluster, workload, 'takes the lock')).toBe(false);
    },
    { replicas: 2 },
  ));

test.for(dualDialects)('a policy does not delay the failover of $recording', (dialect) =>
  play(
    async (scenario) => {
      const workload = await scenario.addWorkload({ dialect, policy: deadHolder('Release') });
      await scenario.wait(20_000);
      const [first] = workload.leaders;
      first!.kill();
      // The candidates would take a released Lease beside the older lock for a new holder, and begin to wait again.
      await scenario.within(25_000, 'a new leader', () => workload.leaders.length > 0);
      expect(scenario.logged('lock released for its dead holder')).toEqual([]);
      expect(scenario.logged('silent holder not released').map(({ fields }) => fields['why'])).toEqual([
        expect.stringContaining(`also holds the ${dialect.older!.kind} lock of the same name`),
      ]);
    },
    { replicas: 2 },
  ),
);
