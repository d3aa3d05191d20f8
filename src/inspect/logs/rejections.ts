/** Merges a logged rejection with the later lines that count its repeats, and words it for display. */
import { asStringList } from '../../general/json.ts';
import { mergeRecords, replayReplicaName } from '../../webhook/log/record.ts';
import { isSecondPodViolation } from '../../symptoms/shared-identity.ts';
import { countWithNoun } from '../../text/print/words.ts';
import { loggedLockKey, type LockLogEntry, type LoggedViolation } from './entry.ts';

type Violation = LoggedViolation['record'];

/** The key that a rejection shares with its repeats. */
export function repeatKey({ record, atMs }: LoggedViolation): string {
  const { reviewUid, instance, rule, reason, holder, wouldBeHolder } = record;
  return JSON.stringify([
    reviewUid || [loggedLockKey(record), atMs],
    instance,
    rule,
    reason,
    holder,
    wouldBeHolder,
  ]);
}

/** Merges each rejection with its repeats, oldest first. It keeps the fields of the first write, and the total count. */
export function mergeRepeats(entries: readonly LockLogEntry[]): readonly LoggedViolation[] {
  const rejections = entries.filter((entry) => entry.kind === 'rejection');
  const groups = [...Map.groupBy(rejections, repeatKey).values()];
  return groups.map((group) => group.reduce(merge)).sort((a, b) => a.atMs - b.atMs);
}

function merge(a: LoggedViolation, b: LoggedViolation): LoggedViolation {
  const [first, later] = (a.atMs - b.atMs || a.record.count - b.record.count) <= 0 ? [a, b] : [b, a];
  const record = mergeRecords(first.record, later.record);
  return { ...first, lastMs: Math.max(a.lastMs, b.lastMs), record };
}

export function countWrites(rejections: readonly LoggedViolation[]): number {
  return rejections.reduce((sum, { record }) => sum + record.count, 0);
}

/**
 * Words the number of writes, as in `3 writes` or `about 30 writes and 1 dry run`. A count with repeats is not exact, because the API server
 * checks a write again if the holder has renewed meanwhile, and that looks like a repeat.
 */
export function describeCount(rejections: readonly LoggedViolation[], noun: string): string {
  const real = rejections.filter(({ record }) => !record.dryRun);
  const dry = countWrites(rejections) - countWrites(real);
  const about = real.some(({ record }) => record.count > 1 && !isReplayed(record)) ? 'about ' : '';
  const parts = [
    real.length > 0 && `${about}${countWithNoun(countWrites(real), noun)}`,
    dry > 0 && countWithNoun(dry, 'dry run'),
  ];
  return parts.filter(Boolean).join(' and ');
}

/** Whether `lockwarden replay` found the violation in an audit log. Such a write was not really rejected. */
export function isReplayed({ instance }: Violation): boolean {
  return instance === replayReplicaName;
}

export const outcomeLabels = { Deny: 'rejected', Warn: 'warned', Audit: 'recorded' } as const;
export const outcomeColors = { Deny: 'red', Warn: 'yellow', Audit: 'gray' } as const;

/** Words what happened to a write, as in `rejected` or `would have been warned`. */
export function describeOutcome({ record }: Pick<LoggedViolation, 'record'>): string {
  const outcome = `${isReplayed(record) ? 'would have been ' : ''}${outcomeLabels[record.enforcement]}`;
  return record.dryRun ? `${outcome} (dry run)` : outcome;
}

export function describeWriter({ pod, requester }: Pick<Violation, 'pod' | 'requester'>): string {
  return pod ?? shortUsername(requester);
}

/** Shortens `system:serviceaccount:NS:NAME` to `serviceaccount NS/NAME`. */
export function shortUsername(requester: string): string {
  return requester.replace(/^system:serviceaccount:([^:]+):/, 'serviceaccount $1/');
}

/**
 * Whether a second pod with the holder's identity was rejected. Secondary violations count too: such a pod also tries to release the lock
 * when it gives up, and that record may name another rule first.
 */
export function isDuplicateIdentityRejection(record: Violation): boolean {
  const isSecondary =
    record.alsoViolated.includes('DuplicateIdentity') &&
    !asStringList(record.neverRefusedFor).includes('DuplicateIdentity');
  return isSecondPodViolation(record) || (record.enforcement === 'Deny' && isSecondary);
}

/** The other user who had deleted or emptied the lock, if that is the only reason against a pod's write. */
export function userWhoFreedLock(
  { record, lastMs }: LoggedViolation,
  entries: readonly LockLogEntry[],
): string | null {
  if (record.reason !== 'PrematureRecreation' || record.alsoViolated.length > 0 || record.pod === null)
    return null;
  const [last] = entries
    .filter((each) => each.kind === 'change' && each.record.newHolder === null)
    .filter((each) => each.record.holder === record.holder && each.atMs <= lastMs)
    .sort((a, b) => b.atMs - a.atMs);
  const user = last?.record.requester ?? '';
  return user === '' || user === record.requester ? null : user;
}
