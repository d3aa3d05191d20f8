/**
 * Works out for which part of a period lockwarden's records are complete, by combining the replicas' logs with the ConfigMap
 * `lockwarden-summary`, in which replicas save what they have seen. Pure.
 */
import {
  computeReportTimeCoverage,
  smallestPeriodContainingAll,
  clipPeriodsToBounds,
  subtractPeriods,
  type ReportTimeCoverage,
  type PeriodMissingFromReport,
  type TimePeriod,
} from '../../../reports/records/coverage.ts';
import {
  idleSummarySaveIntervalMs,
  type ReplicaProcessRun,
  type ReplicaActivitySummary,
} from '../../../stored/summary.ts';
import type { PeriodsCoveredByReplicaLog } from './log-periods.ts';

export interface SummaryConfigMapAndLogPeriods {
  readonly summary: ReplicaActivitySummary;
  /** For each existing pod of lockwarden, the periods that its log covers. */
  readonly logs: readonly PeriodsCoveredByReplicaLog[];
}

export interface LogCoverageQuery {
  /** The start of the period to check. Null means from the oldest record on. */
  readonly fromMs: number | null;
  readonly nowMs: number;
  /** The namespace whose records must be complete; null means all namespaces. */
  readonly namespace: string | null;
  /**
   * The records that must be complete. A rule violation (`violations`) is known only to the replica that checked the write, whereas every
   * replica sees every loss of a leader (`incidents`).
   */
  readonly of: 'violations' | 'incidents';
}

/**
 * LIMIT: a replica that has vanished is assumed to have run for at most this long after its next status report or its next save to the
 * summary ConfigMap was due. A replica retries a failed save after 15 s, and writes its status report every 5 s.
 */
const lateMs = 20_000;

/**
 * LIMIT: the margin around a suspension of lockwarden within which missing records are attributed to the suspension. A replica notices its
 * start and end within three seconds, and checks once a second.
 */
const noticeMs = 5_000;

/**
 * Works out for which parts of a period lockwarden's records are complete, either in the replicas' logs or in the ConfigMap
 * `lockwarden-summary`. `gaps` are periods that the logs themselves show to be incomplete, as around damaged lines.
 */
export function logCoverageOfPeriod(
  records: SummaryConfigMapAndLogPeriods,
  question: LogCoverageQuery,
  gaps: readonly PeriodMissingFromReport[] = [],
): ReportTimeCoverage {
  const { summary, logs } = records;
  const { nowMs, namespace, of } = question;
  const seen = [...summary.watched, ...seenByLogsAlone(records)];
  const lost: PeriodMissingFromReport[] = summary.dropped
    .filter((each) => each.of === of && (namespace === null || ['', namespace].includes(each.namespace)))
    .map(({ fromMs, toMs }) => ({ fromMs, toMs, cause: 'Overflow' }));
  for (const { fromMs, toMs, of: kind } of summary.dropped)
    if (kind === 'bypasses' && of === 'violations') lost.push({ fromMs, toMs, cause: 'Bypassed' });

  for (const run of summary.runs.filter(({ hasEnded }) => !hasEnded)) {
    const log = logs.find(({ replica }) => replica === run.replica);
    const unsaved = { fromMs: run.savedMs, toMs: endOf(run, records) };
    const logged = run.isLogging ? clipPeriodsToBounds(unsaved, log?.periods ?? []) : [];
    if (run.isWatching && unsaved.toMs === Infinity) seen.push(...logged);
    if (of === 'incidents') continue;
    const cause = unsaved.toMs >= nowMs ? 'NotSaved' : 'ReplicaLost';
    for (const period of subtractPeriods([unsaved], logged)) {
      lost.push({ ...period, cause });
      // Also add the period whose records were lost to the covered periods (`seen`). `computeReportTimeCoverage` subtracts it again, but
      // then reports it with its specific cause instead of the generic `NoRecord`.
      seen.push(period);
    }
  }
  const fromMs = question.fromMs ?? Math.min(nowMs, smallestPeriodContainingAll(seen)?.fromMs ?? nowMs);
  return withSuspensions(
    computeReportTimeCoverage({ fromMs, toMs: nowMs }, seen, [...lost, ...gaps]),
    summary,
  );
}

