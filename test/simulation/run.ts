/** One run of the simulation. A seed determines the cluster, the faults and every delay. */
import { describeLock } from '../../src/core/lock.ts';
import { exposures } from './api-node.ts';
import { BroughtCertificates, broughtSecretName } from './brought-certificates.ts';
import { reportsMs } from './checks/bypasses.ts';
import { promisingTricks, stealAfterAsking } from './checks/claims.ts';
import { Cluster } from './cluster.ts';
import { disturbances, incidents, inject, isStandInEmptied, type FaultName } from './faults.ts';
import { followHabits } from './habits/habits.ts';
import { kubectlManagers } from './kubectl.ts';
import { nodeFaults } from './node-faults.ts';
import { probe } from './probes.ts';
import { Program } from './programs.ts';
import { Random } from './random.ts';
import { themes, type Stream, type Theme } from './themes.ts';
import { steal, tricks, tricksByHand } from './thief.ts';
import type { Violation } from './trace.ts';
import { controller, describeWorkload, randomWorkload, type WorkloadSpec } from './workload.ts';

export interface Result {
  readonly seed: number;
  readonly violation: Violation | null;
  readonly lines: readonly string[];
  readonly counts: ReadonlyMap<string, number>;
  readonly simulatedMs: number;
  readonly requests: number;
}

/**
 * The seeds of `npm run test:all`: two for each theme, and a third for those of thefts, one API server and dead leaders. The last has thefts
 * through several API servers, which are rare in the others.
 */
export const fixedSeeds = [...Array.from({ length: 2 * themes.length + 3 }, (_, index) => index + 1), 77];

/** Short runs with many faults find more for the time than long ones, and their traces are easier to read. */
const faultsMs = 120_000;
const faultMaxMs = 40_000;
/** After the last fault. A silent watch is given up after 150 s; everything else is much quicker. */
const convergenceMs = 180_000;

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

/** The seed picks the theme, so that consecutive seeds have all of them. */
export async function randomFaults(cluster: Cluster): Promise<void> {
  const { random, scheduler, trace } = cluster;
  const theme = themes[cluster.seed % themes.length]!;
  trace.note('theme', theme.name);
  await install(cluster, theme);
  if (theme.opening !== undefined) {
    await scheduler.wait(8_000);
    const { faults, ms } = theme.opening;
    const fault = faults[Math.floor(cluster.seed / themes.length) % faults.length]!;
    cluster.aims.list = theme.aims.filter(({ at }) => at === fault);
    inject(cluster, fault, ms, { workload: cluster.workloads.at(-1) });
    await scheduler.wait(12_000);
  }

  const endsAt = scheduler.now + faultsMs;
  const repeat = async (meanMs: number, act: () => void): Promise<void> => {
    await scheduler.wait(random.between(0, meanMs / 2));
    while (scheduler.now < endsAt) {
      act();
      await scheduler.wait(Math.min(random.between(0.2, 1.8) * meanMs, endsAt - scheduler.now + 1));
    }
  };
  const streams = theme.streams.map(({ faults, everyMs, shortestMs = 500 }) => {
    const names = someOf(random, faults);
    return repeat(everyMs, () => inject(cluster, random.pick(names), random.spread(shortestMs, faultMaxMs)));
  });
  const thefts = repeat(theme.theftEveryMs, () => {
    const led = cluster.workloads.filter(({ leaders }) => leaders.length > 0);
    const workload = random.pick(led.length > 0 ? led : cluster.workloads);
    if (random.chance(0.2)) {
      const manager = random.pick(kubectlManagers);
      return void steal(cluster, workload, random.pick(tricksByHand), undefined, { manager });
    }
    const promising = promisingTricks(workload);
    const choice = promising.length > 0 && random.chance(0.6) ? promising : tricks;
    const trick = random.chance(0.3) ? 'takes the lock' : random.pick(choice);
    void (random.chance(0.6) ? stealAfterAsking : steal)(cluster, workload, trick);
  });
  const probes = repeat(
    theme.probeEveryMs ?? 1_000,
    () => void probe(cluster, random.pick(cluster.workloads), random.chance(0.25)),
  );
  const habits = theme.hasHabits === true ? followHabits(cluster) : [];
  cluster.aims.list = theme.aims;
  await Promise.all([...streams, thefts, probes, ...habits]);
  cluster.aims.list = [];
  await converge(cluster, endsAt + 2 * faultMaxMs);
  if (theme.ending !== undefined) await stealPastReplica(cluster, theme.ending);
}

