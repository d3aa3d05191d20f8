/**
 * Works out who held a lock when, as *terms* (term.ts), from the writes that a watch or a log shows. They must come in time order. Pure.
 *
 * INVARIANT: the history only reports. The webhook decides by core/memory/lock-memory.ts, and failover relies on its own proof.
 * INVARIANT: less evidence gives a vaguer answer, never a different one.
 */
import { releasedLeaseDurationMs, type LockRecord } from '../core/lock.ts';
import { lateRenewalChanges, endTerm, classifyTermEnd, noTermChanges, type TermChange } from './change.ts';
import { nextContest, leaderWritesMin, mayRivalLead } from './contest.ts';
import {
  isSameClient,
  isSameUser,
  classifyManager,
  type LockReleaserKind,
  type LockWriteEvent,
} from './event.ts';
import { beginTerm, lateRenewalThresholdMs, renewTerm, type LeadershipTerm } from './term.ts';

/**
 * What the writes so far show about one lock. It does not grow, so a caller that needs earlier terms must collect them from `changes` after
 * each write.
 */
export interface TermHistory {
  /** The latest holder's term. It is kept after a release, until the next holder comes. */
  readonly term: LeadershipTerm | null;
  /** The other clients that write the lock without a visible change of holder (see contest.ts). Nearly always null. */
  readonly contest: { readonly rivals: readonly LeadershipTerm[] } | null;
  /** What the latest write revealed. Empty after a punctual renewal. */
  readonly changes: readonly TermChange[];
}

export const emptyHistory: TermHistory = {
  term: null,
  contest: null,
  changes: noTermChanges,
};

/** LIMIT: a write whose renewTime is older than this is no renewal, because a client reads its clock just before it sends one. */
const sendingMs = 500;

export function nextHistory(history: TermHistory, event: LockWriteEvent): TermHistory {
  const last = latestTerm(history);
  if (last === null || beganWithLabel(last, event)) return firstHistory(event);
  if (isRelease(last, event)) return afterRelease(history, last, event);
  if (beginsTerm(last, event)) return afterTakeover(history, last, event);
  if (isEdit(history, last, event)) return afterEdit(history, last, event);
  if (history.contest === null && isOfHolder(last, event)) return afterRenewal(last, event);
  const { holder, rivals, changes } = nextContest(history.term ?? last, history.contest?.rivals ?? [], event);
  return { term: holder, contest: rivals.length === 0 ? null : { rivals }, changes };
}

/** The holder's term, and those of the rivals that may be leading too. */
export function leadingTerms({ term, contest }: TermHistory): readonly LeadershipTerm[] {
  return term === null ? [] : [term, ...(contest?.rivals.filter((each) => mayRivalLead(each, term)) ?? [])];
}

/** The term with the latest write, which may be a rival's. Null if no holder has been seen. */
export function latestTerm(history: TermHistory): LeadershipTerm | null {
  if (history.contest === null) return history.term;
  return leadingTerms(history).reduce((a, b) => (b.renewedMs > a.renewedMs ? b : a));
}

/** Whether the first writer in an audit log, which was taken for the holder, probably only set a label. The history then starts anew. */
function beganWithLabel(
  { fromMs, seenMs, writes, record, client }: LeadershipTerm,
  event: LockWriteEvent,
): boolean {
  if (fromMs !== -Infinity || writes >= leaderWritesMin || client === null) return false;
  if (record === null) return !isSameUser(client, event.client);
  const hasOldRenewTime = (record.renewTime?.at ?? Infinity) < seenMs - sendingMs;
  return writes === 1 && hasOldRenewTime && !isSameClient(client, event.client);
}

function leavesNoHolder({ did, record }: LockWriteEvent): boolean {
  return did === 'deleted' || record?.holder === null;
}

/** Whether a write releases or deletes the lock. Some clients release by shortening the lease to one second, and leave their identity. */
function isRelease(term: LeadershipTerm, event: LockWriteEvent): boolean {
  const { record } = event;
  if (leavesNoHolder(event)) return true;
  if (record?.leaseDurationMs !== releasedLeaseDurationMs) return false;
  return record.holder === term.record?.holder && term.leaseMs > releasedLeaseDurationMs;
}

function beginsTerm(term: LeadershipTerm, event: LockWriteEvent): boolean {
  const { record, client, isCreation = false } = event;
  // Without content, another user's write to a released lock may only have set a label.
  if (term.release !== null) return record !== null || isCreation || isSameUser(term.client, client);
  if (record === null) return false;
  if (term.record === null) return !isSameClient(term.client, client);
  if (record.holder !== term.record.holder) return true;
  // Programs that pass a Lease on under one identity increment leaseTransitions each time.
  return record.transitions !== term.record.transitions && !isOfHolder(term, event);
}

