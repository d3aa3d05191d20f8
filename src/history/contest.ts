/**
 * Tracks a contest: several clients write a lock without a visible change of holder, because they use one identity or the audit log lacks
 * the content (the body of the lock, which is a term's `record`). Each client besides the holder is a rival, and has its own term until
 * another's writes show that it is over. Pure.
 */
import { hasAllElectionFields } from '../core/lock.ts';
import {
  lateRenewalChanges,
  endTerm,
  classifyLateRenewal,
  releaseEndingOf,
  type TermEnding,
  type TermChange,
} from './change.ts';
import { isKubectlOrLockwarden, isSameClient, isSameUser, type LockWriteEvent } from './event.ts';
import {
  beginTerm,
  hasTermExpired,
  renewTerm,
  steadyRenewalIntervalMs,
  writeTimesSince,
  type LeadershipTerm,
} from './term.ts';

interface ContestStep {
  readonly holder: LeadershipTerm;
  readonly rivals: readonly LeadershipTerm[];
  readonly changes: readonly TermChange[];
}

interface RepeatedWrite {
  readonly own: LeadershipTerm;
  /** The client with which the writer has taken turns in renewing. */
  readonly partner?: LeadershipTerm;
  readonly changes: readonly TermChange[];
}

/** LIMIT: a leader takes the lock and keeps renewing it. Setting a label takes one write, and using a mutex takes two. */
export const leaderWritesMin = 3;
/** LIMIT: the rivals that are kept for a lock. If more pods renew in turn, some still write again before they are forgotten. */
const rivalsMax = 7;
/** LIMIT: a holder has missed a renewal after this multiple of its usual renewal interval. */
const missedRenewalFactor = 1.5;
/** LIMIT: without content, a pod that writes again after another one this often in a row may just have had several short terms. */
const handoverTurnsMax = 2;

/** Applies a write to a contest, and returns the holder, the rivals, and the changes that the write reveals. */
export function nextContest(
  holder: LeadershipTerm,
  rivals: readonly LeadershipTerm[],
  event: LockWriteEvent,
): ContestStep {
  const known = [holder, ...rivals].find((each) => isSameClient(each.client, event.client));
  if (known === undefined) {
    const own = beginTerm(event, holder);
    return withoutEnded({ holder, rivals: [...rivals, own], changes: [] }, own);
  }
  const between = [holder, ...rivals].filter((each) => each.renewedMs > known.renewedMs);
  const { own, partner, changes } = applyRepeatedWrite(known, between, event);
  const updated = (term: LeadershipTerm): LeadershipTerm => {
    if (term === known) return own;
    return term === partner ? asShared(term) : term;
  };
  // A late renewal is reported only for the holder, but taking turns is reported for either pod.
  const shown = known === holder || partner !== undefined ? changes : [];
  return withoutEnded({ holder: updated(holder), rivals: rivals.map(updated), changes: shown }, own);
}

/** Handles another write by a client that already has a term. `between` has the terms of those who wrote since its last write. */
function applyRepeatedWrite(
  known: LeadershipTerm,
  between: readonly LeadershipTerm[],
  event: LockWriteEvent,
): RepeatedWrite {
  const hasCandidateBetween = between.some((each) => isSameUser(each.client, known.client));
  const renewed = { ...renewTerm(event, known), turns: hasCandidateBetween ? known.turns + 1 : 0 };
  const partner = between.findLast((each) => takesTurn(known, each, event));
  if (partner !== undefined) {
    const own = asShared(renewed);
    return { own, partner, changes: [{ how: 'shared', from: partner, to: own, atMs: event.atMs }] };
  }
  if (!hasCandidateBetween) return { own: renewed, changes: lateRenewalChanges(known, renewed, event) };
  // A candidate that wrote in between may have held the lock. This gap is then no renewal interval, so the intervals are measured anew.
  return { own: { ...renewed, renewals: 0, gapsMs: [] }, changes: [] };
}

function asShared(term: LeadershipTerm): LeadershipTerm {
  return { ...term, isShared: true };
}

/** Whether a rival may be leading; false if it may just be setting a label. */
export function mayRivalLead(rival: LeadershipTerm, holder: LeadershipTerm): boolean {
  if (rival.record !== null) return true;
  return rival.writes >= leaderWritesMin && isSameUser(rival.client, holder.client);
}

/**
 * Whether a write shows that two clients renew in turn. Two pods share an identity if one renews again within its lease, after the other
 * has. Without content, both must be known to renew, and the other must have written exactly once in between, because two writes may be the
 * use of a mutex.
 */
