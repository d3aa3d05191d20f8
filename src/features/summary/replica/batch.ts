/** Merges a *batch*, one replica's unsaved observations, into the summary. A *run* is one process of a replica, from start to exit. Pure. */
import { clipPeriods, type TimePeriod } from '../coverage.ts';
import { emptySummary, idleSaveIntervalMs, type ReplicaRun, type ActivitySummary } from '../summary.ts';
import { notesOfLoss } from '../notes.ts';
import { mergeSummaryRows, type SummaryRows } from '../rows.ts';
import { unknownWorth, type Worth } from '../row-priority.ts';
import { mergeChecks, type SeenChecks } from '../noted-checks.ts';

/** What another run has published about itself: it ran at `aliveMs`, and had nothing to save until `quietMs`. */
export type QuietReport = Readonly<Record<'aliveMs' | 'quietMs', number>>;

/** What one replica has seen since it last wrote the summary. */
export interface SummaryBatch extends SummaryRows {
  readonly run: ReplicaRun;
  /** When the run's first batch began. By default, when this one did. */
  readonly startedMs?: number;
  readonly watched: readonly TimePeriod[];
  readonly suspended?: readonly TimePeriod[];
  /** What the run has seen of the checks since it started. Absent until it knows the policies. */
  readonly checks?: SeenChecks | undefined;
  /** When each other replica first and last published its state since this one last wrote the summary. */
  readonly peers: ReadonlyMap<string, TimePeriod>;
  /** By the id of another run, its last report in the roster. A name would not do, because a container may restart. */
  readonly quiet: ReadonlyMap<string, QuietReport>;
}

/**
 * How long the summary keeps its records.
 * LIMIT: users collect a week of evidence before they enforce, and may decide weeks later.
 */
const keptMs = 30 * 86_400_000;
/** LIMIT: a hundred rollouts of two replicas, in 40 KiB with typical pod names. */
const runsMax = 200;
/** LIMIT: this many watched periods take 25 KiB. A new one begins only after a time in which no replica was watching. */
const periodsMax = 500;
/**
 * LIMIT: the tolerance when a replica's published state is matched to a run. A stopping replica writes the summary and its state for the
 * last time at about the same moment.
 */
const leavingMs = 10_000;

/** Adds a batch to the summary. Null if the summary already has it, because only the response to an earlier write was lost. */
export function mergeBatch(
  summary: ActivitySummary,
  batch: SummaryBatch,
  worth: Worth = unknownWorth,
): ActivitySummary | null {
  const known = summary.runs.find(({ id }) => id === batch.run.id);
  if (known !== undefined && known.batch >= batch.run.batch) return null;
  const lost = lostPeriodOf(known, batch);
  const own = { ...known, ...batch.run, fromMs: known?.fromMs ?? batch.run.fromMs };
  // Other replicas may have listed this run without its id, before it first wrote the summary.
  const isOwn = (run: ReplicaRun): boolean =>
    run === known || (run.id === '' && run.replica === own.replica && run.fromMs >= own.fromMs - leavingMs);
  const runs = [...batch.peers]
    .reduce(withPeer, [...summary.runs.filter((run) => !isOwn(run)), own])
    // What other replicas have reported as saved may be lost too.
    .map((run) => (lost === null ? withQuiet(run, batch.quiet.get(run.id)) : run))
    .toSorted((a, b) => b.aliveMs - a.aliveMs);

  // If a run drops off the list, nobody can tell any more whether it saved all its records. So the summary stops claiming to be complete up
  // to that run's end.
  const oldestMs = own.savedMs - keptMs;
  const forgotten = runs[runsMax];
  const fromMs = Math.max(oldestMs, forgotten === undefined ? 0 : forgotten.aliveMs + 2 * idleSaveIntervalMs);
  const retained = { fromMs, toMs: Infinity };
  const watched = clipPeriods(retained, [...summary.watched, ...batch.watched]);
  const suspended = clipPeriods(retained, [...(summary.suspended ?? []), ...(batch.suspended ?? [])]);
  const lossNotes = { ...emptySummary(), dropped: lost ? notesOfLoss(lost) : [] };
  return {
    ...summary,
    ...mergeSummaryRows([summary, batch, lossNotes], worth, oldestMs),
    checks: batch.checks ? mergeChecks(summary, batch.checks, oldestMs, worth.exists) : summary.checks,
    watched: watched.slice(-periodsMax),
    suspended: suspended.length > 0 ? suspended.slice(-periodsMax) : undefined,
    runs: runs.slice(0, runsMax).filter(({ aliveMs }) => aliveMs + 2 * idleSaveIntervalMs >= oldestMs),
  };
}

/**
 * The period of the run's earlier batches that the summary lacks, or null if it has them all. A run sends a batch only after the one before
 * was stored, so a skipped number means that the summary was restored from a backup, or deleted.
 */
function lostPeriodOf(known: ReplicaRun | undefined, { run, startedMs }: SummaryBatch): TimePeriod | null {
  if (run.batch === (known?.batch ?? 0) + 1) return null;
  return { fromMs: known?.savedMs ?? startedMs ?? run.fromMs, toMs: run.fromMs };
}

function withQuiet(run: ReplicaRun, report?: QuietReport): ReplicaRun {
  if (report === undefined || run.hasEnded) return run;
  return {
    ...run,
    aliveMs: Math.max(report.aliveMs, run.aliveMs),
    quietMs: Math.max(report.quietMs, run.quietMs ?? 0),
  };
}

/**
 * Notes that another replica was running. It may answer calls and yet fail to write the summary, so readers must learn that
 * its records exist only in its log.
 */
function withPeer(
  runs: readonly ReplicaRun[],
  [replica, { fromMs, toMs }]: [string, TimePeriod],
): readonly ReplicaRun[] {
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