/** Whether a write is only an edit: it leaves renewTime and the duration unchanged, as when a label or `preferredHolder` is set. */
function isEdit(history: TermHistory, term: LeadershipTerm, { record, client }: LockWriteEvent): boolean {
  if (record === null || !hasSameLease(record, term.record)) return false;
  // Pods that share an identity and write whole seconds may renew with the same renewTime.
  return !leadingTerms(history).some((each) => each.isShared && isSameClient(each.client, client));
}

function hasSameLease({ renewTime, leaseDurationMs }: LockRecord, before: LockRecord | null): boolean {
  if (renewTime === null || before === null) return false;
  return renewTime.raw === before.renewTime?.raw && leaseDurationMs === before.leaseDurationMs;
}

/**
 * Whether a write comes from the holder of `term`. Writes under one identity are one holder's, unless their tokens show two pods. A Lease
 * without acquireTime is exempt: it only signals liveness, and several pods may renew it on purpose.
 */
function isOfHolder(term: LeadershipTerm, { record, client }: LockWriteEvent): boolean {
  if (record === null || term.record === null) return isSameClient(term.client, client);
  const known = term.client?.pod?.id;
  const pod = client?.pod?.id;
  return known === undefined || pod === undefined || known === pod || record.acquireTime === null;
}

function withoutRivals(term: LeadershipTerm, changes = noTermChanges): TermHistory {
  return { term, contest: null, changes };
}

function firstHistory(event: LockWriteEvent): TermHistory {
  return leavesNoHolder(event) ? emptyHistory : withoutRivals(beginTerm(event, null));
}

function afterRenewal(term: LeadershipTerm, event: LockWriteEvent): TermHistory {
  const to = renewTerm(event, term);
  return withoutRivals(to, lateRenewalChanges(term, to, event));
}

/** Notes that preferredHolder asks the holder to step down, unless its renewal was already late: it then stopped for another reason. */
function afterEdit(
  history: TermHistory,
  term: LeadershipTerm,
  { record, atMs }: LockWriteEvent,
): TermHistory {
  const isAsked = record?.preferredHolder !== undefined && record.preferredHolder !== record.holder;
  if (!isAsked || history.contest !== null || atMs - term.renewedMs > lateRenewalThresholdMs(term))
    return { ...history, changes: noTermChanges };
  return withoutRivals({ ...term, wasAskedToLeave: true });
}

/** Notes a release. The end of the term is not reported yet: only the next holder's write shows whether the release was part of a theft. */
function afterRelease(history: TermHistory, last: LeadershipTerm, event: LockWriteEvent): TermHistory {
  if (last.release !== null) return withoutRivals(last);
  // The release may end a rival's term, because the rival may have taken the lock with a write without content.
  const candidates = history.contest?.rivals.filter((each) => isSameUser(each.client, last.client)) ?? [];
  const terms = [...leadingTerms(history), ...candidates];
  const term = terms.find((each) => isSameClient(each.client, event.client)) ?? last;
  const user = event.watched?.user ?? event.client?.user ?? '';
  const release = { by: releaserOf(term, event), isNext: event.isNext, ...(user !== '' && { user }) };
  const to = { ...term, endedMs: event.atMs, release };
  return withoutRivals(to, endOtherTerms(history, term, to, event.atMs));
}

function releaserOf(term: LeadershipTerm, { did, client, watched }: LockWriteEvent): LockReleaserKind {
  if (watched !== undefined) return watched.by;
  if (isSameClient(term.client, client)) return 'holder';
  return did === 'deleted' ? 'deleter' : classifyManager(client?.agent ?? '');
}

function afterTakeover(history: TermHistory, last: LeadershipTerm, event: LockWriteEvent): TermHistory {
  const to = beginTerm(event, last);
  const atMs = takenAtMs(last, event);
  return withoutRivals(to, [
    ...endOtherTerms(history, last, to, atMs),
    endTerm(last, classifyTermEnd(last, event), to, atMs),
  ]);
}

/**
 * Dates a takeover. If the watch missed the takeover and shows only a later renewal, acquireTime dates it, provided that the holder's clock
 * is right.
 */
function takenAtMs(before: LeadershipTerm, { record, atMs, isNext, watched }: LockWriteEvent): number {
  const acquiredMs = watched?.isClockOff === false ? (record?.acquireTime?.at ?? 0) : 0;
  const wasMissed = acquiredMs > before.renewedMs + (isNext ? before.leaseMs : 0);
  return wasMissed ? Math.min(acquiredMs, atMs) : atMs;
}

/** Ends the leading terms other than `last` as `passed`, so that the lock does not count as having lost its leader several times. */
function endOtherTerms(
  history: TermHistory,
  last: LeadershipTerm,
  to: LeadershipTerm,
  atMs: number,
): readonly TermChange[] {
  const others = leadingTerms(history).filter((each) => each !== last);
  return others.map((each) => endTerm(each, 'passed', to, atMs));
}
