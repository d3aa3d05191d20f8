/** The measurements of a replica that watches many locks. */
import { setTimeout as sleep } from 'node:timers/promises';

import { ownNamespace } from '../../../test/integration/support/switch.ts';
import { quantile, median } from '../statistics.ts';
import { cpuSecondsOf, peakResidentMiBOf, residentMiBOf } from '../processes.ts';
import { metricOf } from '../replica.ts';
import type { Testbed, InspectedReplica } from './testbed.ts';
import { dueAfterMs, inParallel, Lock, type Locks } from './locks.ts';

/** LIMIT: ten times the longest back-off of a watch. */
const timeoutMs = 100_000;
/** LIMIT: with 100,000 locks, more frequent scrapes would add much to the replica's CPU time. */
const pollMs = 100;
/** The first takeovers of each kind open connections, so they are not counted. */
const warmUpTakeovers = 20;

export interface Idle {
  /** CPU use, in cores. */
  readonly busy: number;
  readonly residentMiB: number;
  readonly peakMiB: number;
}

/** LIMIT: a replica that has just become ready still compiles code, runs its first canary and counts locks. */
const settleMs = 3_000;

/** LIMIT: the first count of 100,000 locks keeps a core busy for several seconds. An idle replica uses far less than this share. */
const settledBusyMax = 0.25;

async function busyFor(pid: number, seconds: number): Promise<number> {
  const before = await cpuSecondsOf(pid);
  await sleep(seconds * 1_000);
  return ((await cpuSecondsOf(pid)) - before) / seconds;
}

/** Measures memory and CPU use without load. */
export async function idle({ pid }: InspectedReplica, seconds: number): Promise<Idle> {
  await sleep(settleMs);
  const deadline = AbortSignal.timeout(timeoutMs);
  while ((await busyFor(pid, 1)) > settledBusyMax)
    if (deadline.aborted) throw new Error('lockwarden does not become idle');
  const busy = await busyFor(pid, seconds);
  return { busy, residentMiB: await residentMiBOf(pid), peakMiB: await peakResidentMiBOf(pid) };
}

export interface Latency {
  readonly count: number;
  readonly medianMs: number;
  readonly p99Ms: number;
}

export interface Takeovers {
  /** Takeovers that reach the webhook. */
  readonly guarded: Latency;
  /** The same writes in lockwarden's own namespace, in turns with the others. */
  readonly unasked: Latency;
}

/** Measures legitimate takeovers through the API server, one at a time. */
export async function takeovers(replica: InspectedReplica, locks: Locks, count: number): Promise<Takeovers> {
  const took = { guarded: [] as number[], unasked: [] as number[] };
  const before = await decisionsOf(replica);
  while (took.guarded.length < count + warmUpTakeovers) {
    await sleep(dueAfterMs);
    for (const [guarded, own] of locks.due) {
      const takeGuarded = async (): Promise<void> => void took.guarded.push(await guarded.takeOver());
      const takeOwn = async (): Promise<void> => void took.unasked.push(await own.takeOver());
      // The order is random, because each measurement warms the CPU caches for the next.
      const turns = Math.random() < 0.5 ? [takeGuarded, takeOwn] : [takeOwn, takeGuarded];
      for (const take of turns) await take();
    }
  }
  const requests = (await decisionsOf(replica)) - before;
  if (requests < took.guarded.length)
    throw new Error(`only ${requests} of ${took.guarded.length} takeovers reached lockwarden`);
  return { guarded: latencyOf(took.guarded), unasked: latencyOf(took.unasked) };
}

function decisionsOf(replica: InspectedReplica): Promise<number> {
  return metricOf(replica, 'lockwarden_admission_duration_seconds_count');
}

function latencyOf(took: readonly number[]): Latency {
  const counted = took.slice(warmUpTakeovers);
  return { count: counted.length, medianMs: median(counted), p99Ms: quantile(counted, 0.99) };
}

export interface Recovery {
  /** Until the replica has seen a Lease that was written right after the watches broke. */
  readonly syncedMs: number;
  /** Until it has requested as many watches as before. This is imprecise after a crash, because some are requested twice. */
  readonly backMs: number;
  readonly lists: number;
  readonly watches: number;
  readonly receivedKiB: number;
  readonly processorMs: number;
  /** The takeovers during the recovery; null if the API server was down. */
  readonly takeovers: Latency | null;
}

