/** Dates a write that a watch shows. The time at which its event arrives is no evidence, because a watch may lag. */
import {
  emptyLockRecord,
  protectedLeaseDurationMaxMs,
  releasedLeaseDurationMs,
  type LockRecord,
  type LockState,
  type ManagedFieldsStamp,
} from '../../core/lock.ts';
import {
  serverTimeOfLastRenewal,
  lockRecordOf,
  startOfLease,
  managedFieldsEntryOfWrite,
} from '../../core/stamps.ts';
import { isSameRenewal, type ObservedStoredLock } from '../../core/stored.ts';
import { serverTimestampResolutionMs, type MonotonicMs } from '../../core/time.ts';
import {
  classifyNonHolderFieldManager,
  type LockReleaserKind,
  type LockWriteEvent,
} from '../history/event.ts';
import { isLeaseLiveAtAge } from '../history/term.ts';

/** LIMIT: a stamp (the time of a write in managedFields) is up to a second early, and a request may take another. */
const agreeMs = 2_000;

/** When a replica read a watch event, by its own clock and by the API server's. */
export interface WatchEventArrivalTime {
  readonly at: MonotonicMs;
  /** How long the event may have waited while the replica's process was stalled. */
  readonly waitedMs: number;
  readonly serverMs: number;
}

/**
 * The time that the API server recorded for a write in managedFields. Null if the write has only removed fields or the object, or if the
 * lock has no managedFields.
 */
export function managedFieldsTimeOfWrite(before: LockState | null, after: LockState | null): number | null {
  return after && (stampedEntry(before, after)?.at ?? null);
}

/**
 * Answers whether the lease in `promise` was live when `after` was written, for the bypass check and for the cause `TakenEarly`. The stamps
 * of the two versions decide. The arrival counts only if a stamp is missing, or to expose the wrong clock of an API server.
 */
export function remainingLeaseAtWrite(
  promise: ObservedStoredLock,
  after: LockState | null,
  stamp: number | null,
  arrival: WatchEventArrivalTime,
): { readonly isLive: boolean; readonly leftMs: number } {
  const leaseMs = Math.min(lockRecordOf(promise.state)?.leaseDurationMs ?? 0, protectedLeaseDurationMaxMs);
  const ageMs = Math.max(0, ageOf(promise, after, stamp, arrival));
  return { isLive: isLeaseLiveAtAge(ageMs, leaseMs), leftMs: leaseMs - ageMs };
}

function ageOf(
  promise: ObservedStoredLock,
  after: LockState | null,
  stamp: number | null,
  arrival: WatchEventArrivalTime,
): number {
  const { state, stampedAt, since } = promise;
  const seenMs = arrival.at - arrival.waitedMs - since.max;
  const start = stampedAt ?? startOfLease(state).stamp;
  const writtenMs = writtenAt(after) - writtenAt(state);
  // A lock without managedFields has only the clients' own times, which may lengthen the age but not shorten it.
  if (start === null || after?.stamps.count === 0)
    return writtenMs >= seenMs - agreeMs ? Math.max(writtenMs, seenMs) : seenMs + arrival.waitedMs;
  // A lease that came from a list, and not from the watch, was renewed before it arrived.
  if (stamp === null)
    return stampedAt === null ? Math.max(seenMs, arrival.serverMs - arrival.waitedMs - start) : seenMs;
  const stampedMs = subsecondManagedFieldsTimeMs(stamp, after) - subsecondManagedFieldsTimeMs(start, state);
  if (agree(stampedMs, writtenMs) || agree(stampedMs, seenMs)) return stampedMs;
  // The stamp in a list may be that of a later write to another field.
  if (stampedAt === null) return Math.max(stampedMs, seenMs);
  return agree(writtenMs, seenMs) || stamp > arrival.serverMs + agreeMs ? seenMs : stampedMs;
}

