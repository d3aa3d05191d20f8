/**
 * Works out which logged writes to one lock were stored. The log has those that lockwarden allowed, but such a write may then lose a race,
 * or be rejected by another webhook. Only later requests, and the losses that the replicas' watches have shown, tell. Pure.
 */
import { severalIdentities } from '../../webhook/log/identities.ts';
import type { LockLogEntry } from './entry.ts';
import { isReplayed } from './rejections.ts';
import { TimeSortedList } from '../../general/time-sorted-list.ts';
import type { LockLoss } from '../../symptoms/loss.ts';

export interface LoggedWrite {
  readonly atMs: number;
  /** The log entry. The `holder` in its record is the one before the write. */
  readonly entry: LockLogEntry;
  /** The holder after the write. Null if the write freed the lock. Absent if the holder did not change. */
  readonly newHolder?: string | null;
  /**
   * Why `newHolder` may never have held the lock.
   * - `raced`: there was a concurrent write, and nothing shows that this one won.
   * - `contradicted`: the next request found the old holder, or the last write repeats such a takeover. The write failed, or the
   *   change back is not in the logs.
   */
  readonly doubt?: 'raced' | 'contradicted';
}

/** Concurrent writes that found the same holder. At most one of them was stored. */
type Race = [LoggedWrite, ...LoggedWrite[]];

interface StoredHolder {
  readonly atMs: number;
  readonly holder: string | null;
  /** Whether it took the lock at that time. */
  readonly isNew?: boolean;
}

/** LIMIT: closer writes count as concurrent, because the API server waits no longer for the webhook. */
export const concurrentMs = 2_000;
/** In a violation of these rules, `holder` is the last holder of a lock that has been deleted. */
const rulesAfterDeletion = ['C3', 'U3'];
const holderTransitions = ['create-held', 'acquire', 'takeover', 'release', 'delete'];

/**
 * Works out the outcome of a lock's logged writes, oldest first, with one write for each race. `lastHolder` is the holder after the last
 * entry: null if the lock was free, and undefined if that is not known.
 */
export function outcomesOf(
  entries: readonly LockLogEntry[],
  losses: readonly LockLoss[],
  lastHolder?: string | null,
): readonly LoggedWrite[] {
  const stored = new TimeSortedList(losses.flatMap(storedHoldersOf), ({ atMs }) => atMs);
  let lastAttempt: LoggedWrite | undefined;
  return racesIn(writesOf(entries)).map((race, index, races) => {
    const [first] = race;
    const next = races[index + 1]?.[0];
    if (first.newHolder === undefined) return first;
    // Whoever held the lock before a release is no rival, however short that term was.
    const previous = races[index - 1]?.[0];
    const sinceMs = Math.max(first.atMs - concurrentMs, previous?.newHolder === null ? previous.atMs : 0);
    const shown = stored.between(sinceMs, (next?.atMs ?? Infinity) + concurrentMs);
    const nextHolder = next ? next.entry.record.holder : lastHolder;
    const isRepeatedFailure = nextHolder === undefined && repeatsFailedTakeover(first, lastAttempt);
    lastAttempt = outcomeOf(race, isRepeatedFailure ? first.entry.record.holder : nextHolder, shown);
    return lastAttempt;
  });
}

/**
 * Whether a takeover repeats one that failed less than a lease ago. A standby that races with the holder's renewals loses again and again, so
 * its last attempt counts only if something shows that it was stored.
 */
function repeatsFailedTakeover(
  { atMs, entry, newHolder }: LoggedWrite,
  earlier: LoggedWrite | undefined,
): boolean {
  const { holder, leaseDurationMs } = entry.record;
  if (holder === null || earlier?.doubt !== 'contradicted') return false;
  const isSame = earlier.newHolder === newHolder && earlier.entry.record.holder === holder;
  return isSame && atMs - earlier.atMs < (leaseDurationMs ?? 0);
}