function takesTurn(own: LeadershipTerm, other: LeadershipTerm, { record, atMs }: LockWriteEvent): boolean {
  if (atMs - own.renewedMs >= own.leaseMs) return false;
  if (record !== null) return other.record !== null && hasAllElectionFields(record);
  if (own.turns < handoverTurnsMax) return false;
  return (
    mayRivalLead(own, other) && mayRivalLead(other, own) && writeTimesSince(other, own.renewedMs).length === 1
  );
}

/** Ends the terms that the latest write by `writer` shows to be over, and forgets the rivals that seem to have only edited the lock. */
function withoutEnded({ holder, rivals, changes }: ContestStep, writer: LeadershipTerm): ContestStep {
  const leaders = [holder, ...rivals.filter((each) => mayRivalLead(each, writer))];
  const others = maySucceed(writer, holder, rivals) ? leaders.filter((each) => each !== writer) : [];
  const ousted = others.filter((each) => isOusted(each, writer));
  const nextHolder = ousted.includes(holder) ? writer : holder;
  const stays = (rival: LeadershipTerm): boolean =>
    leaders.includes(rival) ? !ousted.includes(rival) : !isForgotten(rival, writer, nextHolder);
  return {
    holder: nextHolder,
    rivals: rivals.filter((each) => each !== nextHolder && stays(each)).slice(-rivalsMax),
    changes: [...ousted.map((each) => oustingOf(each, writer, leaders)), ...changes],
  };
}

/**
 * Whether a rival that seems to have only edited the lock is forgotten, which happens once its term has expired. A rival with the holder's
 * user may have led, so only a write by that user drops it, and not one by a tool such as kubectl.
 */
function isForgotten(rival: LeadershipTerm, writer: LeadershipTerm, holder: LeadershipTerm): boolean {
  if (!hasTermExpired(rival, writer.renewedMs)) return false;
  return isSameUser(writer.client, holder.client) || !isSameUser(rival.client, holder.client);
}

/**
 * Whether a writer may be the next holder. Without content, another user than the holder's qualifies only if it is neither kubectl nor
 * lockwarden, and no candidate with the holder's user has written since the last renewal.
 */
function maySucceed(
  { record, client }: LeadershipTerm,
  holder: LeadershipTerm,
  rivals: readonly LeadershipTerm[],
): boolean {
  if (record !== null || isSameUser(client, holder.client)) return true;
  const isCandidateSinceRenewal = (rival: LeadershipTerm): boolean =>
    isSameUser(rival.client, holder.client) && rival.renewedMs > holder.renewedMs;
  return !isKubectlOrLockwarden(client?.agent ?? '') && !rivals.some(isCandidateSinceRenewal);
}

/**
 * Whether the writes of `by` show that a term is over: the lock was released or has expired, or `by` kept writing while the holder missed a
 * renewal.
 */
function isOusted(term: LeadershipTerm, by: LeadershipTerm): boolean {
  const keepsWriting =
    steadyRenewalIntervalMs(by) !== null && writeTimesSince(by, term.renewedMs).length >= leaderWritesMin;
  if (term.release !== null || hasTermExpired(term, by.renewedMs))
    return keepsWriting || by.record !== null || isSameUser(term.client, by.client);
  // A write without content does not end a term whose content is known. The holder's next write will tell.
  if (term.record !== null && by.record === null) return false;
  return (
    keepsWriting && by.renewedMs - term.renewedMs > missedRenewalFactor * (steadyRenewalIntervalMs(term) ?? 0)
  );
}

/** Ends a term that `by` has ousted. The end is dated at the first write of `by` after the holder's last. */
function oustingOf(term: LeadershipTerm, by: LeadershipTerm, leaders: readonly LeadershipTerm[]): TermChange {
  const atMs =
    by.seenMs > term.renewedMs ? by.seenMs : (writeTimesSince(by, term.renewedMs)[0] ?? by.renewedMs);
  // The lock has not lost its leader if another pod with the same identity keeps renewing.
  const isStillRenewed =
    term.isShared && leaders.some((each) => each.isShared && each.renewedMs > term.renewedMs);
  return endTerm(term, isStillRenewed ? 'passed' : classifyOusting(term, by, atMs), by, atMs);
}

function classifyOusting(term: LeadershipTerm, by: LeadershipTerm, atMs: number): TermEnding {
  if (term.release !== null) return releaseEndingOf(term);
  // A candidate that was writing before the holder's last renewal did not take the lock from it, so no leader was lost.
  const wasAlreadyWriting =
    by.seenMs < term.renewedMs && by.renewals > 0 && isSameUser(term.client, by.client);
  if (wasAlreadyWriting) return 'passed';
  if (term.record === null || by.record === null) return 'silent';
  return classifyLateRenewal(term, atMs, { isNext: true }) ?? 'passed';
}