/** Adds the fraction of a second from the writer's renewTime to a time from managedFields. The result stays within that second. */
export function subsecondManagedFieldsTimeMs(stamp: number, state: LockState | null): number {
  const writtenMs = writtenAt(state);
  return agree(writtenMs, stamp)
    ? Math.min(Math.max(writtenMs, stamp), stamp + serverTimestampResolutionMs)
    : stamp;
}

function writtenAt(state: LockState | null): number {
  return lockRecordOf(state)?.renewTime?.at ?? NaN;
}

function agree(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= agreeMs;
}

/** The event for the history of a lock. Null if the write has changed nothing that a history reads. `nowMs` dates a write without a stamp. */
export function lockWriteEventFromWatch(
  before: ObservedStoredLock | null,
  after: ObservedStoredLock,
  nowMs: () => number,
): LockWriteEvent | null {
  const record = lockRecordOf(after.state) ?? emptyLockRecord;
  const isRepeat = before !== null && isSameRenewal(before, after);
  if (isRepeat && hasSameSettings(lockRecordOf(before.state) ?? emptyLockRecord, record)) return null;
  const isHeld = record.holder !== null && !isRepeat;
  const stamp =
    (isRepeat ? null : after.stampedAt) ?? (isHeld ? serverTimeOfLastRenewal(after.state) : null) ?? nowMs();
  const mayBeRelease = before !== null && (!isHeld || record.leaseDurationMs === releasedLeaseDurationMs);
  return {
    did: 'stored',
    record,
    atMs: subsecondManagedFieldsTimeMs(stamp, after.state),
    isNext: before !== null && after.stampedAt !== null && isSteady(before, after),
    client: null,
    pod: null,
    watched: {
      by: mayBeRelease ? writerOf(before.state, after.state) : 'holder',
      isClockOff: Math.abs(writtenAt(after.state) - stamp) > agreeMs,
      wasLive: before && wasLiveAtTakeover(before, after, nowMs),
    },
  };
}

function hasSameSettings(a: LockRecord, b: LockRecord): boolean {
  return a.leaseDurationMs === b.leaseDurationMs && a.preferredHolder === b.preferredHolder;
}

/** Whether the old lease was live at a takeover. Null if the holder has stayed, or managedFields do not date the takeover. */
function wasLiveAtTakeover(
  before: ObservedStoredLock,
  after: ObservedStoredLock,
  nowMs: () => number,
): boolean | null {
  if (before.holder === after.holder || after.stampedAt === null) return null;
  const arrival = { at: after.since.max as MonotonicMs, waitedMs: 0, serverMs: nowMs() };
  return remainingLeaseAtWrite(before, after.state, after.stampedAt, arrival).isLive;
}

/** Whether another clock agrees with the stamps on the time between two writes. API servers' clocks may differ, and may be set. */
function isSteady(before: ObservedStoredLock, after: ObservedStoredLock): boolean {
  const stampedMs =
    (after.stampedAt ?? NaN) - (before.stampedAt ?? serverTimeOfLastRenewal(before.state) ?? NaN);
  const writtenMs = writtenAt(after.state) - writtenAt(before.state);
  return agree(after.since.max - before.since.max, stampedMs) || agree(writtenMs, stampedMs);
}

function stampedEntry(before: LockState | null, after: LockState): ManagedFieldsStamp | undefined {
  const known = new Map(before?.stamps.entries.map(({ key, at }) => [key, at]));
  return (
    managedFieldsEntryOfWrite(before, after) ??
    after.stamps.entries.findLast(({ key, at }) => known.get(key) !== at)
  );
}

/** Who made a write, by its field manager. That tells programs apart, but not the pods of one program. */
function writerOf(before: LockState, after: LockState): LockReleaserKind {
  const { manager } = stampedEntry(before, after) ?? {};
  const renewers = before.stamps.entries.filter(({ ownsRenewTime }) => ownsRenewTime);
  if (manager === undefined || renewers.some((each) => each.manager === manager)) return 'holder';
  return classifyNonHolderFieldManager(manager);
}