function outcomeOf(
  race: Race,
  nextHolder: string | null | undefined,
  shown: readonly StoredHolder[],
): LoggedWrite {
  const writeFor = (holder?: string | null) => race.find(({ newHolder }) => newHolder === holder);
  // The winner is the write whose holder the next request found, or else one whose holder a watch showed, or else one known to be stored.
  const winner =
    writeFor(nextHolder) ??
    shown.map(({ holder }) => writeFor(holder)).find(Boolean) ??
    race.find(isKnownStored);
  if (winner) return winner;
  const [first] = race;
  if (first.newHolder !== null && first.entry.record.holder === nextHolder)
    return { ...first, doubt: 'contradicted' };
  const hasRival =
    race.some(({ newHolder }) => newHolder !== first.newHolder) || hasUnloggedRival(first, shown);
  return hasRival ? { ...first, doubt: 'raced' } : first;
}

/** Whether somebody else got the lock at that moment. Another replica may have logged that write. */
function hasUnloggedRival({ atMs, entry, newHolder }: LoggedWrite, shown: readonly StoredHolder[]): boolean {
  const others = shown.filter(({ holder, isNew }) => isNew && holder !== entry.record.holder);
  return newHolder !== null && others.some((other) => other.atMs - atMs < concurrentMs);
}

/** Whether a write is known to have been stored: a replay reads stored writes, and a change without a request comes from a watch. */
function isKnownStored({ entry: { kind, record } }: LoggedWrite): boolean {
  return kind === 'rejection' ? isReplayed(record) : record.reviewUid === '' && record.requester === '';
}

/** The holders that a loss shows, and its release. In a loss, null means that the holder is not known. */
function storedHoldersOf(loss: LockLoss): readonly StoredHolder[] {
  const held = (loss.next ? [loss, { ...loss.next, isNew: true }] : [loss]).filter(
    ({ holder }) => holder !== null,
  );
  return loss.releasedMs === null ? held : [...held, { atMs: loss.releasedMs, holder: null }];
}

function writesOf(entries: readonly LockLogEntry[]): readonly LoggedWrite[] {
  const changes = entries.filter(({ kind }) => kind === 'change');
  const loggedChanges = new Set(changes.map(({ record }) => record.reviewUid));
  const writes = entries.flatMap((entry): LoggedWrite[] => {
    const { kind, atMs, lastMs, record } = entry;
    if (kind === 'change') return [{ atMs, entry, newHolder: record.newHolder }];
    // Without the changes around it, a violation would seem to show the holder for all that time.
    if (record.holder === severalIdentities || entry.total?.hasChanges === false) return [];
    // A violation that was allowed may have changed the lock. That change may also have a line of its own.
    const isAllowed = (record.enforcement !== 'Deny' || isReplayed(record)) && !record.dryRun;
    if (isAllowed && holderTransitions.includes(record.transition))
      return loggedChanges.has(record.reviewUid) ? [] : [{ atMs, entry, newHolder: record.wouldBeHolder }];
    if (rulesAfterDeletion.includes(record.rule)) return [];
    const times = lastMs > atMs && record.enforcement === 'Deny' ? [atMs, lastMs] : [atMs];
    return times.map((ms) => ({ atMs: ms, entry }));
  });
  return writes.sort((a, b) => a.atMs - b.atMs);
}

/** Groups writes into races. It leaves out the rejections during a race, which may have been checked before the winner was stored. */
function racesIn(writes: readonly LoggedWrite[]): readonly Race[] {
  const races: Race[] = [];
  for (const write of writes) {
    const race = races.at(-1);
    if (!race || !isDuring(race, write)) races.push([write]);
    else if (write.newHolder !== undefined) race.push(write);
  }
  return races;
}

function isDuring([first]: Race, { atMs, entry }: LoggedWrite): boolean {
  const hasSameHolder = first.entry.record.holder === entry.record.holder;
  return first.newHolder !== undefined && hasSameHolder && atMs - first.atMs < concurrentMs;
}
