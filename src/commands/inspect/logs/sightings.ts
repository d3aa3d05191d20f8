/**
 * Reads who held a lock from lockwarden's log. The log has the writes that were allowed, and the API server may have failed to store one.
 * All entries must be about one lock. Pure.
 */
import type { LoggedHolderChange, LockLogEntry } from './entry.ts';
import { isFromAuditLogReplay } from './rejections.ts';

export interface HolderSighting {
  readonly atMs: number;
  readonly holder: string | null;
  /** The write that gave the lock to this holder, or freed it. Absent if a line only shows who had the lock. */
  readonly by?: { readonly pod: string | null; readonly requester: string | null };
}

/** One write. `record.holder` held the lock before it. */
interface Step {
  readonly atMs: number;
  readonly record: LockLogEntry['record'];
  /** The holder after the write. Absent if the holder did not change. */
  readonly newHolder?: string | null;
}

/** LIMIT: the API server waits no longer for a review. */
export const concurrentWriteWindowMs = 2_000;
/** LIMIT: clock skew in a cluster is smaller, and watch events arrive within a second. */
const duplicateMs = 5_000;
/** In records of these rules (a takeover after a deletion), `holder` is that of the deleted lock. */
const clausesAfterDeletion = ['C3', 'U3'];
const holderTransitions = ['create-held', 'acquire', 'takeover', 'release', 'delete'];

/** Who held the lock when, in time order. `lastHolder` has the lock after all entries, if that is known. */
export function holderSightingsInLog(
  entries: readonly LockLogEntry[],
  lastHolder?: string | null,
): readonly HolderSighting[] {
  return withoutLostRaces(stepsOf(entries), lastHolder).flatMap(({ atMs, record, newHolder }) => {
    const before = { atMs, holder: record.holder };
    const by = { pod: record.pod, requester: record.requester || null };
    return newHolder === undefined ? before : [before, { atMs, holder: newHolder, by }];
  });
}

/**
 * Admission runs before the API server finds that a name is taken, so a replica may log creations that then fail. Each attempt has its own
 * uid. A creation has failed if later lines are only about other objects, or if the lock was held. The result is in time order.
 */
export function withoutFailedLockCreations(entries: readonly LockLogEntry[]): readonly LockLogEntry[] {
  const sorted = entries.toSorted((a, b) => a.atMs - b.atMs);
  const showsObject = ({ record }: LockLogEntry): boolean =>
    record.operation !== 'CREATE' && record.lockUid !== '';
  const storedUids = new Set(sorted.filter(showsObject).map(({ record }) => record.lockUid));
  const lastShown = sorted.findLastIndex(showsObject);
  let last: LoggedHolderChange | undefined;
  return sorted.filter((entry, index) => {
    const { operation, lockUid } = entry.record;
    if (operation === 'CREATE' && !storedUids.has(lockUid)) {
      if (lockUid !== '' && index < lastShown) return false;
      if (last?.record.newHolder != null && !isRivalCreation(last, entry)) return false;
    }
    if (entry.kind === 'change') last = entry;
    return true;
  });
}

/** Either of two candidates that create a lock at the same moment may have won. */
function isRivalCreation(first: LoggedHolderChange, other: LockLogEntry): boolean {
  const isRival = other.kind === 'change' && other.record.newHolder !== first.record.newHolder;
  return isRival && first.record.operation === 'CREATE' && other.atMs - first.atMs < concurrentWriteWindowMs;
}

/** Whether `entries` have a change that a watch has shown. It may have happened at any time since `fromMs`. */
export function isHolderChangeLogged(
  entries: readonly LockLogEntry[],
  change: LoggedHolderChange,
  fromMs = change.atMs,
): boolean {
  return entries.some(
    ({ kind, atMs, record }) =>
      atMs > fromMs - duplicateMs &&
      atMs < change.atMs + duplicateMs &&
      kind === 'change' &&
      record.newHolder === change.record.newHolder,
  );
}

function stepsOf(entries: readonly LockLogEntry[]): readonly Step[] {
  const changes = entries.filter(({ kind }) => kind === 'change');
  const loggedChanges = new Set(changes.map(({ record }) => record.reviewUid));
  const steps = entries.flatMap(({ kind, atMs, lastMs, record }): Step[] => {
    if (kind === 'change') return [{ atMs, record, newHolder: record.newHolder }];
    // A violation that was allowed changed the lock. It is skipped if that change has its own log line.
    const isStored = (record.enforcement !== 'Deny' || isFromAuditLogReplay(record)) && !record.dryRun;
    if (isStored && holderTransitions.includes(record.transition))
      return loggedChanges.has(record.reviewUid) ? [] : [{ atMs, record, newHolder: record.wouldBeHolder }];
    if (clausesAfterDeletion.includes(record.rule)) return [];
    const times = lastMs > atMs && record.enforcement === 'Deny' ? [atMs, lastMs] : [atMs];
    return times.map((ms) => ({ atMs: ms, record }));
  });
  return steps.sort((a, b) => a.atMs - b.atMs);
}

/**
 * Candidates that write at the same moment are all allowed and logged, but only one write is stored. The next known holder shows which.
 * Without that evidence, all are kept.
 */
function withoutLostRaces(steps: readonly Step[], lastHolder?: string | null): readonly Step[] {
  const races: [Step, ...Step[]][] = [];
  for (const step of steps) {
    const race = races.at(-1);
    if (race !== undefined && areRacing(race[0], step)) race.push(step);
    else races.push([step]);
  }
  return races.flatMap((race, index) => {
    const later = races[index + 1]?.[0].record;
    const winner = later === undefined ? lastHolder : later.holder;
    return race.find(({ newHolder }) => newHolder === winner) ?? race;
  });
}

function areRacing(first: Step, other: Step): boolean {
  const areChanges = first.newHolder !== undefined && other.newHolder !== undefined;
  return (
    areChanges &&
    first.record.holder === other.record.holder &&
    other.atMs - first.atMs < concurrentWriteWindowMs
  );
}
