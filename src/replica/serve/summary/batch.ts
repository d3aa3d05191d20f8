/** Adds what one replica has seen since its last save to the summary. Pure. */
import {
  mergeOverlappingPeriods,
  clipPeriodsToBounds,
  type TimePeriod,
} from '../../../reports/records/coverage.ts';
import {
  idleSummarySaveIntervalMs,
  type ReplicaProcessRun,
  type ReplicaActivitySummary,
} from '../../../stored/summary.ts';
import { mergeSummaryRows, type ActivitySummaryRows } from './rows.ts';

export interface UnsavedSummaryBatch extends ActivitySummaryRows {
  readonly run: ReplicaProcessRun;
  readonly watched: readonly TimePeriod[];
  readonly suspended?: readonly TimePeriod[];
  /** The first and the last report of each other replica in the roster. */
  readonly peers: ReadonlyMap<string, TimePeriod>;
}

/** LIMIT: users collect a week of evidence before they enforce, and may decide some weeks later. */
const keptMs = 30 * 86_400_000;
/** LIMIT: a hundred rollouts of two replicas, in 40 KiB with the usual names. */
const runsMax = 200;
/** LIMIT: 25 KiB. Only an outage of all replicas begins a new period. */
const periodsMax = 500;
/** LIMIT: a replica saves for the last time and leaves the roster at about the same moment. */
const leavingMs = 10_000;

/** The summary with a batch added. Null if it already has the batch, because only the answer to an earlier write was lost. */
export function mergeBatchIntoSummary(
  summary: ReplicaActivitySummary,
  batch: UnsavedSummaryBatch,
): ReplicaActivitySummary | null {
  const known = summary.runs.find(({ id }) => id === batch.run.id);
  if (known !== undefined && known.batch >= batch.run.batch) return null;
  const own = { ...known, ...batch.run, fromMs: known?.fromMs ?? batch.run.fromMs };
  // Other replicas may have recorded this process, without its id, before its first save.
  const isOwn = (run: ReplicaProcessRun): boolean =>
    run === known || (run.id === '' && run.replica === own.replica && run.fromMs >= own.fromMs - leavingMs);
  const runs = [...batch.peers]
    .reduce(withPeer, [...summary.runs.filter((run) => !isOwn(run)), own])
    .toSorted((a, b) => b.aliveMs - a.aliveMs);

  // A process that no longer fits into the list may have lost records, so the time up to its end no longer counts as watched.
  const oldestMs = own.savedMs - keptMs;
  const forgotten = runs[runsMax];
  const fromMs = Math.max(
    oldestMs,
    forgotten === undefined ? 0 : forgotten.aliveMs + 2 * idleSummarySaveIntervalMs,
  );
  const watched = clipPeriodsToBounds(
    { fromMs, toMs: Infinity },
    mergeOverlappingPeriods([...summary.watched, ...batch.watched]),
  );
  const suspended = clipPeriodsToBounds({ fromMs, toMs: Infinity }, [
    ...(summary.suspended ?? []),
    ...(batch.suspended ?? []),
  ]);
  return {
    ...summary,
    ...mergeSummaryRows([summary, batch], oldestMs),
    watched: watched.slice(-periodsMax),
    suspended: suspended.length > 0 ? suspended.slice(-periodsMax) : undefined,
    runs: runs.slice(0, runsMax).filter(({ aliveMs }) => aliveMs + 2 * idleSummarySaveIntervalMs >= oldestMs),
  };
}

/** Notes that a replica ran. A replica of an earlier release answers calls but saves nothing, so its records are lost with its log. */
function withPeer(
  runs: readonly ReplicaProcessRun[],
  [replica, { fromMs, toMs }]: [string, TimePeriod],
): readonly ReplicaProcessRun[] {
  const last = runs
    .filter((run) => run.replica === replica && run.fromMs <= toMs + leavingMs)
    .sort((a, b) => a.fromMs - b.fromMs)
    .at(-1);
  if (last?.hasEnded === false)
    return runs.map((run) => (run === last ? { ...run, aliveMs: Math.max(run.aliveMs, toMs) } : run));
  if (last !== undefined && toMs <= last.savedMs + leavingMs) return runs;
  const startMs = Math.max(fromMs, last?.savedMs ?? 0);
  const times = { fromMs: startMs, savedMs: startMs, aliveMs: toMs };
  const state = { hasEnded: false, isWatching: false, isLogging: true };
  return [...runs, { id: '', replica, batch: 0, ...times, ...state }];
}
