/** Reads the ConfigMap `lockwarden-summary`, and takes from it what the pods' logs do not have any more. */
import type { KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import { enforcementActions } from '../../core/reasons.ts';
import * as incidents from '../../features/diagnosis/incident-record.ts';
import type { TimeCoverage, TimePeriod } from '../../features/summary/coverage.ts';
import * as stored from '../../features/summary/summary.ts';
import { summaryConfigMapName } from '../../webhook/replica/names.ts';
import { readIfPermitted } from '../cluster/installation.ts';
import { listReplicaPods, type ReadScope } from '../cluster/read.ts';
import { areLogsComplete, coverageOfCluster, type ReplicaLog } from './coverage.ts';
import { entryKey, parseLoggedViolation, type LockLogEntry, type LoggedViolation } from './entry.ts';
import { readLogPeriods, replicaPodOf } from './pod-logs.ts';

type Summary = stored.ActivitySummary;
type Buckets = stored.WriteTally;

interface Outcome {
  readonly isFound: boolean;
  readonly caveats: readonly string[];
}

export const noSummary = { summary: stored.emptySummary(), isFound: false, caveats: [] };

/** A missing, damaged or forbidden summary counts as empty. @throws KubeError */
export async function readSummary(
  client: KubeClient,
  namespace: string,
): Promise<Outcome & { summary: Summary }> {
  const read = await readIfPermitted(client, stored.summaryConfigMapRef(namespace));
  if (read.kind === 'missing') return noSummary;
  const summary = read.kind === 'found' && stored.parseSummary(read.object);
  if (summary) return { summary, isFound: true, caveats: [] };
  const why = read.kind === 'unread' ? read.why : `the ConfigMap ${summaryConfigMapName} is damaged`;
  return { ...noSummary, caveats: [`the records of earlier pods were not read: ${why}`] };
}

/** The latest losses of each lock, for a command that also reads the replicas' logs, which may report the same ones. @throws KubeError */
export async function readStoredLockLosses(
  { client, namespace, ownNamespace }: Omit<ReadScope, 'clock'>,
  { fromMs, toMs: nowMs }: TimePeriod,
): Promise<Outcome & { observed: incidents.LossWithFacts[]; coverage: TimeCoverage }> {
  const { summary, ...outcome } = await readSummary(client, ownNamespace);
  const pods = (await listReplicaPods(client, ownNamespace).catch(nullOnErrorKind('forbidden'))) ?? [];
  const logs = await Promise.all(
    pods.map((pod) => readLogPeriods(client, replicaPodOf(pod, ownNamespace), true)),
  );
  return {
    ...outcome,
    observed: summary.incidents.flatMap(({ observed }) => incidents.parseLossWithFacts(observed) ?? []),
    coverage: coverageOfCluster({ summary, logs }, { fromMs, nowMs, namespace, of: 'incidents' }),
  };
}

/** Finds the writes that both the logs and the summary have, so that none is counted twice. In doubt, a write is in both. */
export class SummaryOverlap {
  readonly #summary: Summary;
  readonly #fromMs: number;
  /** For each row of violations in the summary: the time of its first write, and the logged entries that it already counts. */
  readonly #rows = new Map<string, { firstMs: number; logged: Map<string, stored.TallyBucket> }>();

  constructor(summary: Summary, fromMs: number | null) {
    this.#summary = summary;
    this.#fromMs = fromMs ?? 0;
    for (const { record, tally } of summary.violations)
      this.#rows.set(stored.violationRowKeyOf(record), { firstMs: tally[0]?.[0] ?? 0, logged: new Map() });
  }

  addLogged(entry: LoggedViolation): void {
    const { record, atMs, lastMs } = entry;
    const row = this.#rows.get(stored.violationRowKeyOf(record));
    if (!row || record.dryRun || lastMs < Math.max(row.firstMs, this.#fromMs)) return;
    const run = this.runThatSaved(entry);
    if (!run) return;
    // A line that sums up repeats may begin before or end after what the run has saved. Only its first and last write have known times, so
    // at most those two count as unsaved.
    const unsaved = Number(atMs < run.fromMs) + Number(lastMs > run.savedMs);
    row.logged.set(entryKey(entry), [atMs, lastMs, record.count - unsaved]);
  }

  runThatSaved({ record, atMs, lastMs }: LockLogEntry): stored.ReplicaRun | undefined {
    return this.#summary.runs.find(
      (run) =>
        run.id !== '' && run.replica === record.instance && lastMs >= run.fromMs && atMs <= run.savedMs,
    );
  }

  /** The number of saved changes of holder that certainly fall into the period. */
  changesIn(namespace: string | null): number {
    const rows = this.#summary.changes.filter((row) => namespace === null || row.namespace === namespace);
    return total(rows.flatMap(({ tally }) => tally).filter(([fromMs]) => fromMs >= this.#fromMs));
  }

  /** One entry for each row of the summary with writes that the logs lack. It has the fields of the row's first violation. */
  unlogged(logs: readonly ReplicaLog[]): readonly LoggedViolation[] {
    const summary = this.#summary;
    return summary.violations.flatMap(({ record, tally }) => {
      const saved = tally.filter(([, toMs]) => toMs >= this.#fromMs);
      const logged = [...(this.#rows.get(stored.violationRowKeyOf(record))?.logged.values() ?? [])];
      const count = total(saved) - total(logged);
      if (count <= 0) return [];
      // Complete logs win: they have exact times, and will report the repeats that are not logged yet.
      const period = stored.tallyPeriodOf(saved);
      const asked = { ...period, fromMs: Math.max(period.fromMs, this.#fromMs) };
      if (logged.length > 0 && areLogsComplete({ summary, logs }, asked)) return [];

      const { fromMs, toMs } = stored.tallyPeriodOf(withoutLogged(saved, logged));
      const [firstSeen, lastSeen] = [fromMs, toMs].map((ms) => new Date(ms).toISOString());
      const enforcement = enforcementActions.find((each) => each === record.enforcement) ?? 'Audit';
      return parseLoggedViolation({ ...record, count, firstSeen, lastSeen }, enforcement, null) ?? [];
    });
  }
}

/** Drops the newest buckets of time if the logs have all their writes. */
function withoutLogged(saved: Buckets, logged: Buckets): Buckets {
  const loggedFromMs = logged.reduce((first, [fromMs]) => Math.min(first, fromMs), Infinity);
  const before = saved.filter(([fromMs]) => fromMs < loggedFromMs);
  return total(saved) - total(before) <= total(logged) ? before : saved;
}

function total(buckets: Buckets): number {
  return buckets.reduce((sum, [, , count]) => sum + count, 0);
}
