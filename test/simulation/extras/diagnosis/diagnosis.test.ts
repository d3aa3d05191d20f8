/** Compares the causes that the replicas log with the faults that were injected. The replicas have no log of a candidate to help them. */
import { expect, test } from 'vitest';
import { describeLock } from '../../../../src/core/lock.ts';
import type { LockLossIncident } from '../../../../src/extras/diagnosis/incidents/incident.ts';
import { scoreOf } from '../../../support/extras/diagnosis/diagnosis-score.ts';
import type { Cluster } from '../../cluster.ts';
import { cutOff, inject, pause, type FaultName } from '../../faults.ts';
import type { Pod } from '../../pod.ts';
import { play, type Scenario } from '../../scenario.ts';
import { clientGoTiming, randomWorkload, type Workload } from '../../workload.ts';
import type { LockLossCause } from '../../../../src/symptoms/loss.ts';
import { leaderLostLogMessage } from '../../../../src/symptoms/loss-record.ts';

/** Does something to a leader, and returns the causes that are true for it. */
type Hit = (leader: Pod, workload: Workload, cluster: Cluster) => readonly LockLossCause[];

const hits: Readonly<Record<string, Hit>> = {
  healthy: () => [],
  'paused-briefly': ({ candidate }, _, cluster) => (pause(cluster, candidate!.process, 1_000), []),
  killed: (pod) => (pod.kill(), ['Crashed']),
  deleted: (pod, { spec }) => (
    pod.delete(30_000),
    [spec.dialect.release === null ? 'PodDeleted' : 'Released']
  ),
  'deleted-and-killed': (pod) => (pod.delete(10), ['PodDeleted']),
  paused: ({ candidate }, { spec }, cluster) => (
    pause(cluster, candidate!.process, 3 * spec.timing.leaseMs),
    ['HolderStalled']
  ),
  'cut-off': ({ candidate }, { spec }, cluster) => (
    cutOff(cluster, candidate!.process, 3 * spec.timing.leaseMs),
    ['HolderStalled']
  ),
};

const seeds = Array.from({ length: Number(process.env['LOCKWARDEN_TRIALS'] ?? 3) }, (_, index) => index + 1);
const total = { right: 0, unknown: [] as string[] };

function addWorkload(
  scenario: Scenario,
  name: string,
  timing?: Workload['spec']['timing'],
): Promise<Workload> {
  const spec = randomWorkload(scenario.cluster.random, name);
  // With one identity for all pods, each of them renews, and the loss of one loses nothing.
  const identity = spec.identity === 'shared name' ? 'pod name and UUID' : spec.identity;
  return scenario.addWorkload({
    ...spec,
    identity,
    timing: timing ?? spec.timing,
    isFenced: false,
    policy: {},
  });
}

/** Each replica must be right by itself. */
function check({ cluster }: Scenario, truth: Readonly<Record<string, readonly LockLossCause[]>>): void {
  for (const { log } of cluster.replicas) {
    const incidents = log
      .filter(({ message }) => message === leaderLostLogMessage)
      .map(({ fields }) => fields);
    const { right, unknown, wrong } = scoreOf(truth, incidents as unknown as LockLossIncident[]);
    expect(
      wrong,
      JSON.stringify(
        incidents.filter(({ lock }) => wrong.some((each) => String(lock).endsWith(each.split(':')[0] ?? ''))),
      ),
    ).toEqual([]);
    total.right += right.length;
    total.unknown.push(...unknown);
  }
}

test.for(seeds)('seed %i: no wrong cause for what happens to single leaders', (seed) =>
  play(
    async (scenario) => {
      const names = Object.keys(hits);
      const workloads = await Promise.all(names.map((name) => addWorkload(scenario, name)));
      await scenario.wait(scenario.cluster.random.between(40_000, 50_000));
      const truth = workloads.map(
        (each) =>
          [describeLock(each.lock), hits[each.lock.name]!(each.leaders[0]!, each, scenario.cluster)] as const,
      );
      await scenario.wait(130_000);
      check(scenario, Object.fromEntries(truth));
    },
    { seed, replicas: 2 },
  ),
);

const clusterFaults: readonly (readonly [FaultName, ms: number, readonly LockLossCause[]])[] = [
  ['the API server restarts', 25_000, ['ControlPlaneUnavailable']],
  ['etcd stalls', 25_000, ['ControlPlaneUnavailable']],
  ['etcd stalls', 3_000, []],
  ['a replica is cut off', 40_000, []],
  ['a replica is paused', 40_000, []],
  ['watches stand still', 40_000, []],
  ['the clock of a replica jumps', 40_000, []],
];

test.for(
  seeds
    .filter((seed) => seed % 3 === 2)
    .flatMap((seed) => clusterFaults.map((fault) => [...fault, seed] as const)),
)('no wrong cause if %s for %i ms', ([fault, ms, causes, seed]) =>
  play(
    async (scenario) => {
      const workloads = await Promise.all(
        ['a', 'b', 'c'].map((name) => addWorkload(scenario, name, clientGoTiming)),
      );
      await scenario.wait(20_000);
      inject(scenario.cluster, fault, ms);
      await scenario.wait(ms + 60_000);
      check(scenario, Object.fromEntries(workloads.map(({ lock }) => [describeLock(lock), causes])));
    },
    { seed, replicas: 2 },
  ),
);

test('the replicas name nine causes in ten, apart from those that only a candidate’s log shows', () => {
  const unknown = total.unknown.filter((each) => !each.startsWith('cut-off'));
  expect(unknown.length, unknown.join('; ')).toBeLessThanOrEqual(total.right / 9);
});
