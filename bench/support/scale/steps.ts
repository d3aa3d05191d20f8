/** The steps of bench/scale.ts. Each starts a new replica, so that earlier steps do not affect it. */
import { collectedHeapMiB } from '../../../test/integration/support/heap.ts';
import { median } from '../statistics.ts';
import { peakResidentMiBOf } from '../processes.ts';
import { metricOf, stopReplica } from '../replica.ts';
import type { Testbed, InspectedReplica } from './testbed.ts';
import { untilPoliciesInForce, type Locks } from './locks.ts';
import * as measures from './measures.ts';

export interface Effort {
  readonly starts: number;
  readonly idleSeconds: number;
  readonly takeovers: number;
  readonly eventSeconds: number;
}

export interface ScaleStep {
  readonly policies: number;
  /** The memory limit from which the size of the heap is derived. It is not enforced. */
  readonly limitMiB: number;
  readonly disturbs: boolean;
}

export interface Disturbed {
  readonly events: measures.Events;
  readonly cut: measures.Recovery;
  readonly restart: measures.Recovery;
  /** The peak of resident memory, including all of these. */
  readonly peakMiB: number;
}

export interface Row extends Omit<ScaleStep, 'disturbs'> {
  /** The Leases that lockwarden tracks, including those of the control plane. */
  readonly watched: number;
  /** Until the first replica has written the status of all new policies; null without policies. */
  readonly statusesMs: number | null;
  /** From the start of the process; medians. */
  readonly readyMs: number;
  readonly warmMs: number;
  readonly readyProcessorMs: number;
  /** The data received from the API server until then. */
  readonly receivedKiB: number;
  readonly idle: measures.Idle;
  readonly heapMiB: number;
  readonly takeovers: measures.Takeovers;
  /** Null: not measured. */
  readonly disturbed: Disturbed | null;
}

/** Measures with the existing locks and policies. */
export async function measureStep(
  testbed: Testbed,
  locks: Locks,
  step: ScaleStep,
  effort: Effort,
): Promise<Row> {
  const { policies, limitMiB } = step;
  const statusesMs = policies === 0 ? null : await writeStatuses(testbed, step);
  const starts: InspectedReplica[] = [];
  for (let start = 1; start < effort.starts; start += 1) {
    const replica = await testbed.start(limitMiB);
    starts.push(replica);
    await stopReplica(replica, 'SIGTERM');
  }
  const before = await testbed.requests();
  const replica = await testbed.start(limitMiB);
  starts.push(replica);
  const of = (figure: 'readyMs' | 'warmMs' | 'processorMs' | 'receivedKiB'): number =>
    median(starts.map((each) => each[figure]));
  const idle = await measures.idle(replica, effort.idleSeconds);
  const watches = (await testbed.requests()).watches - before.watches;
  const heapMiB = await collectedHeapMiB(replica.pid, replica.inspectPort);
  const watched = await metricOf(replica, 'lockwarden_tracked_locks', 'kind="Lease"');
  const takeovers = await measures.takeovers(replica, locks, effort.takeovers);
  const disturb = async (): Promise<Disturbed> => ({
    events: await measures.events(testbed, replica, locks, { seconds: effort.eventSeconds, busy: idle.busy }),
    cut: await measures.recoveryAfterCut(testbed, replica, locks, watches),
    restart: await measures.recoveryAfterCrash(testbed, replica, watches),
    peakMiB: await peakResidentMiBOf(replica.pid),
  });
  const disturbed = step.disturbs ? await disturb() : null;
  await stopReplica(replica, 'SIGTERM');
  return {
    watched,
    policies,
    limitMiB,
    statusesMs,
    readyMs: of('readyMs'),
    warmMs: of('warmMs'),
    readyProcessorMs: of('processorMs'),
    receivedKiB: of('receivedKiB'),
    idle,
    heapMiB,
    takeovers,
    disturbed,
  };
}

/** Lets a replica of its own write the statuses, so that the measured one is idle. Resolves to the milliseconds since that was ready. */
async function writeStatuses(testbed: Testbed, { policies, limitMiB }: ScaleStep): Promise<number> {
  const replica = await testbed.start(limitMiB);
  const startedMs = performance.now();
  await untilPoliciesInForce(testbed.client, policies);
  const tookMs = performance.now() - startedMs;
  await stopReplica(replica, 'SIGTERM');
  return tookMs;
}
