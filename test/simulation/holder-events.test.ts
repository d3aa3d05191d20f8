/** Two replicas report a lock that moves between two Deployments, or that flaps. */
import { expect, test } from 'vitest';
import { textAt } from '../../src/general/json.ts';
import type { Pod } from './pod.ts';
import { play, type Scenario } from './scenario.ts';
import type { Workload } from './workload.ts';

function eventsOf({ cluster }: Scenario, reason: string) {
  return cluster.api.etcd.list('Event').filter((each) => textAt(each, 'reason') === reason);
}

function leaderOf({ pods }: Workload): Pod | undefined {
  return pods.find(({ candidate }) => candidate?.leads === true);
}

/** The standby becomes a pod of `billing`. Then the leader is deleted, and a pod of `successor` comes in its place. */
async function moveToBilling(scenario: Scenario, successor: string): Promise<Pod> {
  const workload = await scenario.addWorkload({ isOwned: true });
  const leader = leaderOf(workload)!;
  workload.deployment = 'billing';
  workload.pods.find((pod) => pod !== leader)?.delete(1_000);
  await scenario.wait(10_000);
  workload.deployment = successor;
  leader.delete(1_000);
  await scenario.within(
    25_000,
    'billing leads',
    () => leaderOf(workload)?.name.startsWith('billing') === true,
  );
  await scenario.wait(40_000);
  return leader;
}

test('one Event names both Deployments if the former one goes on', () =>
  play(
    async (scenario) => {
      const former = await moveToBilling(scenario, 'orders');
      const events = eventsOf(scenario, 'TwoWorkloads');
      const annotations = { 'lockwarden.dev/former-pod': `orders/${former.name}` };
      expect(events).toMatchObject([{ metadata: { annotations } }]);
      expect(textAt(events[0], 'note')).toMatch(/billing holds it, .*orders held it before.* a lock name/);
    },
    { replicas: 2 },
  ));

test('a Deployment that replaces another one gets no Event', () =>
  play(
    async (scenario) => {
      await moveToBilling(scenario, 'billing');
      expect(eventsOf(scenario, 'TwoWorkloads')).toEqual([]);
    },
    { replicas: 1 },
  ));

test('one Event reports the fourth leader that crashes', () =>
  play(
    async (scenario) => {
      const workload = await scenario.addWorkload({ isOwned: true });
      for (const count of [0, 0, 0, 1]) {
        leaderOf(workload)?.kill();
        await scenario.within(30_000, 'there is a leader', () => leaderOf(workload) !== undefined);
        await scenario.wait(5_000);
        expect(eventsOf(scenario, 'LockFlapping')).toHaveLength(count);
      }
      expect(eventsOf(scenario, 'TwoWorkloads')).toEqual([]);
    },
    { replicas: 2 },
  ));