/** Measures the recovery after all connections to a running API server are cut. */
export async function recoveryAfterCut(
  testbed: Testbed,
  replica: InspectedReplica,
  locks: Locks,
  watches: number,
): Promise<Recovery> {
  await sleep(dueAfterMs);
  const took: number[] = [];
  const over = new AbortController();
  const taking = async (): Promise<void> => {
    for (const [guarded] of locks.due) {
      if (over.signal.aborted) return;
      took.push(await guarded.takeOver());
    }
  };
  const watching = measureRecovery(testbed, replica, watches, () => {
    testbed.proxy.hangUp();
    return Promise.resolve();
  }).finally(() => over.abort());
  const [recovery] = await Promise.all([watching, taking()]);
  const answered = { count: took.length, medianMs: median(took), p99Ms: quantile(took, 0.99) };
  return { ...recovery, takeovers: answered };
}

/** Measures the recovery after an API server crash, from the moment the API server is ready again. */
export async function recoveryAfterCrash(
  testbed: Testbed,
  replica: InspectedReplica,
  watches: number,
): Promise<Recovery> {
  return {
    ...(await measureRecovery(testbed, replica, watches, () => testbed.restartApiserver())),
    takeovers: null,
  };
}

async function measureRecovery(
  testbed: Testbed,
  replica: InspectedReplica,
  watches: number,
  breakWatches: () => Promise<void>,
): Promise<Omit<Recovery, 'takeovers'>> {
  const { proxy } = testbed;
  const before = {
    requests: await testbed.requests(),
    cpu: await cpuSecondsOf(replica.pid),
    received: proxy.received,
  };
  await breakWatches();
  const startedMs = performance.now();
  const deadline = AbortSignal.timeout(timeoutMs);
  const passed = async (what: string, holds: () => Promise<boolean>): Promise<number> => {
    while (!(await holds())) {
      if (deadline.aborted) throw new Error(`lockwarden ${what}`);
      await sleep(pollMs);
    }
    return performance.now() - startedMs;
  };
  const [syncedMs, backMs] = await Promise.all([
    untilSeen(testbed, replica).then(() => performance.now() - startedMs),
    passed('did not restart all watches', async () => {
      return (await testbed.requests()).watches - before.requests.watches >= watches;
    }),
  ]);
  const requests = await testbed.requests();
  return {
    syncedMs,
    backMs: Math.max(syncedMs, backMs),
    lists: requests.lists - before.requests.lists,
    watches: requests.watches - before.requests.watches,
    receivedKiB: (proxy.received - before.received) / 1_024,
    processorMs: ((await cpuSecondsOf(replica.pid)) - before.cpu) * 1_000,
  };
}

let marks = 0;

/** Creates a marker Lease, and resolves once lockwarden has seen it and therefore all earlier writes. */
export async function untilSeen(testbed: Testbed, replica: InspectedReplica): Promise<void> {
  const tracked = (): Promise<number> => metricOf(replica, 'lockwarden_tracked_locks', 'kind="Lease"');
  const before = await tracked();
  marks += 1;
  await new Lock(testbed.client, ownNamespace, `mark-${marks}`).create();
  const deadline = AbortSignal.timeout(timeoutMs);
  while ((await tracked()) <= before) {
    if (deadline.aborted) throw new Error('lockwarden did not see the marker Lease');
    await sleep(pollMs);
  }
}

export interface Events {
  readonly events: number;
  readonly perSecond: number;
  /** lockwarden's CPU time per event, without its idle use. */
  readonly processorMs: number;
  readonly receivedBytes: number;
  /** From the last write until lockwarden has seen it. */
  readonly lagMs: number;
}

/** Measures the cost of a watch event, while locks are renewed as fast as possible. */
export async function events(
  testbed: Testbed,
  replica: InspectedReplica,
  locks: Locks,
  { seconds, busy }: { readonly seconds: number; readonly busy: number },
): Promise<Events> {
  await untilSeen(testbed, replica);
  const [before, received] = [await cpuSecondsOf(replica.pid), testbed.proxy.received];
  const startedMs = performance.now();
  let renewed = 0;
  const endMs = startedMs + seconds * 1_000;
  await inParallel(
    Infinity,
    async (index) => {
      await locks.guarded[index % locks.guarded.length]?.renew();
      renewed += 1;
    },
    () => performance.now() < endMs,
  );
  const renewingMs = performance.now() - startedMs;
  await untilSeen(testbed, replica);
  const tookMs = performance.now() - startedMs;
  const cpuMs = ((await cpuSecondsOf(replica.pid)) - before) * 1_000 - busy * tookMs;
  return {
    events: renewed,
    perSecond: (renewed * 1_000) / renewingMs,
    processorMs: cpuMs / renewed,
    receivedBytes: (testbed.proxy.received - received) / renewed,
    lagMs: tookMs - renewingMs,
  };
}
