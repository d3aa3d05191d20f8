/**
 * Follows a lock that several clients write while no record says that one has replaced another: they use one identity, or the audit log has
 * no request bodies. Each client keeps a term of its own, until the writes of another show that it is over. Pure.
 */
import { hasAllElectionFields } from '../../core/lock.ts';
import {
  termChangesFromLateRenewal,
  changeEndingLeadershipTerm,
  classifyLateRenewal,
  classifyReleaseByAuthor,
  type LeadershipTermEndKind,
  type LeadershipTermChange,
} from './change.ts';
import { isKubectlOrLockwarden, isSameClient, isSameUser, type LockWriteEvent } from './event.ts';
import {
  leadershipTermBegunByWrite,
  hasLeaseOfTermExpiredAt,
  leadershipTermAfterRenewal,
  steadyRenewalIntervalMs,
  holderWriteTimesSince,
  type LeadershipTerm,
} from './term.ts';

interface Outcome {
  readonly holder: LeadershipTerm;
  readonly rivals: readonly LeadershipTerm[];
  readonly changes: readonly LeadershipTermChange[];
}

interface Return {
  readonly own: LeadershipTerm;
  /** The term of the other client, if the two have taken turns in renewing. */
  readonly partner?: LeadershipTerm;
  readonly changes: readonly LeadershipTermChange[];
}

/**
 * LIMIT: three writes show a leader, which takes its lock and keeps renewing it. To set a label takes one write, and to use a mutex two.
 */
export const minWritesToCountAsLeader = 3;
/** LIMIT: if more pods than this take turns, some of them write again before they are forgotten. */
const rivalsMax = 7;
/** LIMIT: a holder has missed a renewal after 1.5 times its usual gap. */
const missedGaps = 1.5;

export function applyWriteToCompetingTerms(
  holder: LeadershipTerm,
  rivals: readonly LeadershipTerm[],
  event: LockWriteEvent,
): Outcome {
  const known = [holder, ...rivals].find((each) => isSameClient(each.client, event.client));
  if (known === undefined) {
    const own = leadershipTermBegunByWrite(event, holder);
    return withoutEnded({ holder, rivals: [...rivals, own], changes: [] }, own);
  }
  const between = [holder, ...rivals].filter((each) => each.renewedMs > known.renewedMs);
  const { own, partner, changes } = returned(known, between, event);
  const updated = (term: LeadershipTerm): LeadershipTerm =>
    term === known ? own : term === partner ? asShared(term) : term;
  // Only the holder can be late. Sharing shows in the write of either pod.
  const shown = known === holder || partner !== undefined ? changes : [];
  return withoutEnded({ holder: updated(holder), rivals: rivals.map(updated), changes: shown }, own);
}

/** A client that has a term writes again. `between` has the terms of those that have written since its last write. */
function returned(known: LeadershipTerm, between: readonly LeadershipTerm[], event: LockWriteEvent): Return {
  const renewed = leadershipTermAfterRenewal(event, known);
  const partner = between.findLast((each) => takesTurn(known, each, event));
  if (partner !== undefined) {
    const own = asShared(renewed);
    return { own, partner, changes: [{ how: 'shared', from: partner, to: own, atMs: event.atMs }] };
  }
  const candidates = between.filter((each) => isSameUser(each.client, known.client));
  if (candidates.length === 0)
    return { own: renewed, changes: termChangesFromLateRenewal(known, renewed, event) };
  // A candidate that has written twice may have taken and released the lock. The gap was then no renewal, and the rhythm starts anew.
  const mayHaveLost =
    !known.isShared && candidates.some((each) => holderWriteTimesSince(each, known.renewedMs).length > 1);
  return { own: mayHaveLost ? { ...renewed, renewals: 0, gapsMs: [] } : renewed, changes: [] };
}

function asShared(term: LeadershipTerm): LeadershipTerm {
  return { ...term, isShared: true };
}

/** Whether another client that writes the lock may be a leader, and does not just set a label. */
export function mayOtherWriterBeLeader(rival: LeadershipTerm, holder: LeadershipTerm): boolean {
  if (rival.record !== null) return true;
  return rival.writes >= minWritesToCountAsLeader && isSameUser(rival.client, holder.client);
}

