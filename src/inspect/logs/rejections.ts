/** Merges a logged rejection with the later lines that count its repeats, and words it for display. */
import { accountOf } from '../../core/holder/identity.ts';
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

/** Names a writer by its account, with its pod as a detail, as in `ops/janitor (pod audit-1-gd9vh)`. */
export function describeWriter({
  pod,
  requester,
}: {
  readonly pod: string | null;
  readonly requester: string | null;
}): string {
  const account = accountOf(requester ?? '');
  if (pod === null) return account;
  return account === '' ? `pod ${pod}` : `${account} (pod ${pod})`;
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
