/**
 * Dates the write behind a watch event. A watch may lag, so the write's stamp, its timestamp in managedFields, is preferred to the event's
 * arrival.
 */
import {
  emptyLockRecord,
  protectedLeaseMaxMs,
  releasedLeaseDurationMs,
  type LockRecord,
  type LockState,
  type Stamp,
} from '../core/lock.ts';
import { lastRenewalStamp, lockRecordOf, startOfLease, stampOfWrite } from '../core/time/stamps.ts';
import { isSameRenewal, type ObservedStoredLock } from '../core/memory/stored.ts';
import { stampResolutionMs, type MonotonicMs } from '../core/time/time.ts';
import { classifyManager, type LockReleaserKind, type LockWriteEvent } from './event.ts';
import { isLiveAtAge } from './term.ts';

/** LIMIT: two clocks agree on a write within this much. A stamp is up to a second early, and a request may take another second. */
const clockToleranceMs = 2_000;

/** When a replica read a watch event, by its own monotonic clock (`at`) and by the API server's clock (`serverMs`). */
export interface WatchArrival {
  readonly at: MonotonicMs;
  /** How long the event may have waited unread, because the replica was stalled. */
  readonly waitedMs: number;
  readonly serverMs: number;
}

/**
 * The stamp of the write that turned `before` into `after`. Null if the write only removed fields or the object, or there are no
 * managedFields.
 */
export function writeStampOf(before: LockState | null, after: LockState | null): number | null {
  return after && (stampedEntry(before, after)?.at ?? null);
}

/**
 * What was left of the lease in `renewal` when `after` was written. This finds thefts after they were stored. The two stamps decide; the
 * arrival counts only if one is missing, or to expose an API server's wrong clock.
 */
export function remainingLeaseAtWrite(
  renewal: ObservedStoredLock,
  after: LockState | null,
  stamp: number | null,
  arrival: WatchArrival,
): { readonly isLive: boolean; readonly leftMs: number } {
  const leaseMs = Math.min(lockRecordOf(renewal.state)?.leaseDurationMs ?? 0, protectedLeaseMaxMs);
  const ageMs = Math.max(0, leaseAgeAtWrite(renewal, after, stamp, arrival));
  return { isLive: isLiveAtAge(ageMs, leaseMs), leftMs: leaseMs - ageMs };
}

/**
 * How old the lease in `renewal` was when `after` was written. Three clocks measure that, and any may be wrong: the replica's (`seenMs`),
 * the clients' in renewTime (`writtenMs`), and the API server's in the stamps (`stampedMs`).
 */
function leaseAgeAtWrite(
  renewal: ObservedStoredLock,
  after: LockState | null,
  stamp: number | null,
  arrival: WatchArrival,
): number {
  const { state, stampedAt, since } = renewal;
  const seenMs = arrival.at - arrival.waitedMs - since.max;
  const start = stampedAt ?? startOfLease(state).stamp;
  const writtenMs = renewTimeOf(after) - renewTimeOf(state);
  // Without managedFields, only the clients' renewTime dates the writes. It may make the lease seem older than the watch observed, but
  // never younger.
  const claimedMs =
    writtenMs >= seenMs - clockToleranceMs ? Math.max(writtenMs, seenMs) : seenMs + arrival.waitedMs;
  if (start === null) return claimedMs;
  // A write that removes the stamps was made before its event arrived, whatever the clients' clocks say.
  if (after?.stamps.count === 0)
    return Math.min(claimedMs, Math.max(seenMs + arrival.waitedMs, arrival.serverMs - start));
  // A lease from a list was renewed some time before the list arrived, so its age is also measured from its stamp.
  if (stamp === null)
    return stampedAt === null ? Math.max(seenMs, arrival.serverMs - arrival.waitedMs - start) : seenMs;
  const stampedMs = refinedStampMs(stamp, after) - refinedStampMs(start, state);
  if (agree(stampedMs, writtenMs) || agree(stampedMs, seenMs)) return stampedMs;
  // The stamp of a listed lock may belong to a later write to another field, so the larger age counts.
  if (stampedAt === null) return Math.max(stampedMs, seenMs);
  return agree(writtenMs, seenMs) || stamp > arrival.serverMs + clockToleranceMs ? seenMs : stampedMs;
}

