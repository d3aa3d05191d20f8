/** Tells how a term, the period in which one client holds a lock, has ended or was interrupted. Pure. */
import { releasedLeaseDurationMs } from '../core/lock.ts';
import { mayBeElection } from './election.ts';
import { isSameClient, type LockWriteEvent } from './event.ts';
import {
  hasTermExpired,
  isLiveAtAge,
  lateRenewalThresholdMs,
  steadyRenewalIntervalMs,
  type LeadershipTerm,
} from './term.ts';

export type TermEnding =
  /** The holder released the lock itself. */
  | 'released'
  /** Somebody else cleared or deleted the lock. */
  | 'freed'
  /** A theft: the next holder came before the lease had expired. */
  | 'taken'
  /** The lease expired before the next write. */
  | 'expired'
  /** The holder renewed late, but its lease is not known to have expired. */
  | 'paused'
  /** Another term has begun, and the watch or audit log missed how this one ended. */
  | 'replaced'
  /** The writes stopped. The audit log lacks their content, so the last one may have been a release. */
  | 'silent'
  /** No leader was lost, as when the same holder takes the lock back. */
  | 'passed'
  /** Two clients renew in turn, so both lead. */
  | 'shared';

/** The end or interruption of the term `from`, which a write in the term `to` has revealed. */
export interface TermChange {
  readonly how: TermEnding;
  /** The earlier term. Its `endedMs` is Infinity if it continues. */
  readonly from: LeadershipTerm;
  readonly to: LeadershipTerm;
  /** When the next term began, or the interrupted one was renewed again. */
  readonly atMs: number;
}

const involuntaryEndings: readonly TermEnding[] = ['expired', 'taken', 'freed', 'replaced'];

/** Whether a change counts towards flapping: the lock has another holder, although the former one did not release it. */
export function isLostToOther({ how, from, to }: TermChange): boolean {
  if (how !== 'taken' && !mayBeElection(from)) return false;
  return involuntaryEndings.includes(how) && from.record?.holder !== to.record?.holder;
}

/** The empty list that all punctual renewals share, to save a replica very many allocations. */
export const noTermChanges: readonly TermChange[] = [];

export function endTerm(term: LeadershipTerm, how: TermEnding, to: LeadershipTerm, atMs: number): TermChange {
  return { how, from: { ...term, endedMs: Math.min(term.endedMs, atMs) }, to, atMs };
}

/** The change that a late renewal means; empty if the renewal was on time. */
export function lateRenewalChanges(
  from: LeadershipTerm,
  to: LeadershipTerm,
  event: LockWriteEvent,
): readonly TermChange[] {
  const how = classifyLateRenewal(from, event.atMs, event);
  return how === null ? noTermChanges : [{ how, from, to, atMs: event.atMs }];
}

/**
 * Says how a late renewal interrupted the term; null if the write is on time. `silent`: a lease of unknown duration has probably expired.
 */
export function classifyLateRenewal(
  term: LeadershipTerm,
  atMs: number,
  { isNext }: Pick<LockWriteEvent, 'isNext'>,
): TermEnding | null {
  const gapMs = atMs - term.renewedMs;
  // The first test is cheap and settles nearly all renewals. The second sorts the term's intervals to find their median.
  if (gapMs <= term.leaseMs / 3 || gapMs <= lateRenewalThresholdMs(term)) return null;
  // Without content the duration is unknown, so a renewal is late only once the usual interval is known.
  if (term.record === null && steadyRenewalIntervalMs(term) === null) return null;
  if (!isNext || !hasTermExpired(term, atMs)) return 'paused';
  return term.record === null ? 'silent' : 'expired';
}

/** Says how a term ended, given the write that begins the next one. */
export function classifyTermEnd(term: LeadershipTerm, event: LockWriteEvent): TermEnding {
  const { atMs, isNext, watched } = event;
  if (term.release === null && (!isNext || mayBeReleased(term))) return 'replaced';
  if (term.leaseMs === Infinity) return 'passed';
  if (term.release !== null) return endingAfterRelease(term, event);
  if (term.record === null) return 'silent';
  if (isSameHolder(term, event)) return classifyLateRenewal(term, atMs, event) ?? 'passed';
  return (watched?.wasLive ?? isLiveAt(term, atMs)) ? 'taken' : 'expired';
}

/**
 * Whether a term that was seen only once may have been released already. Some clients release a lock by shortening its lease to one second,
 * so the first version seen may be released although it names a holder.
 */
function mayBeReleased({ fromMs, writes, leaseMs }: LeadershipTerm): boolean {
  return fromMs === -Infinity && writes === 1 && leaseMs === releasedLeaseDurationMs;
}

/**
 * Says how a term ended whose lock was released or deleted before the next holder came. If a `stranger` or a `deleter` did that, and
 * another holder took the lock within the old lease, that is a theft.
 */
function endingAfterRelease(term: LeadershipTerm, event: LockWriteEvent): TermEnding {
  const by = term.release?.by;
  const isForced = by === 'deleter' || (by === 'stranger' && event.isNext);
  if (!isForced || !isLiveAt(term, event.atMs)) return releaseEndingOf(term);
  return isSameHolder(term, event) ? 'passed' : 'taken';
}

export function releaseEndingOf({ release }: LeadershipTerm): 'released' | 'freed' {
  return release?.by === 'holder' ? 'released' : 'freed';
}

function isLiveAt({ renewedMs, leaseMs }: LeadershipTerm, atMs: number): boolean {
  return isLiveAtAge(atMs - renewedMs, leaseMs);
}

function isSameHolder(term: LeadershipTerm, { record, client }: LockWriteEvent): boolean {
  return record === null ? isSameClient(term.client, client) : record.holder === term.record?.holder;
}
