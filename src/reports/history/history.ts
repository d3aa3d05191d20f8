/**
 * Works out who held a lock when, from the writes that any source shows. They must come in time order. Pure.
 *
 * INVARIANT: a history only reports. The webhook decides by core/lock-memory.ts, and failover by its own proof.
 * INVARIANT: less evidence gives a vaguer answer, never another one.
 */
import { releasedLeaseDurationMs, type LockRecord } from '../../core/lock.ts';
import {
  termChangesFromLateRenewal,
  changeEndingLeadershipTerm,
  classifyLeadershipTermEnd,
  noLeadershipTermChanges,
  type LeadershipTermChange,
} from './change.ts';
import { applyWriteToCompetingTerms, minWritesToCountAsLeader, mayOtherWriterBeLeader } from './contest.ts';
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

/** Who holds one lock. Its size does not grow with the number of writes, so a reader that needs earlier terms keeps them from `changes`. */
export interface LockLeadershipHistory {
  /** The term of the last holder. It stays after a release, until the next holder comes. */
  readonly term: LeadershipTerm | null;
  /** Other clients that write during that term, under the same identity or with unknown content. Nearly always null. */
  readonly contest: { readonly rivals: readonly LeadershipTerm[] } | null;
  /** What the last event has revealed. Empty after a renewal that was on time. */
  readonly changes: readonly LeadershipTermChange[];
}

export const emptyLeadershipHistory: LockLeadershipHistory = {
  term: null,
  contest: null,
  changes: noLeadershipTermChanges,
};

/** LIMIT: a client reads its clock just before it sends a renewal. */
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
  const { holder, rivals, changes } = applyWriteToCompetingTerms(
    history.term ?? last,
    history.contest?.rivals ?? [],
    event,
  );
  return { term: holder, contest: rivals.length === 0 ? null : { rivals }, changes };
}

/** The holder's term, and those of the rivals that may lead too. */
export function termsOfPossibleLeaders({ term, contest }: LockLeadershipHistory): readonly LeadershipTerm[] {
  return term === null
    ? []
    : [term, ...(contest?.rivals.filter((each) => mayOtherWriterBeLeader(each, term)) ?? [])];
}

/** The open term with the latest write. */
export function mostRecentlyRenewedTerm(history: LockLeadershipHistory): LeadershipTerm | null {
  if (history.contest === null) return history.term;
  return termsOfPossibleLeaders(history).reduce((a, b) => (b.renewedMs > a.renewedMs ? b : a));
}

/** The first writer in a log counts as the holder, but it may only have set a label. The history starts anew if another client follows. */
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

/** Some clients release a lock by shortening its lease, and leave their identity in it. */
function isRelease(term: LeadershipTerm, event: LockWriteEvent): boolean {
  const { record } = event;
  if (record?.leaseDurationMs !== releasedLeaseDurationMs || leavesNoHolder(event))
    return leavesNoHolder(event);
  return record.holder === term.record?.holder && term.leaseMs > releasedLeaseDurationMs;
}

function beginsTerm(term: LeadershipTerm, event: LockWriteEvent): boolean {
  const { record, client, isCreation = false } = event;
  // Without its request body, the write of another user to a free lock may only have set a label.
  if (term.release !== null) return record !== null || isCreation || isSameUser(term.client, client);
  if (record === null) return false;
  if (term.record === null) return !isSameClient(term.client, client);
  if (record.holder !== term.record.holder) return true;
  // Programs that pass a Lease on under one identity count a transition each time.
  return record.transitions !== term.record.transitions && !isOfHolder(term, event);
}

/** Whether a write leaves renewTime and the lease duration as they were, as a label or `preferredHolder` does. That is no renewal. */
function isEdit(
  history: LockLeadershipHistory,
  term: LeadershipTerm,
  { record, client }: LockWriteEvent,
): boolean {
  if (record === null || !hasSamePromise(record, term.record)) return false;
  // Pods that share an identity may both write the same time, if they write whole seconds.
  return !termsOfPossibleLeaders(history).some((each) => each.isShared && isSameClient(each.client, client));
}

function hasSamePromise({ renewTime, leaseDurationMs }: LockRecord, before: LockRecord | null): boolean {
  if (renewTime === null || before === null) return false;
  return renewTime.raw === before.renewTime?.raw && leaseDurationMs === before.leaseDurationMs;
}

/** An identity counts as one holder unless tokens show two pods. Several pods may renew a heartbeat, which has no acquire time. */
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

/** A holder that was late before it was asked to step down has not stopped because of the request. */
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

/** Notes a release. It is not reported as a change yet, because only the next holder shows whether it was part of a takeover. */
function released(
  history: LockLeadershipHistory,
  last: LeadershipTerm,
  event: LockWriteEvent,
): LockLeadershipHistory {
  if (last.release !== null) return alone(last);
  // A candidate whose write was logged without its body may have taken the lock with it.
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
 * When the lock was taken. The first write that a watch shows may be a later one, and acquireTime then tells, if the holder's clock is
 * right.
 */
function takenAtMs(before: LeadershipTerm, { record, atMs, isNext, watched }: LockWriteEvent): number {
  const acquiredMs = watched?.isClockOff === false ? (record?.acquireTime?.at ?? 0) : 0;
  const wasMissed = acquiredMs > before.renewedMs + (isNext ? before.leaseMs : 0);
  return wasMissed ? Math.min(acquiredMs, atMs) : atMs;
}

/** Whatever ends the term `last` ends those of its rivals too, but the lock has lost its leader only once. */
function othersEnded(
  history: LockLeadershipHistory,
  last: LeadershipTerm,
  to: LeadershipTerm,
  atMs: number,
): readonly LeadershipTermChange[] {
  const others = termsOfPossibleLeaders(history).filter((each) => each !== last);
  return others.map((each) => changeEndingLeadershipTerm(each, 'passed', to, atMs));
}
