/**
 * Reads the summary, a ConfigMap in which replicas save the violations and lost leaders that they have seen, and takes from it what the
 * pods' logs do not have any more.
 */
import type { KubeClient } from '../../../api-server/client.ts';
import { nullOnErrorKind } from '../../../api-server/errors.ts';
import { enforcementActions } from '../../../core/reasons.ts';
import {
  parseLockLossWithFacts,
  type LockLossWithFacts,
} from '../../../reports/diagnosis/incident-record.ts';
import type { ReportTimeCoverage, TimePeriod } from '../../../reports/records/coverage.ts';
import {
  emptyReplicaActivitySummary,
  parseReplicaActivitySummary,
  summaryConfigMapName,
  summaryConfigMapRef,
  violationRowKeyOf,
  type ReplicaActivitySummary,
  periodOfWriteCounts,
  type WriteCountsOverTime,
  type WriteCountInPeriod,
} from '../../../stored/summary.ts';
import { readObjectIfPermitted } from '../cluster/installation.ts';
import { listReplicaPods, type ClientAndNamespaces } from '../cluster/read.ts';
import {
  logEntryDeduplicationKey,
  parseLoggedViolation,
  type LockLogEntry,
  type LoggedViolation,
} from './entry.ts';
import {
  readPeriodsCoveredByReplicaLog,
  replicaPodOf,
  type PeriodsCoveredByReplicaLog,
} from './log-periods.ts';
import { doLogsCoverWholePeriod, logCoverageOfPeriod } from './period-seen.ts';

export interface SummaryConfigMapReadResult {
  /** The records saved in the ConfigMap `lockwarden-summary`. Empty if that ConfigMap is missing, damaged or unreadable. */
  readonly summary: ReplicaActivitySummary;
  readonly isFound: boolean;
  readonly caveats: readonly string[];
}

export const summaryConfigMapNotFound: SummaryConfigMapReadResult = {
  summary: emptyReplicaActivitySummary(),
  isFound: false,
  caveats: [],
};

/** @throws KubeError if the API server does not answer */
export async function readSummaryConfigMap(
  client: KubeClient,
  ownNamespace: string,
): Promise<SummaryConfigMapReadResult> {
  const read = await readObjectIfPermitted(client, summaryConfigMapRef(ownNamespace));
  if (read.kind === 'missing') return summaryConfigMapNotFound;
  const summary = read.kind === 'found' ? parseReplicaActivitySummary(read.object) : null;
  if (summary !== null) return { summary, isFound: true, caveats: [] };
  const why = read.kind === 'unread' ? read.why : `the ConfigMap ${summaryConfigMapName} is damaged`;
  return { ...summaryConfigMapNotFound, caveats: [`the records of earlier pods were not read: ${why}`] };
}

export interface StoredLockLosses {
  /** The most recent losses of each lock's leader, as saved by the replicas. The replicas' logs may report the same losses. */
  readonly observed: readonly LockLossWithFacts[];
  /** The part of the period for which every loss of a leader is on record, in the summary ConfigMap or in lockwarden's logs. */
  readonly coverage: ReportTimeCoverage;
  readonly isFound: boolean;
  readonly caveats: readonly string[];
}

/**
 * Reads the losses of leaders that replicas have saved in the summary ConfigMap, for a command that has already read the logs of
 * lockwarden's pods.
 *
 * @throws KubeError if the API server does not answer
 */
export async function readStoredLockLosses(
  { client, namespace, ownNamespace }: Omit<ClientAndNamespaces, 'clock'>,
  { fromMs, toMs: nowMs }: TimePeriod,
): Promise<StoredLockLosses> {
  const { summary, isFound, caveats } = await readSummaryConfigMap(client, ownNamespace);
  const pods = (await listReplicaPods(client, ownNamespace).catch(nullOnErrorKind('forbidden'))) ?? [];
  const logs = await Promise.all(
    pods.map((pod) => readPeriodsCoveredByReplicaLog(client, replicaPodOf(pod, ownNamespace), true)),
  );
  return {
    observed: summary.incidents.flatMap(({ observed }) => parseLockLossWithFacts(observed) ?? []),
    coverage: logCoverageOfPeriod({ summary, logs }, { fromMs, nowMs, namespace, of: 'incidents' }),
    isFound,
    caveats,
  };
}

/**
 * Compares the records in the replicas' logs with the counts in the summary ConfigMap, so that no write is counted twice. In doubt, a write
 * is assumed to be in both.
 */