/**
 * The rule for a shared identity: a pod renews again within its lease, after another pod has renewed the same election. Without request
 * bodies, both must be known to renew, and the other must have written just once since, because the use of a mutex takes two writes.
 */
function takesTurn(own: LeadershipTerm, other: LeadershipTerm, { record, atMs }: LockWriteEvent): boolean {
  if (atMs - own.renewedMs >= own.leaseMs) return false;
  if (record !== null) return other.record !== null && hasAllElectionFields(record);
  return (
    mayOtherWriterBeLeader(own, other) &&
    mayOtherWriterBeLeader(other, own) &&
    holderWriteTimesSince(other, own.renewedMs).length === 1
  );
}

/** Ends the terms that the latest write of `writer` shows to be over, and forgets the clients that have only set a label. */
function withoutEnded({ holder, rivals, changes }: Outcome, writer: LeadershipTerm): Outcome {
  const leaders = [holder, ...rivals.filter((each) => mayOtherWriterBeLeader(each, writer))];
  const others = maySucceed(writer, holder, rivals) ? leaders.filter((each) => each !== writer) : [];
  const ousted = others.filter((each) => isOusted(each, writer));
  const first = ousted.includes(holder) ? writer : holder;
  const stays = (rival: LeadershipTerm): boolean =>
    leaders.includes(rival) ? !ousted.includes(rival) : !hasLeaseOfTermExpiredAt(rival, writer.renewedMs);
  return {
    holder: first,
    rivals: rivals.filter((each) => each !== first && stays(each)).slice(-rivalsMax),
    changes: [...ousted.map((each) => oustingOf(each, writer, leaders)), ...changes],
  };
}

/**
 * Whether a writer may be the next holder. Without request bodies, another user is that only if it is a program, and no candidate with the
 * holder's own user has written since.
 */
function maySucceed(
  { record, client }: LeadershipTerm,
  holder: LeadershipTerm,
  rivals: readonly LeadershipTerm[],
): boolean {
  if (record !== null || isSameUser(client, holder.client)) return true;
  const hasCome = (rival: LeadershipTerm): boolean =>
    isSameUser(rival.client, holder.client) && rival.renewedMs > holder.renewedMs;
  return !isKubectlOrLockwarden(client?.agent ?? '') && !rivals.some(hasCome);
}

/** A term is over if its lease is, or if another client has kept writing while the holder missed a renewal. */
function isOusted(term: LeadershipTerm, by: LeadershipTerm): boolean {
  const keepsWriting =
    steadyRenewalIntervalMs(by) !== null &&
    holderWriteTimesSince(by, term.renewedMs).length >= minWritesToCountAsLeader;
  if (term.release !== null || hasLeaseOfTermExpiredAt(term, by.renewedMs))
    return keepsWriting || by.record !== null || isSameUser(term.client, by.client);
  // If the holder's writes have content, the next one will show whether its term has ended.
  if (term.record !== null && by.record === null) return false;
  return keepsWriting && by.renewedMs - term.renewedMs > missedGaps * (steadyRenewalIntervalMs(term) ?? 0);
}

/** The end of a term that another client has replaced. It is dated at the first write of `by` after the term's last write. */
function oustingOf(
  term: LeadershipTerm,
  by: LeadershipTerm,
  leaders: readonly LeadershipTerm[],
): LeadershipTermChange {
  const atMs =
    by.seenMs > term.renewedMs ? by.seenMs : (holderWriteTimesSince(by, term.renewedMs)[0] ?? by.renewedMs);
  // The lock has not lost its leader if another pod with the same identity has gone on.
  const isSurvived =
    term.isShared && leaders.some((each) => each.isShared && each.renewedMs > term.renewedMs);
  return changeEndingLeadershipTerm(term, isSurvived ? 'passed' : oustedAs(term, by, atMs), by, atMs);
}

function oustedAs(term: LeadershipTerm, by: LeadershipTerm, atMs: number): LeadershipTermEndKind {
  if (term.release !== null) return classifyReleaseByAuthor(term);
  // A candidate that was writing before the holder's last renewal has not taken the lock from it.
  const wasBeside = by.seenMs < term.renewedMs && by.renewals > 0 && isSameUser(term.client, by.client);
  if (wasBeside) return 'passed';
  return term.record === null || by.record === null
    ? 'silent'
    : (classifyLateRenewal(term, atMs, true) ?? 'passed');
}
