/**
 * Works out from the entries about one lock who held it when. The log has the writes that lockwarden allowed, but the API server may have
 * failed to store some of them. Pure.
 */
import { severalIdentities } from '../../webhook/log/identities.ts';
import type { LockLogEntry, LoggedHolderChange } from './entry.ts';
import { isReplayed } from './rejections.ts';

/** A moment at which the log shows the holder. */
export interface HolderSighting {
  readonly atMs: number;
  readonly holder: string | null;
  /** Who gave the lock to this holder, or freed it. Absent if the line only shows who held it. */
  readonly by?: { readonly pod: string | null; readonly requester: string | null };
}

interface Write {
  readonly atMs: number;
  /** Its `holder` is the one before the write. */
  readonly record: LockLogEntry['record'];
  /** Null if the write freed the lock. Absent if the holder did not change. */
  readonly newHolder?: string | null;
}

/** LIMIT: closer writes count as concurrent, because the API server waits no longer for the webhook. */
export const concurrentMs = 2_000;
/** LIMIT: closer changes from a watch and from the log are the same one. Clock skew is smaller, and watch events take under a second. */
const duplicateMs = 5_000;
/** In a violation of these rules, `holder` is the last holder of a lock that has been deleted. */
const rulesAfterDeletion = ['C3', 'U3'];
const holderTransitions = ['create-held', 'acquire', 'takeover', 'release', 'delete'];

/** Oldest first. `lastHolder` is the holder after the last entry, if known. */
export function sightingsOf(entries: readonly LockLogEntry[], lastHolder?: string | null): HolderSighting[] {
  return withoutLostRaces(writesOf(entries), lastHolder).flatMap(({ atMs, record, newHolder }) => {
    const before = { atMs, holder: record.holder };
    const by = { pod: record.pod, requester: record.requester || null };
    return newHolder === undefined ? before : [before, { atMs, holder: newHolder, by }];
  });
}

function writesOf(entries: readonly LockLogEntry[]): readonly Write[] {
  const changes = entries.filter(({ kind }) => kind === 'change');
  const loggedChanges = new Set(changes.map(({ record }) => record.reviewUid));
  const writes = entries.flatMap(({ kind, atMs, lastMs, record }): Write[] => {
    if (kind === 'change') return [{ atMs, record, newHolder: record.newHolder }];
    if (record.holder === severalIdentities) return [];
    // A violation that was allowed has changed the lock. That change may also have a line of its own.
    const isStored = (record.enforcement !== 'Deny' || isReplayed(record)) && !record.dryRun;
    if (isStored && holderTransitions.includes(record.transition))
      return loggedChanges.has(record.reviewUid) ? [] : [{ atMs, record, newHolder: record.wouldBeHolder }];
    if (rulesAfterDeletion.includes(record.rule)) return [];
    const times = lastMs > atMs && record.enforcement === 'Deny' ? [atMs, lastMs] : [atMs];
    return times.map((ms) => ({ atMs: ms, record }));
  });
  return writes.sort((a, b) => a.atMs - b.atMs);
}

/** Concurrent takeovers are all allowed and logged, but only one is stored. The next known holder shows which; without one, all are kept. */
function withoutLostRaces(writes: readonly Write[], lastHolder?: string | null): readonly Write[] {
  const races: [Write, ...Write[]][] = [];
  for (const write of writes) {
    const race = races.at(-1);
    if (race && areRacing(race[0], write)) race.push(write);
    else races.push([write]);
  }
  return races.flatMap((race, index) => {
    const next = races[index + 1];
    const winner = next ? next[0].record.holder : lastHolder;
    return race.find(({ newHolder }) => newHolder === winner) ?? race;
  });
}

function areRacing(first: Write, other: Write): boolean {
  const areChanges = first.newHolder !== undefined && other.newHolder !== undefined;
  return areChanges && first.record.holder === other.record.holder && other.atMs - first.atMs < concurrentMs;
}

/**
 * Drops the creations that failed, and sorts by time. Admission runs before the API server finds that a name is taken, and each attempt has
 * its own uid. So a creation has failed if later lines show only other uids, or if the lock was held at the time.
 */
export function withoutFailedCreations(entries: readonly LockLogEntry[]): readonly LockLogEntry[] {
  const sorted = entries.toSorted((a, b) => a.atMs - b.atMs);
  const showsObject = ({ record }: LockLogEntry) => record.operation !== 'CREATE' && record.lockUid !== '';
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

/** Of two candidates that create the lock at the same moment, either may have won. */
function isRivalCreation(first: LoggedHolderChange, other: LockLogEntry): boolean {
  const isRival = other.kind === 'change' && other.record.newHolder !== first.record.newHolder;
  return isRival && first.record.operation === 'CREATE' && other.atMs - first.atMs < concurrentMs;
}

/** Whether the log already has a change that a watch has shown, and that happened at any time since `fromMs`. */
export function isChangeLogged(
  entries: readonly LockLogEntry[],
  change: LoggedHolderChange,
  fromMs = change.atMs,
): boolean {
  const isNear = (atMs: number) => atMs > fromMs - duplicateMs && atMs < change.atMs + duplicateMs;
  return entries.some(
    ({ kind, atMs, record }) =>
      kind === 'change' && isNear(atMs) && record.newHolder === change.record.newHolder,
  );
}
