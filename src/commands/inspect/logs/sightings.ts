/**
 * Works out from lockwarden's log who held a lock when. The log has the writes that were allowed, but the API server may have failed to
 * store some of them. All log records passed in must be about one lock. Pure.
 */
import type { LoggedHolderChange, LockLogEntry } from './entry.ts';
import { isFromAuditLogReplay } from './rejections.ts';

export interface LoggedHolderAtTime {
  readonly atMs: number;
  readonly holder: string | null;
  /** The pod and user whose write gave the lock to this holder, or freed it. Absent if the line only shows who held the lock. */
  readonly by?: { readonly pod: string | null; readonly requester: string | null };
}

/** One logged write to the lock. `record.holder` is the holder before the write. */
interface Step {
  readonly atMs: number;
  readonly record: LockLogEntry['record'];
  /** The lock's holder after this logged write; null if the write freed the lock. Absent if the holder did not change. */
  readonly newHolder?: string | null;
}

/** LIMIT: logged writes less than this far apart count as concurrent, as the API server waits no longer for the webhook. */
export const concurrentWriteWindowMs = 2_000;
/**
 * LIMIT: a change of holder from a watch and one from the log count as the same if they are less than this far apart. Clock skew in a
 * cluster is smaller, and watch events arrive within a second.
 */
const duplicateMs = 5_000;
/**
 * The ids of the rules against taking a lock after its deletion. In the log record of such a violation, `holder` is the last holder of the
 * deleted lock.
 */
const clausesAfterDeletion = ['C3', 'U3'];
const holderTransitions = ['create-held', 'acquire', 'takeover', 'release', 'delete'];

/** The moments at which the log shows the holder, in order. `lastHolder` is the holder after the last record, if known. */
export function loggedHoldersOverTime(
  entries: readonly LockLogEntry[],
  lastHolder?: string | null,
): readonly LoggedHolderAtTime[] {
  return withoutLostRaces(stepsOf(entries), lastHolder).flatMap(({ atMs, record, newHolder }) => {
    const before = { atMs, holder: record.holder };
    const by = { pod: record.pod, requester: record.requester || null };
    return newHolder === undefined ? before : [before, { atMs, holder: newHolder, by }];
  });
}

/**
 * Drops the logged creations of a lock that then failed, and sorts the log records by time. Admission runs before the API server finds that
 * a name is taken, and each attempt has its own uid. So a creation has failed if later lines show only other uids, or if the lock was held
 * at the time.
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

/** Whether two candidates tried to create the lock at the same moment. Either may have won, so both log records are kept. */
function isRivalCreation(first: LoggedHolderChange, other: LockLogEntry): boolean {
  const isRival = other.kind === 'change' && other.record.newHolder !== first.record.newHolder;
  return isRival && first.record.operation === 'CREATE' && other.atMs - first.atMs < concurrentWriteWindowMs;
}

/** Whether the log already has a change of holder that a watch has shown, and that happened at any time since `fromMs`. */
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
    // A violating write that was allowed has changed the lock. Skip it here if that change of holder has its own log line.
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
 * Drops the logged changes of holder that lost a race. Candidates that write at the same moment are all allowed and logged, but only one
 * write is stored. The next known holder shows the winner; if there is none, all are kept.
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
