/**
 * Summarises the control plane's health while a renewal was late: how long a replica's own reads took, and whether other leaders renewed on
 * time. Pure.
 *
 * A replica never reads /debug/api_priority_and_fairness. The API server writes that response while holding a mutex that every request
 * needs, so a reader that is cut off stalls it. Older logs have a summary of those tables in the field `server`, which is still read.
 */
import type { TimePeriod } from '../../../features/summary/coverage.ts';
import type { DiagnosisFactOfKind } from './evidence.ts';

type Meanwhile = DiagnosisFactOfKind<'meanwhile'>;

/** One measurement of the API server's latency, and of how many leaders were late at that time. */
export interface LatencySample {
  readonly atMs: number;
  /** How long a consistent read took. From Kubernetes 1.38 on, that includes the wait for a watch cache that lags. */
  readonly answerMs: number;
  /** Counts of the cluster's leaders. `latePods` names the first few late ones. */
  readonly onTime: number;
  readonly late: number;
  readonly latePods: readonly { readonly lock: string; readonly pod: string | null }[];
}

/** LIMIT: a healthy etcd answers in milliseconds, and the Kubernetes SLO is one second for 99 of 100 requests. */
export const slowReadMs = 1_000;

/** The medians of the period's samples; null if it has none. The caller must fill in `areLateOnNode`. */
export function meanwhileFact(
  all: readonly LatencySample[],
  lock: string,
  period: TimePeriod,
): Meanwhile | null {
  const samples = all.filter(({ atMs }) => atMs > period.fromMs && atMs <= period.toMs);
  const first = samples[0];
  const last = samples.at(-1);
  if (first === undefined || last === undefined) return null;
  const median = (valueOf: (sample: LatencySample) => number): number =>
    Math.round(samples.map(valueOf).sort((a, b) => a - b)[Math.floor(samples.length / 2)] ?? 0);
  return {
    kind: 'meanwhile',
    lock,
    fromMs: first.atMs,
    toMs: last.atMs,
    answerMs: median(({ answerMs }) => answerMs),
    // `late` includes the holder that is being diagnosed.
    peers: {
      onTime: median(({ onTime }) => onTime),
      late: Math.max(0, median(({ late }) => late) - 1),
      areLateOnNode: false,
    },
    server: null,
  };
}

/**
 * Whether a request was seen waiting inside the API server. `queuedIn` is a level of API Priority and Fairness, and `writeMs` how long the
 * API server had worked on a write to the lock.
 */
export function wasDelayedInServer({ queuedIn, writeMs }: NonNullable<Meanwhile['server']>): boolean {
  return queuedIn !== null || writeMs > 0;
}
