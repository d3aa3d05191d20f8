/** Works out which part of a period the summary and the logs of a cluster cover together. Pure. */
import {
  computeReportTimeCoverage,
  periodSpanningAll,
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

export interface StoredSummaryAndLogPeriods {
  readonly summary: ReplicaActivitySummary;
  /** The log of each pod of lockwarden that exists. */
  readonly logs: readonly PeriodsCoveredByReplicaLog[];
}

export interface LogCoverageQuery {
  /** Null: from the oldest record on. */
  readonly fromMs: number | null;
  readonly nowMs: number;
  /** Null: all namespaces. */
  readonly namespace: string | null;
  /** A violation is known only to the replica that judged it. Every replica sees every incident. */
  readonly of: 'violations' | 'incidents';
}

/** LIMIT: a failed save is repeated after 15 s, and a replica reports to the roster every five. */
const lateMs = 20_000;

/** LIMIT: a replica notices the start and the end of a suspension within three seconds, and looks once a second. */
const noticeMs = 5_000;

/** The part of a period that the summary and the logs cover. `gaps` are those that lines of the logs show. */
export function logCoverageOfPeriod(
  records: StoredSummaryAndLogPeriods,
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
      // The period counts as seen only so that its gap gets this cause, and not `NoRecord`.
      seen.push(period);
    }
  }
  const fromMs = question.fromMs ?? Math.min(nowMs, periodSpanningAll(seen)?.fromMs ?? nowMs);
  return withSuspensions(
    computeReportTimeCoverage({ fromMs, toMs: nowMs }, seen, [...lost, ...gaps]),
    summary,
  );
}

/** Names the cause of the gaps that a suspension explains. The periods that were seen stay the same. */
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

/** The latest time at which a replica's process that ended without a shutdown may have answered a call. */
function endOf(run: ReplicaProcessRun, { summary, logs }: StoredSummaryAndLogPeriods): number {
  const later = summary.runs.filter(({ replica, fromMs }) => replica === run.replica && fromMs > run.fromMs);
  const isRunning = logs.some((log) => log.replica === run.replica && log.isRunning);
  if (later.length === 0 && isRunning) return Infinity;
  // Had it run for longer, it would have saved again, or the others would have seen it.
  const silentMs =
    Math.max(run.aliveMs, run.id === '' ? 0 : run.savedMs + idleSummarySaveIntervalMs) + lateMs;
  return Math.min(silentMs, ...later.map(({ fromMs }) => fromMs));
}

/**
 * The periods that logs cover for replicas that the summary does not know. Only the time that all their logs cover counts: before a pod
 * began, another one answered its share of the calls, and that log is gone.
 */
function seenByLogsAlone({ summary, logs }: StoredSummaryAndLogPeriods): readonly TimePeriod[] {
  const saving = summary.runs.filter(({ id }) => id !== '');
  const isKnown = (log: PeriodsCoveredByReplicaLog): boolean =>
    saving.some(({ replica }) => replica === log.replica);
  if (!logs.some((log) => log.isRunning && !isKnown(log))) return [];
  const always = [{ fromMs: 0, toMs: Infinity }];
  const missing = logs.flatMap(({ periods }) => subtractPeriods(always, periods));
  // The summary knows better whether the API server called, for as long as it was written.
  const summarised = saving.map(({ fromMs, savedMs }) => ({ fromMs, toMs: savedMs }));
  return subtractPeriods(always, [...missing, ...summarised]);
}

/** Whether the logs have every line that any replica wrote in a period. */
export function doLogsCoverWholePeriod(
  { summary, logs }: StoredSummaryAndLogPeriods,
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
