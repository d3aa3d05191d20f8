/** Builds the data of a replay report. Pure. */
import type { LockLossIncident } from '../../reports/diagnosis/incident.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import type { AuditLogReadStatistics } from './audit-reader.ts';
import type { PastWriteChecker } from './history.ts';
import { caveatsOfAuditLog } from './caveats.ts';
import type { PastViolationRecord } from './past-records.ts';

export interface ReplayReport {
  readonly source: {
    readonly files: readonly string[];
    readonly lines: number;
    /** The times of the first and last write to a lock, in RFC 3339; null if there were none. */
    readonly from: string | null;
    readonly to: string | null;
  };
  /** The policies used; empty: only the built-in defaults. */
  readonly policies: readonly string[];
  /** The number of judged writes. `wouldBe` counts each violating write once, by its most severe violation. */
  readonly judged: number;
  readonly wouldBe: { readonly refused: number; readonly warned: number; readonly recorded: number };
  readonly dryRuns: number;
  /** Late writes of old leaders that fences rejected, warned about or recorded. */
  readonly fenced: number;
  /** Writes to locks that were not judged, by reason. */
  readonly notJudged: PastWriteChecker['notJudged'] &
    AuditLogReadStatistics['failed'] & { readonly withoutObjects: number };
  /** Skipped lines and events, by reason. */
  readonly left: AuditLogReadStatistics['skipped'];
  /** Caveats about missing or skipped input. */
  readonly limits: readonly string[];
  /** Records dropped at the size limit. The counts above include their writes. */
  readonly droppedRecords: number;
  readonly records: readonly PastViolationRecord[];
  /** The leaders that were lost in that time, and why. */
  readonly incidents?: readonly LockLossIncident[];
}

export function replayReport(
  history: PastWriteChecker,
  files: readonly string[],
  read: AuditLogReadStatistics,
): ReplayReport {
  const { options, counts, notJudged, records, span } = history;
  const withoutObjects = [...read.withoutObjects.values()].reduce((sum, count) => sum + count, 0);
  return {
    source: { files, lines: read.lines, from: instantOf(span.from), to: instantOf(span.to) },
    policies: [...options.store.policies].map(({ ref }) => describePolicy(ref)),
    judged: counts.judged,
    wouldBe: { refused: records.writes.Deny, warned: records.writes.Warn, recorded: records.writes.Audit },
    dryRuns: counts.dryRuns,
    fenced: read.fenced,
    notJudged: { ...notJudged, withoutObjects, ...read.failed },
    left: read.skipped,
    limits: caveatsOfAuditLog(read, history),
    droppedRecords: records.dropped.records,
    records: records.list(),
  };
}

function instantOf(ms: number | null): string | null {
  return ms === null ? null : new Date(ms).toISOString();
}
