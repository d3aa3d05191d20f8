/** Reads the summary of a cluster, and takes from it what the logs lack. */
import type { KubeClient } from '../../../api-server/client.ts';
import { nullOnErrorKind } from '../../../api-server/errors.ts';
import { enforcementActions } from '../../../core/reasons.ts';
import {
  parseLockLossWithFacts,
  type LockLossWithFacts,
} from '../../../reports/diagnosis/incident-record.ts';
import type { ReportTimeCoverage, TimePeriod } from '../../../reports/records/coverage.ts';
import {
  emptySummary,
  parseSummary,
  summaryConfigMapName,
  summaryConfigMapRef,
  violationKey,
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
  /** The summary that replicas keep in the cluster. Empty unless it was found. */
  readonly summary: ReplicaActivitySummary;
  readonly isFound: boolean;
  readonly caveats: readonly string[];
}

export const summaryConfigMapNotFound: SummaryConfigMapReadResult = {
  summary: emptySummary(),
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
  const summary = read.kind === 'found' ? parseSummary(read.object) : null;
  if (summary !== null) return { summary, isFound: true, caveats: [] };
  const why = read.kind === 'unread' ? read.why : `the ConfigMap ${summaryConfigMapName} is damaged`;
  return { ...summaryConfigMapNotFound, caveats: [`the records of earlier pods were not read: ${why}`] };
}

export interface StoredLockLosses {
  /** The last incidents of every lock. The logs may have the same ones. */
  readonly observed: readonly LockLossWithFacts[];
  /** The part of the period that the summary and the current and previous logs of lockwarden's pods cover. */
  readonly coverage: ReportTimeCoverage;
  readonly isFound: boolean;
  readonly caveats: readonly string[];
}

/**
 * Reads the incidents in the summary, for a command that has read the logs of lockwarden's pods itself.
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

/** Compares the entries of logs with the summary, so that no write counts twice. In doubt, a write counts as one that both have. */
export class SummaryAndLogDeduplicator {
  readonly #summary: ReplicaActivitySummary;
  readonly #fromMs: number;
  /** By the key of each row: its first time, and the log entries that it has counted too. */
  readonly #rows: ReadonlyMap<
    string,
    { readonly firstMs: number; readonly logged: Map<string, WriteCountInPeriod> }
  >;

  constructor(summary: ReplicaActivitySummary, fromMs: number | null) {
    this.#summary = summary;
    this.#fromMs = fromMs ?? 0;
    this.#rows = new Map(
      summary.violations.map(({ record, tally }) => [
        violationKey(record),
        { firstMs: tally[0]?.[0] ?? 0, logged: new Map() },
      ]),
    );
  }

  /** Notes a rejection from the logs, so that the summary does not count it again. Call it for every one. */
  addLogged(entry: LoggedViolation): void {
    const row = this.#rows.get(violationKey(entry.record));
    if (row === undefined || entry.record.dryRun || entry.lastMs < Math.max(row.firstMs, this.#fromMs))
      return;
    const saved = this.#savedPeriodOf(entry);
    if (saved === null) return;
    // A line for repeated writes may reach beyond a save. Only its first and its last write have a known time.
    const unsaved = Number(entry.atMs < saved.fromMs) + Number(entry.lastMs > saved.toMs);
    row.logged.set(logEntryDeduplicationKey(entry), [entry.atMs, entry.lastMs, entry.record.count - unsaved]);
  }

  /** Whether the summary has counted this change of holder. */
  hasChange(entry: LockLogEntry): boolean {
    return this.#savedPeriodOf(entry) !== null;
  }

  /** The changes of holder that certainly fall into the period. */
  changesIn(namespace: string | null): number {
    const rows = this.#summary.changes.filter((row) => namespace === null || row.namespace === namespace);
    return countOf(rows.flatMap(({ tally }) => tally).filter(([fromMs]) => fromMs >= this.#fromMs));
  }

  /** One rejection for each row with writes that the logs do not have. It has the fields of the row's first write. */
  rejections(logs: readonly PeriodsCoveredByReplicaLog[]): readonly LoggedViolation[] {
    return this.#summary.violations.flatMap(({ record, tally }) => {
      const parts = tally.filter(([, toMs]) => toMs >= this.#fromMs);
      const logged = [...(this.#rows.get(violationKey(record))?.logged.values() ?? [])];
      const count = countOf(parts) - countOf(logged);
      const period = periodOfWriteCounts(parts);
      const asked = { ...period, fromMs: Math.max(period.fromMs, this.#fromMs) };
      // Complete logs are more exact about times, and will report their pending repeats themselves.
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

/** Leaves out the newest parts if the logs have all their writes. */
function beforeLogged(parts: WriteCountsOverTime, logged: WriteCountsOverTime): WriteCountsOverTime {
  const loggedFromMs = logged.reduce((first, [fromMs]) => Math.min(first, fromMs), Infinity);
  const before = parts.filter(([fromMs]) => fromMs < loggedFromMs);
  return countOf(parts) - countOf(before) <= countOf(logged) ? before : parts;
}

function countOf(tally: WriteCountsOverTime): number {
  return tally.reduce((sum, [, , count]) => sum + count, 0);
}
