/**
 * Reconstructs from logs who held a lock when. Changes of holder give start and end times, and a rejection shows the holder at that moment.
 * Periods without evidence are marked unknown, never guessed.
 */
import { emptyLockRecord } from '../../../core/lock.ts';
import type { LockLossCause } from '../../../reports/diagnosis/evidence.ts';
import type { LockLossWithFacts } from '../../../reports/diagnosis/incident-record.ts';
import type { LockLossIncident } from '../../../reports/diagnosis/incident.ts';
import { applyWriteToLeadershipHistory, emptyLeadershipHistory } from '../../../reports/history/history.ts';
import type { TimePeriod } from '../../../reports/records/coverage.ts';
import { lockLossesInLog, withUnloggedHolderChanges } from './lost-leaders.ts';
import type { LockLogEntry, LoggedLockName, LoggedViolation } from './entry.ts';
import { mergeRepeatedRejections } from './rejections.ts';
import {
  concurrentWriteWindowMs,
  loggedHoldersOverTime,
  withoutFailedLockCreations,
  type LoggedHolderAtTime,
} from './sightings.ts';

export interface TimelineSpan extends TimePeriod {
  /** `unknown`: the lock's holder changed during this span of the timeline, but the change is not in the logs. */
  readonly kind: 'held' | 'free' | 'unknown';
  readonly holder: string | null;
  /** Whether the start and the end of this span are exact. If not, the span may have begun earlier or ended later. */
  readonly isFromKnown: boolean;
  readonly isToKnown: boolean;
  /** The pod and the user that acquired or released the lock at the start of this span, if that was logged. */
  readonly pod: string | null;
  readonly requester: string | null;
  /** For a span in which nobody led: why the previous leader lost the lock, if that was diagnosed. */
  readonly cause?: LockLossCause;
}

export interface LockTimeline extends TimePeriod {
  readonly lock: LoggedLockName;
  /** Whether the timeline ends at the present, so that its last span is still going on. */
  readonly isLive: boolean;
  /** The spans in which the lock was held, free or in an unknown state. They are in time order, and leave no holes. */
  readonly spans: readonly TimelineSpan[];
  readonly rejections: readonly LoggedViolation[];
  readonly incidents: readonly LockLossIncident[];
}

/** The holder that the lock object names at present, as opposed to what the logs say. */
export interface CurrentHolder {
  readonly holder: string | null;
  readonly sinceMs: number | null;
  /** When the present holder's lease expired; null if it has not. After that, the lock still names it, but nobody leads. */
  readonly expiredMs: number | null;
}

/**
 * LIMIT: a timeline extends at least this far before the first log record and after the last. This is the usual lease duration; a shorter
 * timeline shows nothing useful.
 */
const marginMinMs = 15_000;
const marginPart = 0.04;

/**
 * Builds the timeline of who held a lock when. The log records (`entries`) and the reported losses of leaders (`observed`) must all be
 * about `lock`. `now` is the holder at the end of the period.
 */
export function lockTimelineOf(
  lock: LoggedLockName,
  entries: readonly LockLogEntry[],
  asked?: TimePeriod,
  now?: CurrentHolder,
  observed: readonly LockLossWithFacts[] = [],
): LockTimeline {
  const stored = withoutFailedLockCreations(entries);
  const incidents = lockLossesInLog(stored, observed);
  const known = withUnloggedHolderChanges(lock, stored, observed);
  const vacancies = incidents.flatMap((each) => vacancyOf(each, known) ?? []);
  const period =
    asked ??
    periodAround([...known, ...vacancies.map(({ fromMs, toMs }) => ({ atMs: fromMs, lastMs: toMs }))]);
  const { fromMs } = period;
  const toMs = Math.max(fromMs + 1, period.toMs);
  const all = spansOf(loggedHoldersOverTime(known, now?.holder), fromMs);
  if (now === undefined) extendLast(all, toMs, false);
  else addCurrentHolder(all, now, period);
  const spans = vacancies
    .reduce<readonly TimelineSpan[]>(withVacancy, all)
    // Keep a span of length zero if its start is exact, so that a very brief holder still appears in the timeline.
    .filter((span) => span.toMs > span.fromMs || span.isFromKnown)
    .filter((span) => span.toMs >= fromMs && span.fromMs <= toMs)
    .map((span) => ({
      ...span,
      fromMs: Math.max(span.fromMs, fromMs),
      toMs: Math.min(span.toMs, toMs),
      isFromKnown: span.isFromKnown && span.fromMs >= fromMs,
      isToKnown: span.isToKnown && span.toMs <= toMs,
    }));
  return {
    lock,
    fromMs,
    toMs,
    isLive: now !== undefined,
    spans,
    rejections: mergeRepeatedRejections(entries),
    incidents: incidents.filter(({ time, ledAgain }) => Date.parse(ledAgain ?? time) >= fromMs),
  };
}

