/** Defines the ways in which a leadership term ends or is interrupted, and tells them apart. Pure. */
import { releasedLeaseDurationMs } from '../../core/lock.ts';
import { isSameClient, type LockWriteEvent } from './event.ts';
import {
  hasLeaseOfTermExpiredAt,
  isLeaseLiveAtAge,
  lateRenewalThresholdMs,
  steadyRenewalIntervalMs,
  type LeadershipTerm,
} from './term.ts';

export type LeadershipTermEndKind =
  /** The term ended because the holder released the lock itself. */
  | 'released'
  /** The term ended because somebody other than the holder cleared or deleted the lock. */
  | 'freed'
  /** The term ended in a theft: the next holder took the lock before the lease had expired. */
  | 'taken'
  /** The holder's lease expired before the next write to the lock. */
  | 'expired'
  /** The holder renewed late, but its lease is not known to have expired. */
  | 'paused'
  /** Another holder's term has begun, and the watch or audit log missed how the previous term ended. */
  | 'replaced'
  /** The holder's writes stopped. The audit log lacks their content, so the holder may or may not have released the lock. */
  | 'silent'
  /** The term ended without the lock losing its leader, as when the same holder takes the lock back. */
  | 'passed'
  /** Two clients take turns in renewing the lock, so both of them act as the leader. */
  | 'shared';

export interface LeadershipTermChange {
  readonly how: LeadershipTermEndKind;
  /** The leadership term that ended or was interrupted. Its `endedMs` is Infinity if the term continues. */
  readonly from: LeadershipTerm;
  readonly to: LeadershipTerm;
  /** When the following leadership term began, or when the interrupted term was renewed again. */
  readonly atMs: number;
}

const losing: readonly LeadershipTermEndKind[] = ['expired', 'taken', 'freed', 'replaced'];

/** Whether a change counts towards flapping: the lock has another holder, although the former one did not release it. */
export function isLostToOther({ how, from, to }: LeadershipTermChange): boolean {
  return losing.includes(how) && from.record?.holder !== to.record?.holder;
}

/** The shared empty list that is returned for every punctual renewal. It saves an allocation, because a replica sees very many renewals. */
export const noLeadershipTermChanges: readonly LeadershipTermChange[] = [];

export function changeEndingLeadershipTerm(
  term: LeadershipTerm,
  how: LeadershipTermEndKind,
  to: LeadershipTerm,
  atMs: number,
): LeadershipTermChange {
  return { how, from: { ...term, endedMs: Math.min(term.endedMs, atMs) }, to, atMs };
}

/** Returns the interruption of a term that a late renewal reveals; empty if the renewal was on time. */
export function termChangesFromLateRenewal(
  from: LeadershipTerm,
  to: LeadershipTerm,
  { atMs, isNext }: LockWriteEvent,
): readonly LeadershipTermChange[] {
  const how = classifyLateRenewal(from, atMs, isNext);
  return how === null ? noLeadershipTermChanges : [{ how, from, to, atMs }];
}

/**
 * Classifies a holder's late write at `atMs`: the lease was merely renewed late, had expired, or is of unknown duration and has probably
 * expired. Null if the write is on time.
 */
export function classifyLateRenewal(
  term: LeadershipTerm,
  atMs: number,
  isNext: boolean,
): LeadershipTermEndKind | null {
  const gapMs = atMs - term.renewedMs;
  // The interval is first compared with a third of the lease, because that cheap test settles nearly all renewals, whereas `lateRenewalThresholdMs`
  // has to sort the recent intervals.
  if (gapMs <= term.leaseMs / 3 || gapMs <= lateRenewalThresholdMs(term)) return null;
  // In an audit log without request bodies, the lease duration is unknown, so a renewal counts as late only once the holder's usual
  // interval is known.
  if (term.record === null && steadyRenewalIntervalMs(term) === null) return null;
  if (!isNext || !hasLeaseOfTermExpiredAt(term, atMs)) return 'paused';
  return term.record === null ? 'silent' : 'expired';
}

/** Classifies how a holder's term ended, such as by release, expiry or theft, given the write that begins the next term. */
export function classifyLeadershipTermEnd(
  term: LeadershipTerm,
  event: LockWriteEvent,
): LeadershipTermEndKind {
  const { atMs, isNext, watched } = event;
  if (term.release === null && (!isNext || mayBeReleased(term))) return 'replaced';
  if (term.leaseMs === Infinity) return 'passed';
  if (term.release !== null) return endingAfterRelease(term, event);
  if (term.record === null) return 'silent';
  if (isSameHolder(term, event)) return classifyLateRenewal(term, atMs, isNext) ?? 'passed';
  return (watched?.wasLive ?? isLiveAt(term, atMs)) ? 'taken' : 'expired';
}

/**
 * Whether the first version of a lock that was seen may already have been released, although it names a holder. Some clients release a lock
 * by shortening its lease to one second.
 */
function mayBeReleased({ fromMs, writes, leaseMs }: LeadershipTerm): boolean {
  return fromMs === -Infinity && writes === 1 && leaseMs === releasedLeaseDurationMs;
}

/**
 * Classifies the end of a term whose lock was released or deleted before the next holder took it. If another client cleared or deleted the
 * lock, and the lock was taken before the lease would have expired, the term ended by an early takeover (`taken`).
 */
function endingAfterRelease(term: LeadershipTerm, event: LockWriteEvent): LeadershipTermEndKind {
  const by = term.release?.by;
  const isForced = by === 'deleter' || (by === 'stranger' && event.isNext);
  if (!isForced || !isLiveAt(term, event.atMs)) return classifyReleaseAsByHolderOrOther(term);
  // If the same holder takes its lock back after another client cleared or deleted it, no leader was lost.
  return isSameHolder(term, event) ? 'passed' : 'taken';
}

export function classifyReleaseAsByHolderOrOther({ release }: LeadershipTerm): 'released' | 'freed' {
  return release?.by === 'holder' ? 'released' : 'freed';
}

function isLiveAt({ renewedMs, leaseMs }: LeadershipTerm, atMs: number): boolean {
  return isLeaseLiveAtAge(atMs - renewedMs, leaseMs);
}

function isSameHolder(term: LeadershipTerm, { record, client }: LockWriteEvent): boolean {
  return record === null ? isSameClient(term.client, client) : record.holder === term.record?.holder;
}
