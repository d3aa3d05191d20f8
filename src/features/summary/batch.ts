/**
 * Pure functions that merge one replica's unsaved observations into the summary: the ConfigMap that keeps violations and lost leaders after
 * the replicas' logs are gone.
 */
import { mergeOverlappingPeriods, clipPeriodsToBounds, type TimePeriod } from './coverage.ts';
import { idleSummarySaveIntervalMs, type ReplicaProcessRun, type ReplicaActivitySummary } from './summary.ts';
import { mergeActivitySummaryRows, type ActivitySummaryRows } from './rows.ts';

export interface UnsavedActivitySummaryBatch extends ActivitySummaryRows {
  readonly run: ReplicaProcessRun;
  readonly watched: readonly TimePeriod[];
  readonly suspended?: readonly TimePeriod[];
  /**
   * For each other replica, the first and the last time at which it has published its state since this replica last wrote the summary
   * ConfigMap.
   */
  readonly peers: ReadonlyMap<string, TimePeriod>;
}

/**
 * LIMIT: the summary ConfigMap keeps violations and lost leaders this long, because users collect a week of evidence before they enforce,
 * and may decide weeks later.
 */
const keptMs = 30 * 86_400_000;
/**
 * LIMIT: the summary ConfigMap lists at most this many replica processes. That covers a hundred rollouts of two replicas, in 40 KiB with
 * typical pod names.
 */
const runsMax = 200;
/**
 * LIMIT: the summary ConfigMap keeps at most this many periods in which lockwarden was checking writes, which take 25 KiB. Only an outage
 * of all replicas begins a new period.
 */
const periodsMax = 500;
/**
 * LIMIT: the tolerance when the times at which a replica published its state are matched to one of the processes listed in the summary
 * ConfigMap. A stopping replica writes the summary and its state for the last time at about the same moment.
 */
const leavingMs = 10_000;

/**
 * Returns the content of the summary ConfigMap with a replica's batch of new observations merged in. Null if it already contains the batch,
 * which happens when only the response to an earlier write was lost.
 */
export function mergeBatchIntoActivitySummary(
  summary: ReplicaActivitySummary,
  batch: UnsavedActivitySummaryBatch,
): ReplicaActivitySummary | null {
  const known = summary.runs.find(({ id }) => id === batch.run.id);
  if (known !== undefined && known.batch >= batch.run.batch) return null;
  const own = { ...known, ...batch.run, fromMs: known?.fromMs ?? batch.run.fromMs };
  // Before this process first wrote the summary ConfigMap, other replicas may have listed it there without its id. Such a placeholder is
  // replaced too.
  const isOwn = (run: ReplicaProcessRun): boolean =>
    run === known || (run.id === '' && run.replica === own.replica && run.fromMs >= own.fromMs - leavingMs);
  const runs = [...batch.peers]
    .reduce(withPeer, [...summary.runs.filter((run) => !isOwn(run)), own])
    .toSorted((a, b) => b.aliveMs - a.aliveMs);

  // The summary ConfigMap lists a limited number of replica processes. If one drops off, nobody can tell any more whether it saved all its
  // records. So the ConfigMap stops claiming to have complete records of the time up to that process's end.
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
    ...mergeActivitySummaryRows([summary, batch], oldestMs),
    watched: watched.slice(-periodsMax),
    suspended: suspended.length > 0 ? suspended.slice(-periodsMax) : undefined,
    runs: runs.slice(0, runsMax).filter(({ aliveMs }) => aliveMs + 2 * idleSummarySaveIntervalMs >= oldestMs),
  };
}

/**
 * Records in the summary ConfigMap that another replica was running. A replica of an earlier lockwarden release answers webhook calls but
 * never writes that ConfigMap, so readers must learn that its records exist only in its log.
 */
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
