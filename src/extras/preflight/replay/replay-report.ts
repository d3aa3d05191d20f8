/** Builds the report of `lockwarden replay`. Pure. */
import type { LockLossIncident } from '../../diagnosis/incidents/incident.ts';
import { describePolicy } from '../../../policy/policy-ref.ts';
import type { AuditLogCounts } from '../../audit-logs/audit-reader.ts';
import type { PastWriteChecker } from '../past-writes/past-write-checker.ts';
import { auditLogCaveats } from '../past-writes/caveats.ts';
import type { PastViolationRecord } from '../past-writes/past-records.ts';

export interface ReplayReport {
  readonly source: {
    readonly files: readonly string[];
    readonly lines: number;
    /** The first and last write to a lock, in RFC 3339. Null if the log has none. */
    readonly from: string | null;
    readonly to: string | null;
  };
  /** The policies that the writes were checked against. Empty if only the built-in defaults applied. */
  readonly policies: readonly string[];
  /** How many writes were checked. */
  readonly judged: number;
  readonly wouldBe: { readonly refused: number; readonly warned: number; readonly recorded: number };
  readonly dryRuns: number;
  /** How many writes by former leaders a fence has rejected, warned about or audited. */
  readonly fenced: number;
  readonly notJudged: PastWriteChecker['notJudged'] &
    AuditLogCounts['failed'] & { readonly withoutObjects: number };
  /** The skipped lines and events, by reason. */
  readonly left: AuditLogCounts['skipped'];
  /** Warnings about missing or skipped input. */
  readonly limits: readonly string[];
  /** How many records were too many to keep. The totals still include their writes. */
  readonly droppedRecords: number;
  readonly records: readonly PastViolationRecord[];
  readonly incidents?: readonly LockLossIncident[];
}

export function replayReport(
  checker: PastWriteChecker,
  files: readonly string[],
  read: AuditLogCounts,
): ReplayReport {
  const { options, counts, notJudged, records, span } = checker;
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
    limits: auditLogCaveats(read, checker),
    droppedRecords: records.dropped.records,
    records: records.list(),
  };
}

function instantOf(ms: number | null): string | null {
  return ms === null ? null : new Date(ms).toISOString();
}
