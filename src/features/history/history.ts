/**
 * Works out who held a lock when, from the writes that a watch or a log shows. The writes must come in time order. Pure.
 *
 * INVARIANT: this history is used only for reports. The webhook decides by core/lock-memory.ts, and the early release of a dead holder's
 * lock relies on its own proof.
 * INVARIANT: less evidence gives a vaguer answer, never a different answer.
 */
import { releasedLeaseDurationMs, type LockRecord } from '../../core/lock.ts';
import {
  termChangesFromLateRenewal,
  changeEndingLeadershipTerm,
  classifyLeadershipTermEnd,
  noLeadershipTermChanges,
  type LeadershipTermChange,
} from './change.ts';
import {
  applyWriteToTermsOfAllLockWriters,
  minWritesToCountAsLeader,
  mayOtherWriterBeLeader,
} from './contest.ts';
import {
  isSameClient,
  isSameUser,
  classifyNonHolderFieldManager,
  type LockReleaserKind,
  type LockWriteEvent,
} from './event.ts';
import {
  leadershipTermBegunByWrite,
  lateRenewalThresholdMs,
  leadershipTermAfterRenewal,
  type LeadershipTerm,
} from './term.ts';

/**
 * The state of one lock's leadership after the writes seen so far. The state does not grow with the number of writes, so a caller that
 * needs earlier terms must collect them from `changes` after each write.
 */
export interface LockLeadershipHistory {
  /** The term of the lock's most recent holder. The term is kept after a release, until the next holder takes the lock. */
  readonly term: LeadershipTerm | null;
  /**
   * The terms of other clients that write the lock during the holder's term, under the same identity or with content that the audit log
   * lacks. Nearly always null.
   */
  readonly contest: { readonly rivals: readonly LeadershipTerm[] } | null;
  /** The ends and interruptions of terms that the latest write revealed. Empty after a renewal that was on time. */
  readonly changes: readonly LeadershipTermChange[];
}

export const emptyLeadershipHistory: LockLeadershipHistory = {
  term: null,
  contest: null,
  changes: noLeadershipTermChanges,
};

/**
 * LIMIT: a write whose renewTime is more than this much older than the write itself is no renewal, because a client reads its clock just
 * before it sends a renewal.
 */
const sendingMs = 500;

export function applyWriteToLeadershipHistory(
  history: LockLeadershipHistory,
  event: LockWriteEvent,
): LockLeadershipHistory {
  const last = mostRecentlyRenewedTerm(history);
  if (last === null || beganWithLabel(last, event)) return begun(event);
  if (isRelease(last, event)) return released(history, last, event);
  if (beginsTerm(last, event)) return taken(history, last, event);
  if (isEdit(history, last, event)) return edited(history, last, event);
  if (history.contest === null && isOfHolder(last, event)) return renewed(last, event);
  const { holder, rivals, changes } = applyWriteToTermsOfAllLockWriters(
    history.term ?? last,
    history.contest?.rivals ?? [],
    event,
  );
  return { term: holder, contest: rivals.length === 0 ? null : { rivals }, changes };
}

/** Returns the holder's term, and the terms of other clients that write the lock and may be leading at the same time. */
export function termsOfPossibleLeaders({ term, contest }: LockLeadershipHistory): readonly LeadershipTerm[] {
  return term === null
    ? []
    : [term, ...(contest?.rivals.filter((each) => mayOtherWriterBeLeader(each, term)) ?? [])];
}

/** Returns the most recently renewed term among all clients that may be leading; null if no holder has been seen. */
export function mostRecentlyRenewedTerm(history: LockLeadershipHistory): LeadershipTerm | null {
  if (history.contest === null) return history.term;
  return termsOfPossibleLeaders(history).reduce((a, b) => (b.renewedMs > a.renewedMs ? b : a));
}

/**
 * Whether the first writer in an audit log, which was taken for the holder, probably only edited the lock, as by setting a label. If so,
 * the lock's history starts anew with the other client that writes next.
 */
function beganWithLabel(
  { fromMs, seenMs, writes, record, client }: LeadershipTerm,
  event: LockWriteEvent,
): boolean {
  if (fromMs !== -Infinity || writes >= minWritesToCountAsLeader || client === null) return false;
  if (record === null) return !isSameUser(client, event.client);
  const hasOldRenewTime = (record.renewTime?.at ?? Infinity) < seenMs - sendingMs;
  return writes === 1 && hasOldRenewTime && !isSameClient(client, event.client);
}

function leavesNoHolder({ did, record }: LockWriteEvent): boolean {
  return did === 'deleted' || record?.holder === null;
}

/** Whether a write releases the lock. Some clients release by shortening the lease to one second, and leave their identity. */
function isRelease(term: LeadershipTerm, event: LockWriteEvent): boolean {
  const { record } = event;
  if (record?.leaseDurationMs !== releasedLeaseDurationMs || leavesNoHolder(event))
    return leavesNoHolder(event);
  return record.holder === term.record?.holder && term.leaseMs > releasedLeaseDurationMs;
}

function beginsTerm(term: LeadershipTerm, event: LockWriteEvent): boolean {
  const { record, client, isCreation = false } = event;
  // If the audit log lacks the request body, a write to a released lock begins a term only if it is a creation or comes from the last
  // holder's user. A write by another user may only have set a label.
  if (term.release !== null) return record !== null || isCreation || isSameUser(term.client, client);
  if (record === null) return false;
  if (term.record === null) return !isSameClient(term.client, client);
  if (record.holder !== term.record.holder) return true;
  // A changed leaseTransitions from another pod begins a new term even under the same identity, because programs that pass a Lease on under
  // one identity increment that counter each time.
  return record.transitions !== term.record.transitions && !isOfHolder(term, event);
}

