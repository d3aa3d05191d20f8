/**
 * Reads lockwarden's records of a period from logs. For a cluster, it fills in what the logs have lost from the summary: the ConfigMap in
 * which replicas save counts of what they have seen.
 */
import { KubeError, nullOnKubeError } from '../../kube-client/errors.ts';
import { parseNamespace } from '../../webhook/replica/config.ts';
import type { LogLevel } from '../../webhook/log/log-level.ts';
import { clipPeriods, type TimeCoverage, type TimePeriod } from '../../features/summary/coverage.ts';
import { leasesOnlyPeriodsIn, type SummaryNote } from '../../features/summary/summary.ts';
import { kubeconfigOf, withKubeClient } from '../../inspect/cluster/reading/connect.ts';
import { isNamespaceMissing } from '../../inspect/cluster/reading/read.ts';
import { isInPeriod } from '../../inspect/logs/asked-period.ts';
import { LogCollector, type LogListeners } from '../../inspect/logs/collector.ts';
import type { LockLogEntry, LoggedViolation } from '../../inspect/logs/entry.ts';
import { goneLogsIn, type GoneLogs } from '../../inspect/logs/gone-logs.ts';
import type { ReportFilters } from '../../inspect/logs/saved-report.ts';
import { NoReplicasError, readLogs } from '../../inspect/logs/read.ts';
import {
  readsCluster,
  LogSession,
  type LogSourceOptions,
  type LogReaderIo,
} from '../../inspect/logs/source.ts';
import { SummaryOverlap } from '../../inspect/logs/overlap.ts';
import { noSummary, readPresentOutage, readSummary } from '../../inspect/logs/summary.ts';
import { readFenceNames } from '../../inspect/cluster/reading/fence-names.ts';

interface LogEntryListeners extends LogListeners {
  /** Whether the changes of holder are needed. The summary only counts them, so a time that only it covers is then a gap. */
  readonly needsChanges?: boolean;
  /** What the question is narrowed to. A saved report counts as seen only if it was not narrowed further. */
  readonly filters?: ReportFilters;
  /** The level that a log must have to count as seen. By default `info`, which has all violations. */
  readonly level?: LogLevel;
}

/** What reading a period gives besides the log entries, which go to the listeners. */
export interface PeriodReading {
  readonly coverage: TimeCoverage;
  /** The violations in all namespaces that only the summary still has. */
  readonly summarised: readonly LoggedViolation[];
  /** Null if no log of the period is gone, or files were read. */
  readonly goneLogs: GoneLogs | null;
  readonly notes: readonly SummaryNote[];
  /** The parts of the period in which ConfigMap and Endpoints locks were not checked. Without a summary, the logs must show a start. */
  readonly leasesOnly: readonly TimePeriod[];
  /** How many violations the logs have, before any filter by time or namespace. */
  readonly rejections: number;
  /** A lower bound on the changes of holder that were checked in the requested period and namespace. */
  readonly changes: number;
}

/**
 * Reads the records that `sources` names, and passes each log entry to the listeners.
 * @throws LockwardenError if there is neither a log nor a summary; KubeError if a request fails
 */
export async function readPeriod(
  sources: LogSourceOptions,
  io: LogReaderIo,
  listeners: LogEntryListeners,
): Promise<PeriodReading> {
  const session = new LogSession(sources, io);
  return readFrom(session, listeners).finally(() => session.close());
}

/**
 * Returns the namespace of `-n` if the cluster says that it does not exist, and otherwise null. Log files and `--server` may belong to any
 * cluster, so they always give null.
 */
export async function findMissingNamespace(sources: LogSourceOptions): Promise<string | null> {
  const { namespace } = sources;
  if (namespace === undefined || !readsCluster(sources)) return null;
  const isMissing = await withKubeClient(kubeconfigOf(sources), (client) =>
    isNamespaceMissing(client, namespace),
  );
  return isMissing ? namespace : null;
}

/** Whether the cluster has fences, or they cannot be listed. False for files or `--server`. */
export async function clusterMayHaveFences(sources: LogSourceOptions): Promise<boolean> {
  if (!readsCluster(sources)) return false;
  const fences = await withKubeClient(kubeconfigOf(sources), (client) =>
    nullOnKubeError(readFenceNames(client)),
  );
  return fences === null || fences.size > 0;
}

export function isLeftOutDryRun({ kind, record }: LockLogEntry, { dryRuns }: LogSourceOptions): boolean {
  return dryRuns === false && kind === 'rejection' && record.dryRun;
}

async function readFrom(
  session: LogSession,
  {
    onEntry,
    onLoss,
    skipsChanges = false,
    needsChanges = false,
    filters = {},
    level = 'info',
  }: LogEntryListeners,
): Promise<PeriodReading> {
  const { options: sources, io } = session;
  const { period } = sources;
  const namespace = sources.namespace ?? null;
  const { summary, isFound, caveats } = sources.cluster
    ? await readSummary(session.client, parseNamespace(sources.lockwardenNamespace))
    : noSummary;
  const outage =
    isFound && !needsChanges
      ? await readPresentOutage(session.client, sources.lockwardenNamespace, summary)
      : [];
  const overlap = new SummaryOverlap(summary, period);
  const changes = { logged: 0, unsaved: 0 };
  const count = (entry: LockLogEntry): void => {
    if (isLeftOutDryRun(entry, sources)) return;
    onEntry(entry);
    if (entry.kind === 'rejection') overlap.addLogged(entry);
    const isAsked = isInPeriod(entry, period) && (namespace === null || entry.record.namespace === namespace);
    if (entry.kind !== 'change' || !isAsked) return;
    changes.logged += 1;
    if (!overlap.runThatSaved(entry)) changes.unsaved += 1;
  };
  const collector = new LogCollector({ onEntry: count, onLoss, skipsChanges });

  const logs = await tryReadLogs(session, collector, { hasSummary: isFound });
  for (const caveat of caveats) io.onCaveat(caveat);
  const query = { ...period, namespace, level, wanted: { filters, needsChanges } };
  // A timeline draws no holder in a gap, and repeats change no holder.
  const repeats = needsChanges ? [] : collector.repeats.gaps(query);
  const coverage = collector.coverage(query, needsChanges ? noSummary.summary : summary, [
    ...outage,
    ...repeats,
  ]);
  const asked = { fromMs: period.fromMs ?? 0, toMs: period.toMs ?? Infinity };
  return {
    coverage,
    goneLogs: logs === 'unread' ? null : goneLogsIn(asked, collector.replicaLogs, summary.runs),
    leasesOnly: clipPeriods(coverage, isFound ? leasesOnlyPeriodsIn(summary) : collector.leasesOnly),
    summarised: overlap.unlogged(collector.replicaLogs),
    notes: summary.dropped,
    rejections: collector.rejections,
    changes: Math.max(changes.logged, changes.unsaved + overlap.changesIn(namespace)),
  };
}

/** Reads the logs. If there is a summary, the report can do without them. */
async function tryReadLogs(
  session: LogSession,
  collector: LogCollector,
  { hasSummary }: { readonly hasSummary: boolean },
): Promise<'read' | 'no pods' | 'unread'> {
  try {
    await readLogs(session, collector);
    return 'read';
  } catch (error) {
    if (!hasSummary || !(error instanceof NoReplicasError || error instanceof KubeError)) throw error;
    const why = error instanceof NoReplicasError ? 'lockwarden has no pod' : error.message;
    session.io.onCaveat(`only the summary was read, and no log: ${why}`);
    return error instanceof NoReplicasError ? 'no pods' : 'unread';
  }
}
