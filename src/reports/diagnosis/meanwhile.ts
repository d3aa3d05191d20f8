/**
 * Sums up what a replica saw while a renewal was late: how long its own reads took, and whether other leaders renewed. Pure.
 *
 * A replica never reads the tables under /debug/api_priority_and_fairness. The API server writes them under the lock that every request
 * needs, so a reader that is cut off stalls it. Logs of 3e52074d have a summary of them in `server`, which is still understood.
 */
import type { TimePeriod } from '../records/coverage.ts';
import type { DiagnosisFactOfKind } from './evidence.ts';

type Meanwhile = DiagnosisFactOfKind<'meanwhile'>;

export interface ControlPlaneLatencySample {
  readonly atMs: number;
  /** How long a read from etcd took. */
  readonly answerMs: number;
  /** How many leaders renewed on time and how many did not, with the first few of the latter. */
  readonly onTime: number;
  readonly late: number;
  readonly latePods: readonly { readonly lock: string; readonly pod: string | null }[];
}

/** LIMIT: a healthy etcd answers in milliseconds. Kubernetes promises a second for 99 of 100 requests. */
export const slowEtcdReadThresholdMs = 1_000;

/**
 * Sums up the samples in a period; null without any. `answerMs` and the numbers of other leaders are medians. The caller finds out on which
 * nodes the late leaders run.
 */
export function controlPlaneHealthDuringPeriod(
  all: readonly ControlPlaneLatencySample[],
  lock: string,
  period: TimePeriod,
): Meanwhile | null {
  const samples = all.filter(({ atMs }) => atMs > period.fromMs && atMs <= period.toMs);
  const [first, last] = [samples[0], samples.at(-1)];
  if (first === undefined || last === undefined) return null;
  const median = (valueOf: (sample: ControlPlaneLatencySample) => number): number =>
    Math.round(samples.map(valueOf).sort((a, b) => a - b)[Math.floor(samples.length / 2)] ?? 0);
  return {
    kind: 'meanwhile',
    lock,
    fromMs: first.atMs,
    toMs: last.atMs,
    answerMs: median(({ answerMs }) => answerMs),
    // The holder itself is one of the late ones.
    peers: {
      onTime: median(({ onTime }) => onTime),
      late: Math.max(0, median(({ late }) => late) - 1),
      areLateOnNode: false,
    },
    server: null,
  };
}

/**
 * Whether a request for the lock itself was seen in the API server. `queuedIn`: it waited in this priority level. `writeMs`: the API server
 * worked this long on a write to the lock.
 */
export function wasRequestDelayedInApiServer({
  queuedIn,
  writeMs,
}: NonNullable<Meanwhile['server']>): boolean {
  return queuedIn !== null || writeMs > 0;
}
