/** One run of the simulation. A seed determines the cluster, the faults and every delay. */
import { describeLock } from '../../src/core/lock.ts';
import { Cluster } from './cluster.ts';
import { disturbances, incidents, inject, type FaultName } from './faults.ts';
import { Random } from './random.ts';
import { steal, tricks } from './thief.ts';
import type { Violation } from './trace.ts';
import { describeWorkload, randomWorkload, type WorkloadSpec } from './workload.ts';

export interface Result {
  readonly seed: number;
  readonly violation: Violation | null;
  readonly lines: readonly string[];
  readonly counts: ReadonlyMap<string, number>;
  readonly simulatedMs: number;
  readonly requests: number;
}

const faultsMs = 480_000;
const faultMaxMs = 40_000;
/** After the last fault. A silent watch is given up after 150 s; everything else is much quicker. */
export const convergenceMs = 180_000;

/** Half of the runs make all workloads prone to a wrong early release, which is the worst thing that lockwarden can do. */
const focuses: readonly Partial<WorkloadSpec>[] = [
  {},
  {},
  { isFenced: true, policy: { enforcement: 'Deny', deadHolder: { action: 'ReleaseSilent' } } },
  { identity: 'shared name', policy: { enforcement: 'Deny', deadHolder: { action: 'Release' } } },
];

/** Plays `script` in a new cluster, until it ends or an invariant is broken. */
export async function simulate(seed: number, script: (cluster: Cluster) => Promise<void>): Promise<Result> {
  const cluster = new Cluster(seed);
  const { scheduler, trace, network } = cluster;
  const onUnhandled = (error: unknown): void =>
    trace.fail('no replica meets an unhandled error', stackOf(error));
  // lockwarden draws its jitter from `Math.random`, in many places. Replacing it here cannot miss one.
  const { random } = Math;
  Math.random = new Random(~seed).next;
  process.on('unhandledRejection', onUnhandled);
  let isOver = false;
  let failure: { readonly error: unknown } | undefined;
  try {
    void script(cluster)
      .catch((error: unknown) => (failure = { error }))
      .finally(() => (isOver = true));
    await scheduler.run(() => !isOver && trace.violation === null);
    await new Promise(setImmediate);
  } finally {
    Math.random = random;
    process.off('unhandledRejection', onUnhandled);
  }
  if (failure !== undefined) trace.fail('the scenario goes as expected', stackOf(failure.error));
  const { violation, lines, counts } = trace;
  return { seed, violation, lines, counts, simulatedMs: scheduler.now, requests: network.requests };
}

function stackOf(error: unknown): string {
  return (error instanceof Error ? error.stack : undefined) ?? String(error);
}

/**
 * Each run has only some kinds of faults, and has these often. That finds more than all kinds at once.
 * SOURCE: Groce et al., "Swarm Testing", ISSTA 2012
 */
export async function randomFaults(cluster: Cluster): Promise<void> {
  const { random, scheduler, trace } = cluster;
  const someOf = (faults: object, counts: readonly number[]): FaultName[] =>
    random.shuffled(Object.keys(faults) as FaultName[]).slice(0, random.pick(counts));
  const [ofLockwarden, ofClients] = [someOf(disturbances, [1, 3, 6]), someOf(incidents, [2, 5, 12])];
  const focus = random.pick(focuses);
  const specs = ['orders', 'billing', 'search', 'mail'].map((name) => ({
    ...randomWorkload(random, name),
    ...focus,
  }));
  trace.note('faults', [...ofLockwarden, ...ofClients].join('; '));
  for (const spec of specs) trace.note(spec.lock.name, describeWorkload(spec));

  cluster.flags = { inspectRenewals: random.chance(0.1) };
  for (let count = random.pick([2, 2, 3]); count > 0; count -= 1) cluster.addReplica();
  await scheduler.wait(random.between(0, 20_000));
  for (const spec of specs) cluster.addWorkload(spec);
  await scheduler.wait(15_000);

  const endsAt = scheduler.now + faultsMs;
  const repeat = async (meansMs: readonly number[], act: () => void): Promise<void> => {
    const meanMs = random.pick(meansMs);
    while (scheduler.now < endsAt) {
      act();
      await scheduler.wait(Math.min(random.between(0, 2 * meanMs), endsAt - scheduler.now + 1));
    }
  };
  const injectOneOf = (names: readonly FaultName[]) => () =>
    inject(cluster, random.pick(names), random.spread(500, faultMaxMs));
  await Promise.all([
    repeat([10_000, 30_000, 60_000], injectOneOf(ofLockwarden)),
    repeat([5_000, 15_000], injectOneOf(ofClients)),
    repeat([5_000, 30_000], () => {
      const trick = random.chance(0.4) ? 'takes the lock' : random.pick(tricks);
      void steal(cluster, random.pick(cluster.workloads), trick);
    }),
  ]);
  await converge(cluster, endsAt + 2 * faultMaxMs);
}

/** Waits until lockwarden says that all is well, and each lock has a leader. Then tries to steal each lock. */
async function converge(cluster: Cluster, faultsEndAt: number): Promise<void> {
  const { scheduler, trace, protection, workloads } = cluster;
  const problems = (): readonly string[] => [
    ...protection.complaints(),
    ...(protection.hasNoticedFaults ? [] : ['a fault or a silent watch has not ended']),
    ...workloads
      .filter(({ leaders }) => leaders.length === 0)
      .map(({ lock }) => `${describeLock(lock)} has no leader`),
  ];
  while (problems().length > 0) {
    if (scheduler.now > faultsEndAt + convergenceMs)
      trace.fail('everything converges after the faults', problems().join('; '));
    await scheduler.wait(1_000);
  }
  trace.note('cluster', 'has converged');
  await Promise.all(workloads.map((workload) => steal(cluster, workload, 'takes the lock')));
}

/** The broken invariant, and what led to it. */
export function describeFailure({ violation, lines }: Result, linesMax = 60): string {
  return [`The invariant "${violation?.invariant ?? ''}" is broken.`, ...lines.slice(-linesMax)].join('\n');
}