function vacancyOf(
  { time, holder, leaderlessMs, cause, ongoing }: LockLossIncident,
  entries: readonly LockLogEntry[],
): TimelineSpan | null {
  if (leaderlessMs === null || leaderlessMs === 0) return null;
  const renewedMs = Date.parse(time);
  // Start the leaderless span no earlier than the logged acquisition by the holder. A thief that writes only once has that write as its
  // last renewal, and the log's timestamp for it is a little later, so the thief would otherwise vanish from the timeline.
  const taken = entries.findLast(
    ({ kind, atMs, record }) =>
      kind === 'change' &&
      holder !== null &&
      record.newHolder === holder &&
      Math.abs(atMs - renewedMs) < concurrentWriteWindowMs,
  );
  const fromMs = Math.max(renewedMs, (taken?.atMs ?? -Infinity) + 1);
  const toMs = Math.max(fromMs, renewedMs + leaderlessMs);
  return { ...newSpan(null, fromMs, true), toMs, isToKnown: !ongoing, cause };
}

/** Inserts a leaderless period into a timeline, in place of the spans in which the lock still named its dead holder. */
function withVacancy(spans: readonly TimelineSpan[], lost: TimelineSpan): readonly TimelineSpan[] {
  // End the leaderless period at the next logged acquisition if it has no known end, or ends close to that acquisition, which the log dates
  // a little differently. If nobody acquired the lock, an open period lasts to the end of the timeline.
  const taken = spans.find((each) => each.kind === 'held' && each.fromMs > lost.fromMs && each.isFromKnown);
  const isOpen = !lost.isToKnown;
  const isNear = taken !== undefined && Math.abs(taken.fromMs - lost.toMs) < concurrentWriteWindowMs;
  const toMs = isOpen || isNear ? (taken?.fromMs ?? Math.max(lost.toMs, spans.at(-1)?.toMs ?? 0)) : lost.toMs;
  const before = spans
    .filter((each) => each.fromMs < lost.fromMs)
    .map((each) => (each.toMs > lost.fromMs ? { ...each, toMs: lost.fromMs, isToKnown: true } : each));
  const after = spans
    .filter((each) => each.toMs > toMs || each.fromMs >= toMs)
    .map((each) => (each.fromMs < toMs ? { ...each, fromMs: toMs, isFromKnown: true } : each));
  return [...before, { ...lost, toMs, isToKnown: !isOpen || taken !== undefined }, ...after];
}

function periodAround(entries: readonly Pick<LockLogEntry, 'atMs' | 'lastMs'>[]): TimePeriod {
  // Use `reduce`, because `Math.min(...list)` overflows the stack for long lists.
  const first = entries.reduce((ms, { atMs }) => Math.min(ms, atMs), Infinity);
  const last = entries.reduce((ms, { lastMs }) => Math.max(ms, lastMs), -Infinity);
  const margin = Math.max(marginMinMs, Math.round((last - first) * marginPart));
  return { fromMs: first - margin, toMs: last + margin };
}

/**
 * Builds one timeline span for each period in which one holder had the lock, and for each period in between. The log has no renewals, so no
 * lease is treated as expired here.
 *
 * INVARIANT: the last span ends at the last time at which the log shows its holder.
 */
function spansOf(sightings: readonly LoggedHolderAtTime[], fromMs: number): TimelineSpan[] {
  const spans: TimelineSpan[] = [];
  let history = emptyLeadershipHistory;
  for (const { atMs, holder, by } of sightings) {
    const [before, last, isNext] = [history.term, spans.at(-1), by !== undefined];
    const record = { ...emptyLockRecord, holder };
    history = applyWriteToLeadershipHistory(history, {
      did: 'stored',
      record,
      atMs,
      isNext,
      client: null,
      pod: null,
    });
    const { term } = history;
    if (last === undefined) spans.push(newSpan(holder, Math.min(fromMs, atMs), false));
    else if (term?.release === null ? term.writes === 1 : before?.release === null) {
      if (isNext) extendLast(spans, atMs, true);
      else spans.push(gap(last.toMs, atMs));
      spans.push({ ...newSpan(holder, atMs, isNext), ...by });
    }
    extendLast(spans, atMs, false);
  }
  return spans;
}

/**
 * Extends a timeline to the present, with the holder that the lock names now. If the last logged holder is another one, a change is missing
 * from the logs, and the time in between is marked unknown.
 */
function addCurrentHolder(spans: TimelineSpan[], now: CurrentHolder, { fromMs, toMs }: TimePeriod): void {
  let last = spans.at(-1);
  if (last?.holder !== now.holder) {
    const confirmedMs = last?.toMs ?? fromMs;
    const sinceMs = Math.max(confirmedMs, Math.min(toMs, now.sinceMs ?? confirmedMs));
    last = newSpan(now.holder, sinceMs, now.sinceMs !== null);
    spans.push(gap(confirmedMs, sinceMs), last);
  }
  const untilMs = Math.max(last.fromMs, Math.min(toMs, now.expiredMs ?? toMs));
  extendLast(spans, untilMs, true);
  if (untilMs < toMs) spans.push({ ...newSpan(null, untilMs, true), toMs, isToKnown: true });
}

function newSpan(holder: string | null, fromMs: number, isFromKnown: boolean): TimelineSpan {
  const kind = holder === null ? 'free' : 'held';
  return { kind, holder, fromMs, toMs: fromMs, isFromKnown, isToKnown: false, pod: null, requester: null };
}

function gap(fromMs: number, toMs: number): TimelineSpan {
  return { ...newSpan(null, fromMs, false), kind: 'unknown', toMs };
}

function extendLast(spans: TimelineSpan[], toMs: number, isToKnown: boolean): void {
  const last = spans.pop();
  if (last !== undefined) spans.push({ ...last, toMs, isToKnown });
}