/** Refines a stamp, which has whole seconds, with the fraction from the writer's renewTime. The result stays within the stamp's second. */
export function refinedStampMs(stamp: number, state: LockState | null): number {
  const writtenMs = renewTimeOf(state);
  return agree(writtenMs, stamp) ? Math.min(Math.max(writtenMs, stamp), stamp + stampResolutionMs) : stamp;
}

/** The renewTime that the client wrote. NaN if there is none, which agrees with no other time. */
function renewTimeOf(state: LockState | null): number {
  return lockRecordOf(state)?.renewTime?.at ?? NaN;
}

function agree(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= clockToleranceMs;
}

/**
 * Converts a watch event to a write for the history. Null if it changed nothing that the history uses. `nowMs` dates a write without a
 * stamp.
 */
export function watchedWriteOf(
  before: ObservedStoredLock | null,
  after: ObservedStoredLock,
  nowMs: () => number,
): LockWriteEvent | null {
  const record = lockRecordOf(after.state) ?? emptyLockRecord;
  const isRepeat = before !== null && isSameRenewal(before, after);
  if (isRepeat && hasSameSettings(lockRecordOf(before.state) ?? emptyLockRecord, record)) return null;
  const isHeld = record.holder !== null && !isRepeat;
  const ownStamp = isRepeat ? null : after.stampedAt;
  const stamp = ownStamp ?? (isHeld ? lastRenewalStamp(after.state) : null) ?? nowMs();
  const mayBeRelease = before !== null && (!isHeld || record.leaseDurationMs === releasedLeaseDurationMs);
  return {
    did: 'stored',
    record,
    atMs: refinedStampMs(stamp, after.state),
    isNext: before !== null && after.stampedAt !== null && isIntervalConfirmed(before, after),
    client: null,
    pod: null,
    watched: {
      by: mayBeRelease ? writerOf(before.state, after.state) : 'holder',
      isClockOff: Math.abs(renewTimeOf(after.state) - stamp) > clockToleranceMs,
      wasLive: before && wasLiveAtTakeover(before, after, nowMs),
    },
  };
}

function hasSameSettings(a: LockRecord, b: LockRecord): boolean {
  return a.leaseDurationMs === b.leaseDurationMs && a.preferredHolder === b.preferredHolder;
}

/** Whether the old lease was still live when the holder changed. Null if it did not change, or the write has no stamp. */
function wasLiveAtTakeover(
  before: ObservedStoredLock,
  after: ObservedStoredLock,
  nowMs: () => number,
): boolean | null {
  if (before.holder === after.holder || after.stampedAt === null) return null;
  const arrival = { at: after.since.max as MonotonicMs, waitedMs: 0, serverMs: nowMs() };
  return remainingLeaseAtWrite(before, after.state, after.stampedAt, arrival).isLive;
}

/** Whether the replica's or the holder's clock confirms the time between two stamps. The clocks of API servers may differ or be reset. */
function isIntervalConfirmed(before: ObservedStoredLock, after: ObservedStoredLock): boolean {
  const stampedMs = (after.stampedAt ?? NaN) - (before.stampedAt ?? lastRenewalStamp(before.state) ?? NaN);
  const writtenMs = renewTimeOf(after.state) - renewTimeOf(before.state);
  return agree(after.since.max - before.since.max, stampedMs) || agree(writtenMs, stampedMs);
}

/** The entry of managedFields that the write from `before` to `after` has added or updated, if any. */
export function stampedEntry(before: LockState | null, after: LockState): Stamp | undefined {
  const known = new Map(before?.stamps.entries.map(({ key, at }) => [key, at]));
  return stampOfWrite(before, after) ?? after.stamps.entries.findLast(({ key, at }) => known.get(key) !== at);
}

/** Tells who made a write, by its field manager. Field managers tell programs apart, but not the pods of one program. */
function writerOf(before: LockState, after: LockState): LockReleaserKind {
  const { manager } = stampedEntry(before, after) ?? {};
  const renewers = before.stamps.entries.filter(({ ownsRenewTime }) => ownsRenewTime);
  if (manager === undefined || renewers.some((each) => each.manager === manager)) return 'holder';
  return classifyManager(manager);
}
