/** A person with kubectl against the holders that no token ties to one pod. */
import { expect, test } from 'vitest';
import { annotationDialects } from './dialects.ts';
import { kubectlManagers } from './kubectl.ts';
import { play, type Scenario } from './scenario.ts';
import { steal, tricksByHand, type Trick } from './thief.ts';
import type { Workload, WorkloadSpec } from './workload.ts';

interface Holder {
  readonly name: string;
  readonly spec: Partial<WorkloadSpec>;
  readonly isOld?: true;
  /** The tricks that docs/limits.md leaves open. */
  readonly open?: readonly Trick[];
}

const inConfigMap = {
  lock: { kind: 'ConfigMap', namespace: 'orders', name: 'orders' },
  dialect: annotationDialects[0]!,
} as const;

const holders: readonly Holder[] = [
  { name: 'an old leader', spec: {}, isOld: true },
  { name: 'an old leader with its pod’s name', spec: { identity: 'pod name' }, isOld: true },
  { name: 'an old leader of a ConfigMap', spec: inConfigMap, isOld: true },
  { name: 'a leader with a kubeconfig', spec: { hasKubeconfig: true } },
  { name: 'an old leader with a kubeconfig', spec: { hasKubeconfig: true }, isOld: true },
  { name: 'a leader with its node’s name', spec: { identity: 'node name' } },
  {
    name: 'an old leader with its node’s name',
    spec: { identity: 'node name' },
    isOld: true,
    open: ['deletes the lock'],
  },
];

function playWith(
  { spec, isOld }: Holder,
  script: (scenario: Scenario, workload: Workload) => Promise<void>,
): Promise<void> {
  return play(
    async (scenario) => {
      const workload = scenario.cluster.workloads[0] ?? (await scenario.addWorkload(spec));
      await scenario.wait(6_000);
      await script(scenario, workload);
    },
    { replicas: 2, olderWorkloads: isOld ? [spec] : [] },
  );
}

test.for(holders)('a person tries each trick on $name', (holder) =>
  playWith(holder, async (scenario, workload) => {
    const { cluster } = scenario;
    const [leader] = workload.leaders;
    const successful: Trick[] = [];
    for (const trick of tricksByHand) {
      await workload.ledgerOf(workload.lock.kind).nextRenewal();
      await scenario.wait(100);
      const manager = cluster.random.pick(kubectlManagers);
      await steal(cluster, workload, trick, undefined, { manager });
      await scenario.wait(2_500);
      if (workload.leaders[0] !== leader) successful.push(trick);
    }
    expect(successful).toEqual(holder.open ?? []);
  }),
);

/** Its pod is found by its name, and its release has no token. So it looks like the same program on somebody's laptop. */
const isMistaken = ({ spec, isOld }: Holder): boolean => isOld === true && spec.hasKubeconfig === true;

test.for(holders.filter(isMistaken))('$name makes its first successor wait for one lease', (holder) =>
  playWith(holder, async (scenario, workload) => {
    const { trace } = scenario.cluster;
    const handOver = async (withinMs: number): Promise<void> => {
      const [leader] = workload.leaders;
      leader!.delete(30_000);
      await scenario.within(withinMs, 'another pod leads', () =>
        workload.leaders.some((pod) => pod !== leader),
      );
    };
    const { waived } = trace;
    trace.waived = [...waived, 'no honest write is rejected'];
    await handOver(22_000);
    trace.waived = waived;
    await scenario.wait(10_000);
    await handOver(5_000);
    expect(scenario.logged('lock write rejected')).toHaveLength(1);
  }),
);

test.for(holders.filter((each) => !isMistaken(each)))('$name hands over at once when it stops', (holder) =>
  playWith(holder, async (scenario, workload) => {
    const [leader] = workload.leaders;
    leader!.delete(30_000);
    await scenario.within(5_000, 'another pod leads', () => workload.leaders.some((pod) => pod !== leader));
    expect(scenario.logged('lock write rejected')).toEqual([]);
  }),
);
