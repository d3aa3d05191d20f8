/** The ways in which a term ends or is interrupted, and how to tell them apart. Pure. */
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
  /** The holder gave the lock up. */
  | 'released'
  /** Somebody else emptied or deleted the lock. */
  | 'freed'
  /** The next holder came while the lease was live. */
  | 'taken'
  /** The lease was over before the next write. */
  | 'expired'
  /** A renewal was late, but the lease was not over. */
  | 'paused'
  /** Another term has begun, and the watch or log has missed the end of this one. */
  | 'replaced'
  /** The holder's writes stopped, and the source lacks their content. */
  | 'silent'
  /** The term ended, and no leader was lost. */
  | 'passed'
  /** Two clients take turns in renewing, so both lead. */
  | 'shared';

export interface LeadershipTermChange {
  readonly how: LeadershipTermEndKind;
  /** The term before the change. Its `endedMs` is Infinity if it goes on. */
  readonly from: LeadershipTerm;
  readonly to: LeadershipTerm;
  /** When `to` began, or went on. */
  readonly atMs: number;
}

/** A renewal that is on time changes nothing. Replicas see one for each lock every few seconds, so all share this list. */
export const noLeadershipTermChanges: readonly LeadershipTermChange[] = [];

export function changeEndingLeadershipTerm(
  term: LeadershipTerm,
  how: LeadershipTermEndKind,
  to: LeadershipTerm,
  atMs: number,
): LeadershipTermChange {
  return { how, from: { ...term, endedMs: Math.min(term.endedMs, atMs) }, to, atMs };
}

/** The changes that a renewal reveals: none, unless it was late. */
export function termChangesFromLateRenewal(
  from: LeadershipTerm,
  to: LeadershipTerm,
  { atMs, isNext }: LockWriteEvent,
): readonly LeadershipTermChange[] {
  const how = classifyLateRenewal(from, atMs, isNext);
  return how === null ? noLeadershipTermChanges : [{ how, from, to, atMs }];
}

/** How a late write at `atMs` has interrupted a term; null if the write is on time. */
export function classifyLateRenewal(
  term: LeadershipTerm,
  atMs: number,
  isNext: boolean,
): LeadershipTermEndKind | null {
  const gapMs = atMs - term.renewedMs;
  // The cheap comparison comes first, because it settles nearly all renewals, and `lateAfterMs` sorts.
  if (gapMs <= term.leaseMs / 3 || gapMs <= lateRenewalThresholdMs(term)) return null;
  // Without request bodies, only the holder's usual interval tells a late renewal from a long lease.
  if (term.record === null && steadyRenewalIntervalMs(term) === null) return null;
  if (!isNext || !hasLeaseOfTermExpiredAt(term, atMs)) return 'paused';
  return term.record === null ? 'silent' : 'expired';
}

/** How a term has ended, given the write that begins the next one. */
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

/** Whether the first record that was seen may be a released lock: some holders release by shortening their lease. */
function mayBeReleased({ fromMs, writes, leaseMs }: LeadershipTerm): boolean {
  return fromMs === -Infinity && writes === 1 && leaseMs === releasedLeaseDurationMs;
}

/** To empty or delete another's live lock and then take it is a takeover in two steps. */
function endingAfterRelease(term: LeadershipTerm, event: LockWriteEvent): LeadershipTermEndKind {
  const by = term.release?.by;
  const isForced = by === 'deleter' || (by === 'stranger' && event.isNext);
  if (!isForced || !isLiveAt(term, event.atMs)) return classifyReleaseByAuthor(term);
  // A holder that takes its lock back has lost nothing.
  return isSameHolder(term, event) ? 'passed' : 'taken';
}

export function classifyReleaseByAuthor({ release }: LeadershipTerm): 'released' | 'freed' {
  return release?.by === 'holder' ? 'released' : 'freed';
}

function isLiveAt({ renewedMs, leaseMs }: LeadershipTerm, atMs: number): boolean {
  return isLeaseLiveAtAge(atMs - renewedMs, leaseMs);
}

function isSameHolder(term: LeadershipTerm, { record, client }: LockWriteEvent): boolean {
  return record === null ? isSameClient(term.client, client) : record.holder === term.record?.holder;
}