/** Gives the cause `Suspended` to periods without records in which lockwarden was suspended. The coverage stays the same. */
function withSuspensions(
  coverage: ReportTimeCoverage,
  { suspended = [] }: ReplicaActivitySummary,
): ReportTimeCoverage {
  const around = suspended.map(({ fromMs, toMs }) => ({ fromMs: fromMs - noticeMs, toMs: toMs + noticeMs }));
  const gaps = coverage.gaps.flatMap((gap): PeriodMissingFromReport[] => {
    if (gap.cause !== 'NoRecord') return [gap];
    return [
      ...clipPeriodsToBounds(gap, around).map((part) => ({ ...part, cause: 'Suspended' as const })),
      ...subtractPeriods([gap], around).map((part) => ({ ...gap, ...part })),
    ];
  });
  return { ...coverage, gaps: gaps.sort((a, b) => a.fromMs - b.fromMs) };
}

/**
 * The latest time at which a replica's process that recorded no clean shutdown may have answered an admission request. Infinity if the
 * process still runs.
 */
function endOf(run: ReplicaProcessRun, { summary, logs }: SummaryConfigMapAndLogPeriods): number {
  const later = summary.runs.filter(({ replica, fromMs }) => replica === run.replica && fromMs > run.fromMs);
  const isRunning = logs.some((log) => log.replica === run.replica && log.isRunning);
  if (later.length === 0 && isRunning) return Infinity;
  // Had the replica's process run beyond this time, it would have saved its records to the summary ConfigMap again, or other replicas would
  // have seen it alive.
  const silentMs =
    Math.max(run.aliveMs, run.id === '' ? 0 : run.savedMs + idleSummarySaveIntervalMs) + lateMs;
  return Math.min(silentMs, ...later.map(({ fromMs }) => fromMs));
}

/**
 * The periods that are covered by logs alone, if a running replica has saved nothing in the summary ConfigMap. Only the time that all pods'
 * logs cover counts: before a pod started, another one answered its share of the admission requests, and that log is gone.
 */
function seenByLogsAlone({ summary, logs }: SummaryConfigMapAndLogPeriods): readonly TimePeriod[] {
  const saving = summary.runs.filter(({ id }) => id !== '');
  const isKnown = (log: PeriodsCoveredByReplicaLog): boolean =>
    saving.some(({ replica }) => replica === log.replica);
  if (!logs.some((log) => log.isRunning && !isKnown(log))) return [];
  const always = [{ fromMs: 0, toMs: Infinity }];
  const missing = logs.flatMap(({ periods }) => subtractPeriods(always, periods));
  // Where replicas have saved records, use those instead of logs: they also say whether the webhook was being called.
  const summarised = saving.map(({ fromMs, savedMs }) => ({ fromMs, toMs: savedMs }));
  return subtractPeriods(always, [...missing, ...summarised]);
}

/** Whether the logs that can still be read have every line that any replica wrote during `period`. */
export function doLogsCoverWholePeriod(
  { summary, logs }: SummaryConfigMapAndLogPeriods,
  period: TimePeriod,
): boolean {
  return summary.runs.every(({ replica, fromMs, savedMs, isLogging }) => {
    const log = logs.find((each) => each.replica === replica);
    const ran = clipPeriodsToBounds({ fromMs: period.fromMs, toMs: period.toMs + 1 }, [
      { fromMs, toMs: savedMs + 1 },
    ]);
    return subtractPeriods(ran, isLogging ? (log?.periods ?? []) : []).length === 0;
  });
}
