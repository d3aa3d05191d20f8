/**
 * Finds the writes that are both in the logs and in the summary (the ConfigMap in which replicas count violations), so that none is counted
 * twice. In doubt, a write is taken to be in both. Pure.
 */
import { enforcementActions } from '../../core/reasons.ts';
import * as stored from '../../features/summary/summary.ts';
import { mergeViolationRows } from '../../features/summary/rows.ts';
import { identityKeys, severalIdentities } from '../../webhook/log/identities.ts';
import { writerKeyOf } from '../../webhook/log/writer-key.ts';
import type { AskedPeriod } from './asked-period.ts';
import { areLogsComplete, hasSaved, type ReplicaLog } from './coverage.ts';
import { entryKey, parseLoggedViolation, type LockLogEntry, type LoggedViolation } from './entry.ts';

type Row = stored.ActivitySummary['violations'][number];
type Buckets = stored.WriteTally;

/** A log line whose writes the summary has too: at most as many as `bucket` counts, and at least `countMin`. */
interface SavedLine {
  readonly rowKey: string;
  readonly bucket: stored.TallyBucket;
  readonly countMin: number;
}

interface Writer {
  readonly rows: readonly Row[];
  /** The time of its first write in the summary. */
  readonly firstMs: number;
  readonly lines: Map<string, SavedLine>;
}

/** A row of the summary, with the number of its writes that the logs lack. */
interface Unlogged extends Row {
  readonly count: number;
}

export class SummaryOverlap {
  readonly #summary: stored.ActivitySummary;
  readonly #fromMs: number;
  readonly #toMs: number;
  readonly #writers = new Map<string, Writer>();

  constructor(summary: stored.ActivitySummary, { fromMs, toMs }: Pick<AskedPeriod, 'fromMs' | 'toMs'>) {
    this.#summary = summary;
    this.#fromMs = fromMs ?? 0;
    this.#toMs = toMs ?? Infinity;
    for (const [key, all] of Map.groupBy(summary.violations, ({ record }) => writerKeyOf(record))) {
      const firstMs = Math.min(...all.map(({ tally }) => stored.tallyPeriodOf(tally).fromMs));
      const byKey = Map.groupBy(all, ({ record }) => stored.violationRowKeyOf(record));
      const rows = [...byKey.values()].map((same) => same.reduce(mergeViolationRows));
      this.#writers.set(key, { rows, firstMs, lines: new Map() });
    }
  }

  /** Notes a logged violation, if the summary may count its writes too. */
  addLogged(entry: LoggedViolation): void {
    if (this.#writers.size === 0) return;
    const { record, atMs, lastMs } = entry;
    const writer = this.#writers.get(writerKeyOf(record));
    if (!writer || record.dryRun || lastMs < Math.max(writer.firstMs, this.#fromMs)) return;
    const run = this.runThatSaved(entry);
    if (!run) return;
    // A line that sums up repeats may begin before or end after what the run has saved. Only its first and last write have known times.
    const unsavedEnds = Number(atMs < run.fromMs) + Number(lastMs > run.savedMs);
    const countMax = record.count - unsavedEnds;
    const isMixed = identityKeys.some((key) => record[key] === severalIdentities);
    const isWithinPeriod = atMs >= this.#fromMs && lastMs < this.#toMs;
    const savedMin = unsavedEnds === 0 || isMixed ? countMax : 2 - unsavedEnds;
    writer.lines.set(entryKey(entry), {
      rowKey: stored.violationRowKeyOf(record),
      bucket: [atMs, lastMs, countMax],
      countMin: isWithinPeriod ? savedMin : 1,
    });
  }

  /** The run of a replica whose saved counts cover some of an entry's time, if there is one. */
  runThatSaved({ record, atMs, lastMs }: LockLogEntry): stored.ReplicaRun | undefined {
    return this.#summary.runs.find(
      (run) =>
        hasSaved(run) && run.replica === record.instance && lastMs >= run.fromMs && atMs <= run.savedMs,
    );
  }

  /** The number of saved changes of holder that certainly fall into the period. */
  changesIn(namespace: string | null): number {
    const rows = this.#summary.changes.filter((row) => namespace === null || row.namespace === namespace);
    const buckets = rows.flatMap(({ tally }) => tally);
    return total(buckets.filter(([fromMs, toMs]) => fromMs >= this.#fromMs && toMs < this.#toMs));
  }

  /** One entry for each row of the summary with writes that the logs lack. It has the fields of the row's first violation. */
  unlogged(logs: readonly ReplicaLog[]): readonly LoggedViolation[] {
    const rows = [...this.#writers.values()].flatMap((writer) => this.#unloggedOf(writer, logs));
    return rows.flatMap(({ record, tally, count }) => {
      const { fromMs, toMs } = stored.tallyPeriodOf(tally);
      const [firstSeen, lastSeen] = [fromMs, toMs].map((ms) => new Date(ms).toISOString());
      const enforcement = enforcementActions.find((each) => each === record.enforcement) ?? 'Audit';
      return parseLoggedViolation({ ...record, count, firstSeen, lastSeen }, enforcement, null) ?? [];
    });
  }

  #unloggedOf({ rows, lines }: Writer, logs: readonly ReplicaLog[]): readonly Unlogged[] {
    const byRow = Map.groupBy(lines.values(), ({ rowKey }) => rowKey);
    const unlogged: Unlogged[] = [];
    /** Logged writes that another row counts than their own, because rows or lines were combined. */
    let strays = 0;
    for (const { record, tally } of rows) {
      const key = stored.violationRowKeyOf(record);
      const inPeriod = tally.filter(([fromMs, toMs]) => toMs >= this.#fromMs && fromMs < this.#toMs);
      // The last bucket may reach past the period, and then has the writes of later lines too.
      const endMs = Math.max(this.#toMs, ...inPeriod.map(([, toMs]) => toMs + 1));
      const own = (byRow.get(key) ?? []).filter(({ bucket: [fromMs] }) => fromMs < endMs);
      byRow.delete(key);
      const logged = own.map(({ bucket }) => bucket);
      strays += Math.max(0, own.reduce((sum, { countMin }) => sum + countMin, 0) - total(inPeriod));
      const saved = lines.size > 0 ? this.#withoutPartialFirstBucket(inPeriod, logs) : inPeriod;
      const count = total(saved) - total(logged);
      if (count > 0) unlogged.push({ record, tally: withoutLogged(saved, logged), count });
    }
    const rowless = [...byRow.values()].flat().map(({ bucket }) => bucket);
    strays += total(rowless.filter(([fromMs]) => fromMs < this.#toMs));
    if (strays === 0) return unlogged;
    const count = unlogged.reduce((sum, each) => sum + each.count, -strays);
    return count > 0 ? [{ ...(unlogged as Row[]).reduce(mergeViolationRows), count }] : [];
  }

  /**
   * Drops the first bucket if it begins before the period, and the logs are complete for its rest. It has writes that were not asked for,
   * and the logs tell better which those are.
   */
  #withoutPartialFirstBucket(saved: Buckets, logs: readonly ReplicaLog[]): Buckets {
    const [[fromMs, toMs] = [Infinity, Infinity], ...later] = saved;
    if (fromMs >= this.#fromMs) return saved;
    return areLogsComplete({ summary: this.#summary, logs }, { fromMs: this.#fromMs, toMs }) ? later : saved;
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
