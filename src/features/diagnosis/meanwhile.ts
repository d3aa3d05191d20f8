/**
 * Summarises the control plane's health while a holder's renewal was late, as a lockwarden replica measured it: how long the replica's own
 * reads took, and whether other leaders renewed on time. Pure.
 *
 * A replica never reads the tables under /debug/api_priority_and_fairness. The API server writes that response while holding a mutex that
 * every request needs, so a reader that is cut off stalls the API server. The diagnosis still reads the summary of those tables that older
 * logs have in the field `server`.
 */
import type { TimePeriod } from '../summary/coverage.ts';
import type { DiagnosisFactOfKind } from './evidence.ts';

type Meanwhile = DiagnosisFactOfKind<'meanwhile'>;

export interface ControlPlaneLatencySample {
  readonly atMs: number;
  /** How long the lockwarden replica waited for a read that the API server answers from etcd. */
  readonly answerMs: number;
  /** How many leaders in the cluster had renewed on time, and how many were late. `latePods` names the first few late ones. */
  readonly onTime: number;
  readonly late: number;
  readonly latePods: readonly { readonly lock: string; readonly pod: string | null }[];
}

/**
 * LIMIT: a read from etcd counts as slow from this latency on. A healthy etcd answers in milliseconds, and the Kubernetes SLO is one second
 * for 99 of 100 requests.
 */
export const slowEtcdReadThresholdMs = 1_000;

/**
 * Summarises what a replica measured about the control plane in a period, as medians: the latency of reads, and the numbers of other
 * leaders that renewed on time or late. Null if the period has no measurements. The caller must fill in whether the late leaders run on the
 * holder's node.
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
    // The count of leaders that renewed late is reduced by one, because it includes the holder that is being diagnosed.
    peers: {
      onTime: median(({ onTime }) => onTime),
      late: Math.max(0, median(({ late }) => late) - 1),
      areLateOnNode: false,
    },
    server: null,
  };
}

/**
 * Whether a request for the lock was seen to be delayed inside the API server: it was queued in the API Priority and Fairness level
 * `queuedIn`, or the API server had worked on a write to the lock for `writeMs`.
 */
export function wasRequestDelayedInApiServer({
  queuedIn,
  writeMs,
}: NonNullable<Meanwhile['server']>): boolean {
  return queuedIn !== null || writeMs > 0;
}
