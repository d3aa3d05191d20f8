/** The steps of bench/scale.ts. Each starts a new replica, so that earlier steps do not affect it. */
import { setTimeout as sleep } from 'node:timers/promises';

import { collectedHeapMiB } from '../../../test/conformance/support/heap.ts';
import { median } from '../statistics.ts';
import { metricOf, stopReplica } from '../replica.ts';
import type { Testbed, InspectedReplica } from './testbed.ts';
import { arePoliciesInForce, growPolicies, type Locks } from './locks.ts';
import * as measures from './measures.ts';

export interface Effort {
  readonly starts: number;
  readonly idleSeconds: number;
  readonly takeovers: number;
  readonly eventSeconds: number;
}

export interface Row {
  /** The Leases that lockwarden tracks, including those of the control plane. */
  readonly watched: number;
  readonly policies: number;
  /** From the start of the process; medians. */
  readonly readyMs: number;
  readonly warmMs: number;
  readonly readyProcessorMs: number;
  /** The data received from the API server until then. */
  readonly receivedKiB: number;
  readonly idle: measures.Idle;
  readonly heapMiB: number;
  readonly takeovers: measures.Takeovers;
  readonly watches: number;
  readonly cut: measures.Recovery;
  /** Null: not measured. */
  readonly restart: measures.Recovery | null;
}

/** The cost of the first policy in a cluster with many locks. */
export interface Counting {
  readonly watched: number;
  /** The additional idle CPU use, in cores, of counting locks for the policy's status. */
  readonly busy: number;
  readonly heapMiB: number;
}

/** Measured only at the largest number of locks. */
export interface LargestStep {
  readonly events: measures.Events;
  readonly counting: Counting;
}

/** Measures with the existing locks and policies. `andThen` runs before the replica is stopped. */
export async function measureStep<T>(
  testbed: Testbed,
  locks: Locks,
  policies: number,
  effort: Effort,
  options: {
    readonly restarts: boolean;
    readonly andThen: (replica: InspectedReplica, idle: measures.Idle) => Promise<T>;
  },
): Promise<readonly [row: Row, more: T]> {
  await settle(testbed, policies);
  const starts: InspectedReplica[] = [];
  for (let start = 1; start < effort.starts; start += 1) {
    const replica = await testbed.start();
    starts.push(replica);
    await stopReplica(replica, 'SIGTERM');
  }
  const before = await testbed.requests();
  const replica = await testbed.start();
  starts.push(replica);
  const of = (figure: 'readyMs' | 'warmMs' | 'processorMs' | 'receivedKiB'): number =>
    median(starts.map((each) => each[figure]));
  const idle = await measures.idle(replica, effort.idleSeconds);
  const watches = (await testbed.requests()).watches - before.watches;
  const takeovers = await measures.takeovers(replica, locks, effort.takeovers);
  const cut = await measures.recoveryAfterCut(testbed, replica, locks, watches);
  const restart = options.restarts ? await measures.recoveryAfterCrash(testbed, replica, watches) : null;
  const heapMiB = await collectedHeapMiB(replica.pid, replica.inspectPort);
  const watched = await metricOf(replica, 'lockwarden_tracked_locks', 'kind="Lease"');
  const more = await options.andThen(replica, idle);
  await stopReplica(replica, 'SIGTERM');
  return [
    {
      watched,
      policies,
      readyMs: of('readyMs'),
      warmMs: of('warmMs'),
      readyProcessorMs: of('processorMs'),
      receivedKiB: of('receivedKiB'),
      idle,
      heapMiB,
      takeovers,
      watches,
      cut,
      restart,
    },
    more,
  ];
}

/** The first replica after a change writes its authority and the policy statuses, so it is not measured. */
async function settle(testbed: Testbed, policies: number): Promise<void> {
  const replica = await testbed.start();
  while (!(await arePoliciesInForce(testbed.client, policies))) await sleep(200);
  await stopReplica(replica, 'SIGTERM');
}

/** LIMIT: locks are counted every five seconds, so a shorter measurement would depend on chance. */
const countedSeconds = 10;

/** Measures the cost of a watch event and of the first policy, on a synchronised replica. */
export async function measureLargestStep(
  testbed: Testbed,
  replica: InspectedReplica,
  locks: Locks,
  { busy, seconds }: { readonly busy: number; readonly seconds: number },
): Promise<LargestStep> {
  const events = await measures.events(testbed, replica, locks, { seconds, busy });
  const heapOf = (): Promise<number> => collectedHeapMiB(replica.pid, replica.inspectPort);
  const [before, heapBefore] = [await measures.idle(replica, countedSeconds), await heapOf()];
  await growPolicies(testbed.client, 0, 1);
  while (!(await arePoliciesInForce(testbed.client, 1))) await sleep(200);
  const [after, heapAfter] = [await measures.idle(replica, countedSeconds), await heapOf()];
  const watched = await metricOf(replica, 'lockwarden_tracked_locks', 'kind="Lease"');
  return {
    events,
    counting: { watched, busy: after.busy - before.busy, heapMiB: heapAfter - heapBefore },
  };
}