/**
 * Whether a write is a mere edit of the lock rather than a renewal: it leaves renewTime and the lease duration unchanged, as when a label
 * or `preferredHolder` is set.
 */
function isEdit(
  history: LockLeadershipHistory,
  term: LeadershipTerm,
  { record, client }: LockWriteEvent,
): boolean {
  if (record === null || !hasSamePromise(record, term.record)) return false;
  // Pods that share an identity may write the same renewTime, if they write whole seconds, so that still counts as a renewal.
  return !termsOfPossibleLeaders(history).some((each) => each.isShared && isSameClient(each.client, client));
}

function hasSamePromise({ renewTime, leaseDurationMs }: LockRecord, before: LockRecord | null): boolean {
  if (renewTime === null || before === null) return false;
  return renewTime.raw === before.renewTime?.raw && leaseDurationMs === before.leaseDurationMs;
}

/**
 * Whether a write comes from the current holder. Writes under one identity count as one holder's, unless their tokens show two different
 * pods. A Lease without acquireTime is exempt, because it only signals liveness, and several pods may renew it on purpose.
 */
function isOfHolder(term: LeadershipTerm, { record, client }: LockWriteEvent): boolean {
  if (record === null || term.record === null) return isSameClient(term.client, client);
  const [known, pod] = [term.client?.pod?.id, client?.pod?.id];
  return known === undefined || pod === undefined || known === pod || record.acquireTime === null;
}

function alone(term: LeadershipTerm, changes = noLeadershipTermChanges): LockLeadershipHistory {
  return { term, contest: null, changes };
}

function begun(event: LockWriteEvent): LockLeadershipHistory {
  return leavesNoHolder(event) ? emptyLeadershipHistory : alone(leadershipTermBegunByWrite(event, null));
}

function renewed(term: LeadershipTerm, event: LockWriteEvent): LockLeadershipHistory {
  const to = leadershipTermAfterRenewal(event, term);
  return alone(to, termChangesFromLateRenewal(term, to, event));
}

/**
 * Processes an edit of the lock that is no renewal, and records if its preferredHolder asks the holder to step down. The request is ignored
 * if the holder's renewal was already late, because the holder then did not stop because of the request.
 */
function edited(
  history: LockLeadershipHistory,
  term: LeadershipTerm,
  { record, atMs }: LockWriteEvent,
): LockLeadershipHistory {
  const isAsked = record?.preferredHolder !== undefined && record.preferredHolder !== record.holder;
  if (!isAsked || history.contest !== null || atMs - term.renewedMs > lateRenewalThresholdMs(term))
    return { ...history, changes: noLeadershipTermChanges };
  return alone({ ...term, wasAskedToLeave: true });
}

/**
 * Records that the lock was released or deleted. The end of the term is not reported yet, because only the next holder's write shows
 * whether somebody cleared the lock in order to take it before the lease expired.
 */
function released(
  history: LockLeadershipHistory,
  last: LeadershipTerm,
  event: LockWriteEvent,
): LockLeadershipHistory {
  if (last.release !== null) return alone(last);
  // The term that a release ends may belong to another candidate than the known holder, because that candidate may have taken the lock with
  // a write that was audited without its request body.
  const candidates = history.contest?.rivals.filter((each) => isSameUser(each.client, last.client)) ?? [];
  const terms = [...termsOfPossibleLeaders(history), ...candidates];
  const term = terms.find((each) => isSameClient(each.client, event.client)) ?? last;
  const release = { by: releaserOf(term, event), isNext: event.isNext };
  const to = { ...term, endedMs: event.atMs, release };
  return alone(to, othersEnded(history, term, to, event.atMs));
}

function releaserOf(term: LeadershipTerm, { did, client, watched }: LockWriteEvent): LockReleaserKind {
  if (watched !== undefined) return watched.by;
  if (isSameClient(term.client, client)) return 'holder';
  return did === 'deleted' ? 'deleter' : classifyNonHolderFieldManager(client?.agent ?? '');
}

function taken(
  history: LockLeadershipHistory,
  last: LeadershipTerm,
  event: LockWriteEvent,
): LockLeadershipHistory {
  const [to, atMs] = [leadershipTermBegunByWrite(event, last), takenAtMs(last, event)];
  return alone(to, [
    ...othersEnded(history, last, to, atMs),
    changeEndingLeadershipTerm(last, classifyLeadershipTermEnd(last, event), to, atMs),
  ]);
}

/**
 * Returns when the new holder took the lock. If the watch missed the takeover and shows only a later renewal, the lock's acquireTime is
 * used, provided that the holder's clock is right.
 */
function takenAtMs(before: LeadershipTerm, { record, atMs, isNext, watched }: LockWriteEvent): number {
  const acquiredMs = watched?.isClockOff === false ? (record?.acquireTime?.at ?? 0) : 0;
  const wasMissed = acquiredMs > before.renewedMs + (isNext ? before.leaseMs : 0);
  return wasMissed ? Math.min(acquiredMs, atMs) : atMs;
}

/**
 * Ends the terms of the other clients that were writing the lock alongside the term `last`. Those terms are marked as ended without a loss,
 * because the lock has lost its leader only once.
 */
function othersEnded(
  history: LockLeadershipHistory,
  last: LeadershipTerm,
  to: LeadershipTerm,
  atMs: number,
): readonly LeadershipTermChange[] {
  const others = termsOfPossibleLeaders(history).filter((each) => each !== last);
  return others.map((each) => changeEndingLeadershipTerm(each, 'passed', to, atMs));
}