export class SummaryConfigMapAndLogDeduplicator {
  readonly #summary: ReplicaActivitySummary;
  readonly #fromMs: number;
  /**
   * For each kind of violation that the summary ConfigMap counts: when the first violating write happened, and the log records whose writes
   * are already included in the ConfigMap's count.
   */
  readonly #rows: ReadonlyMap<
    string,
    { readonly firstMs: number; readonly logged: Map<string, WriteCountInPeriod> }
  >;

  constructor(summary: ReplicaActivitySummary, fromMs: number | null) {
    this.#summary = summary;
    this.#fromMs = fromMs ?? 0;
    this.#rows = new Map(
      summary.violations.map(({ record, tally }) => [
        violationRowKeyOf(record),
        { firstMs: tally[0]?.[0] ?? 0, logged: new Map() },
      ]),
    );
  }

  /** Call this for every logged violation, so that its writes are not reported again from the summary ConfigMap. */
  addLogged(entry: LoggedViolation): void {
    const row = this.#rows.get(violationRowKeyOf(entry.record));
    if (row === undefined || entry.record.dryRun || entry.lastMs < Math.max(row.firstMs, this.#fromMs))
      return;
    const saved = this.#savedPeriodOf(entry);
    if (saved === null) return;
    // A log line that sums up repeated writes may begin before or end after the period that the replica has saved in the summary ConfigMap.
    // Only the line's first and last write have known times, so at most those two are treated as missing from the ConfigMap.
    const unsaved = Number(entry.atMs < saved.fromMs) + Number(entry.lastMs > saved.toMs);
    row.logged.set(logEntryDeduplicationKey(entry), [entry.atMs, entry.lastMs, entry.record.count - unsaved]);
  }

  /** Whether a logged change of holder is already included in the counts of the summary ConfigMap. */
  hasChange(entry: LockLogEntry): boolean {
    return this.#savedPeriodOf(entry) !== null;
  }

  /** The number of changes of holder in the summary ConfigMap that certainly fall into the requested period. */
  changesIn(namespace: string | null): number {
    const rows = this.#summary.changes.filter((row) => namespace === null || row.namespace === namespace);
    return countOf(rows.flatMap(({ tally }) => tally).filter(([fromMs]) => fromMs >= this.#fromMs));
  }

  /**
   * The violations that only the summary ConfigMap still has: one record for each kind of violation with writes that are not in the logs.
   * Each has the fields of the first such violation.
   */
  rejections(logs: readonly PeriodsCoveredByReplicaLog[]): readonly LoggedViolation[] {
    return this.#summary.violations.flatMap(({ record, tally }) => {
      const parts = tally.filter(([, toMs]) => toMs >= this.#fromMs);
      const logged = [...(this.#rows.get(violationRowKeyOf(record))?.logged.values() ?? [])];
      const count = countOf(parts) - countOf(logged);
      const period = periodOfWriteCounts(parts);
      const asked = { ...period, fromMs: Math.max(period.fromMs, this.#fromMs) };
      // If the logs cover the whole period, ignore the count in the summary ConfigMap. The logs have more exact times, and will report the
      // repeats that are not logged yet.
      if (
        count <= 0 ||
        (logged.length > 0 && doLogsCoverWholePeriod({ summary: this.#summary, logs }, asked))
      )
        return [];
      const { fromMs, toMs } = periodOfWriteCounts(beforeLogged(parts, logged));
      const [firstSeen, lastSeen] = [fromMs, toMs].map((ms) => new Date(ms).toISOString());
      const enforcement = enforcementActions.find((each) => each === record.enforcement) ?? 'Audit';
      return parseLoggedViolation({ ...record, count, firstSeen, lastSeen }, enforcement, null) ?? [];
    });
  }

  #savedPeriodOf({ record, atMs, lastMs }: LockLogEntry): TimePeriod | null {
    const run = this.#summary.runs.find(
      ({ id, replica, fromMs, savedMs }) =>
        id !== '' && replica === record.instance && lastMs >= fromMs && atMs <= savedMs,
    );
    return run === undefined ? null : { fromMs: run.fromMs, toMs: run.savedMs };
  }
}

/** The summary ConfigMap counts violating writes in time buckets (`parts`). Drops the newest buckets if the logs have all their writes. */
function beforeLogged(parts: WriteCountsOverTime, logged: WriteCountsOverTime): WriteCountsOverTime {
  const loggedFromMs = logged.reduce((first, [fromMs]) => Math.min(first, fromMs), Infinity);
  const before = parts.filter(([fromMs]) => fromMs < loggedFromMs);
  return countOf(parts) - countOf(before) <= countOf(logged) ? before : parts;
}

function countOf(tally: WriteCountsOverTime): number {
  return tally.reduce((sum, [, , count]) => sum + count, 0);
}
