/** Merges each logged rejection with the later log lines that count its repeats, and formats rejections for display. */
import { asStringList } from '../../../core/locks/json.ts';
import { isSecondPodWithIdentityViolation } from '../../../reports/records/shared-identity.ts';
import { replicaNameInReplayRecords } from '../../history/past-records.ts';
import { mergeRecordCountsAndTimes } from '../../../reports/records/record.ts';
import { loggedLockKey, type LockLogEntry, type LoggedViolation } from './entry.ts';

/** The grouping key that a logged rejection shares with the later log lines that count its repeats. */
export function repeatedRejectionKey({ record, atMs }: LoggedViolation): string {
  const { reviewUid, instance, rule, reason } = record;
  return JSON.stringify([reviewUid || [loggedLockKey(record), atMs], instance, rule, reason]);
}

/** Merges each logged rejection with its repeats, keeping the first write's fields and the total count. Oldest first. */
export function mergeRepeatedRejections(entries: readonly LockLogEntry[]): readonly LoggedViolation[] {
  const rejections = entries.filter((entry) => entry.kind === 'rejection');
  const groups = [...Map.groupBy(rejections, repeatedRejectionKey).values()];
  return groups.map((group) => group.reduce(merge)).sort((a, b) => a.atMs - b.atMs);
}

function merge(a: LoggedViolation, b: LoggedViolation): LoggedViolation {
  const [first, later] = (a.atMs - b.atMs || a.record.count - b.record.count) <= 0 ? [a, b] : [b, a];
  return {
    ...first,
    lastMs: Math.max(a.lastMs, b.lastMs),
    record: mergeRecordCountsAndTimes(first.record, later.record),
  };
}

export function countViolatingWrites(rejections: readonly LoggedViolation[]): number {
  return rejections.reduce((sum, { record }) => sum + record.count, 0);
}

/** Whether a violation comes from `lockwarden replay`, which checks past writes. Such a write was not really rejected. */
export function isFromAuditLogReplay({ instance }: LoggedViolation['record']): boolean {
  return instance === replicaNameInReplayRecords;
}

export const outcomeLabelByEnforcement = { Deny: 'rejected', Warn: 'warned', Audit: 'recorded' } as const;
export const outcomeColorByEnforcement = { Deny: 'red', Warn: 'yellow', Audit: 'gray' } as const;

/** The outcome of a write that violated a rule, as text for display, such as `rejected` or `would have been warned`. */
export function violationOutcomeLabelOf({ record }: Pick<LoggedViolation, 'record'>): string {
  const outcome = `${isFromAuditLogReplay(record) ? 'would have been ' : ''}${outcomeLabelByEnforcement[record.enforcement]}`;
  return record.dryRun ? `${outcome} (dry run)` : outcome;
}

export function writerPodOrUsername({
  pod,
  requester,
}: Pick<LockLogEntry['record'], 'pod' | 'requester'>): string {
  return pod ?? shortUsername(requester);
}

/** Shortens `system:serviceaccount:NS:NAME` to `serviceaccount NS/NAME`. */
export function shortUsername(requester: string): string {
  return requester.replace(/^system:serviceaccount:([^:]+):/, 'serviceaccount $1/');
}

/**
 * Whether a log record rejects a second pod that uses the holder's identity. Secondary violations count too: such a pod also tries to
 * release the lock when it gives up, and that record may name another rule first.
 */
export function isDuplicateIdentityRejection(record: LoggedViolation['record']): boolean {
  const isAlso =
    record.alsoViolated.includes('DuplicateIdentity') &&
    !asStringList(record.neverRefusedFor).includes('DuplicateIdentity');
  return isSecondPodWithIdentityViolation(record) || (record.enforcement === 'Deny' && isAlso);
}