/** Random thieves seldom meet a failing call before the stand-in wakes. These all do. */
async function stealPastReplica(cluster: Cluster, fault: FaultName): Promise<void> {
  const { random, replicas, workloads, service, scheduler } = cluster;
  const replica = random.pick(replicas);
  inject(cluster, fault, random.between(5_000, faultMaxMs), { replica });
  service.pinned = replica;
  const ways = ['takes the lock', 'takes the lock', 'releases it for the holder'] as const;
  await Promise.all(workloads.map((workload) => steal(cluster, workload, random.pick(ways))));
  service.pinned = null;
  await scheduler.wait(reportsMs);
}

/** Starts the workloads and lockwarden. Some leaders are there first. */
async function install(cluster: Cluster, theme: Theme): Promise<void> {
  const { random, scheduler, trace, protection } = cluster;
  const nodes = random.pick(theme.hasSeveralNodes === true ? [2, 3] : [1, 1, 2, 3]);
  cluster.exposure = random.pick(exposures);
  while (cluster.nodes.length < nodes) cluster.addNode();
  cluster.service.keepsConnections = random.chance(0.25);
  const calls = cluster.service.keepsConnections
    ? 'each calls one replica'
    : 'each call may reach another replica';
  trace.note('API servers', `${nodes}, ${cluster.exposure}, ${calls}`);
  const specs = ['orders', 'billing', 'search', 'mail', 'stock'].slice(0, theme.workloads).map((name) => {
    const spec = { ...randomWorkload(random, name), ...(random.chance(0.9) && theme.traits?.(random)) };
    const policy = { ...spec.policy, ...theme.policy?.(random) };
    return { ...spec, lock: { ...spec.lock, kind: spec.dialect.kind }, policy };
  });
  const { action, victims = 1 } = theme.opening ?? {};
  if (action !== undefined)
    for (const [index, name] of ['ordinary', 'plain', 'usual'].slice(0, victims).entries())
      specs[specs.length - 1 - index] = {
        ...controller(name),
        isFenced: true,
        policy: { deadHolder: { action } },
      };
  const olderCount = random.pick([0, 1, specs.length - victims]);
  const add = (spec: WorkloadSpec): void => {
    trace.note(spec.lock.name, describeWorkload(spec));
    cluster.addWorkload(spec);
  };
  specs.slice(0, olderCount).forEach(add);
  if (olderCount > 0) await scheduler.wait(random.between(5_000, 15_000));
  // With the shorter lifetimes, the leaf and the CA expire within the run.
  const lifetimes = random.chance(0.4) && { caValidity: '4m', certificateValidity: '3m' };
  cluster.flags = { inspectRenewals: random.chance(0.1), ...lifetimes };
  if (theme.bringsCertificates === true) {
    cluster.flags = { tlsSecret: broughtSecretName };
    cluster.brought = new BroughtCertificates(cluster);
    await cluster.brought.renew();
  }
  protection.disturb(0);
  for (let count = random.pick([2, 2, 3]); count > 0; count -= 1) cluster.addReplica();
  if (theme.startsBadly === true) {
    inject(cluster, 'requests get 500', 300);
    await scheduler.wait(15_000);
  }
  // lockwarden must see the victims of an opening take their locks.
  await scheduler.wait(action === undefined ? random.pick([500, 13_000, 13_000]) : 13_000);
  specs.slice(olderCount).forEach(add);
  if (theme.hasPrograms === true) cluster.programs.push(new Program(cluster), new Program(cluster));
  await scheduler.wait(20_000);
}

/** Even a theme leaves some of its faults out of each run. */
function someOf(random: Random, faults: Stream['faults']): readonly FaultName[] {
  if (typeof faults !== 'string')
    return random.shuffled(faults).slice(0, Math.ceil(faults.length * random.pick([0.5, 1])));
  const all = Object.keys(
    faults === 'any disturbances' ? { ...disturbances, ...nodeFaults } : incidents,
  ) as FaultName[];
  return random.shuffled(all).slice(0, random.pick([2, 4, 8]));
}

/** Waits until lockwarden says that all is well, and each lock has a leader. Then tries to steal each lock. */
async function converge(cluster: Cluster, faultsEndAt: number): Promise<void> {
  const { scheduler, trace, protection, workloads } = cluster;
  const problems = (): readonly string[] => [
    ...protection.complaints(),
    ...cluster.invariants.certificates.unfinished(),
    ...(isStandInEmptied(cluster) ? ['the stand-in is not put back'] : []),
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
  trace.check('everything converges after the faults', true, '');
  trace.note('cluster', 'has converged');
  cluster.invariants.converged();
  await Promise.all(workloads.map((workload) => steal(cluster, workload, 'takes the lock')));
}

/** The broken invariant, and what led to it. */
export function describeFailure({ violation, lines }: Result, linesMax = 60): string {
  return [`The invariant "${violation?.invariant ?? ''}" is broken.`, ...lines.slice(-linesMax)].join('\n');
}
