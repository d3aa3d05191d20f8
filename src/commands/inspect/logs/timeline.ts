/**
 * Reconstructs from logs who held a lock when. Changes of holder give start and end times, and a refusal shows the holder at that moment.
 * Periods without evidence are marked unknown, never guessed.
 */
import type { Cause } from '../../../reports/diagnosis/evidence.ts';
import type { Observed } from '../../../reports/diagnosis/incident-record.ts';
import type { Incident } from '../../../reports/diagnosis/incident.ts';
import type { Period } from '../../../reports/records/coverage.ts';
import { incidentsOfLog, observedChanges } from './lost-leaders.ts';
import type { LockLogEntry, LockName, Rejection } from './entry.ts';
import { groupRejections, isReplayed } from './rejections.ts';

export interface Span extends Period {
  /** `unknown`: the holder changed during the span, but the change is not in the logs. */
  readonly kind: 'held' | 'free' | 'unknown';
  readonly holder: string | null;
  /** Whether the start and end are exact. If not, the span may have begun earlier or ended later. */
  readonly isFromKnown: boolean;
  readonly isToKnown: boolean;
  /** The user who acquired or released the lock, if that was logged. */
  readonly pod: string | null;
  readonly requester: string | null;
  /** Why the leader was lost, if nobody led because of that. */
  readonly cause?: Cause;
}

export interface Timeline extends Period {
  readonly lock: LockName;
  /** Whether `toMs` is the present, so that the last span is still going on. */
  readonly isLive: boolean;
  /** Contiguous, in time order. */
  readonly spans: readonly Span[];
  readonly rejections: readonly Rejection[];
  readonly incidents: readonly Incident[];
}

/** The holder that the lock itself names. */
export interface CurrentHolder {
  readonly holder: string | null;
  readonly sinceMs: number | null;
  /** When its lease ran out, if it did: the record still names the holder, but nobody leads. */
  readonly expiredMs: number | null;
}

/** A change of holder, or a write that only shows who the holder was. */
interface HolderSighting {
  readonly atMs: number;
  /** `record.holder` held the lock before the step. */
  readonly record: LockLogEntry['record'];
  /** Absent if the holder did not change. */
  readonly newHolder?: string | null;
}

/** LIMIT: the usual lease duration. A shorter drawing shows nothing useful. */
const marginMinMs = 15_000;
const marginPart = 0.04;
/** LIMIT: the API server waits no longer for a review. */
const raceMs = 2_000;
/** In these clauses, the holder is that of a deleted lock. */
const clausesAfterDeletion = ['C3', 'U3'];
const holderTransitions = ['create-held', 'acquire', 'takeover', 'release', 'delete'];

/** All `entries` and `observed` must be about `lock`. `now` is the holder at the end of the period. */
export function timelineOf(
  lock: LockName,
  entries: readonly LockLogEntry[],
  asked?: Period,
  now?: CurrentHolder,
  observed: readonly Observed[] = [],
): Timeline {
  const incidents = incidentsOfLog(entries, observed);
  const known = entries.some(({ kind }) => kind === 'change')
    ? entries
    : [...entries, ...observedChanges(lock, observed)];
  const vacancies = incidents.flatMap((each) => vacancyOf(each, known) ?? []);
  const period =
    asked ??
    periodAround([...known, ...vacancies.map(({ fromMs, toMs }) => ({ atMs: fromMs, lastMs: toMs }))]);
  const { fromMs } = period;
  const toMs = Math.max(fromMs + 1, period.toMs);
  const all = spansOf(withoutLostRaces(stepsOf(known), now), fromMs);
  if (now === undefined) extendLast(all, toMs, false);
  else addCurrentHolder(all, now, period);
  const spans = vacancies
    .reduce<readonly Span[]>(withVacancy, all)
    // An empty span stays if its start is known, so that its holder still appears.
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
    rejections: groupRejections(entries),
    incidents: incidents.filter(({ time, ledAgain }) => Date.parse(ledAgain ?? time) >= fromMs),
  };
}

function vacancyOf(
  { time, holder, leaderlessMs, cause, ongoing }: Incident,
  entries: readonly LockLogEntry[],
): Span | null {
  if (leaderlessMs === null || leaderlessMs === 0) return null;
  const renewedMs = Date.parse(time);
  // A thief's only write is also its last renewal. Its term must not vanish because the log dates that write a little later.
  const taken = entries.findLast(
    ({ kind, atMs, record }) =>
      kind === 'change' &&
      holder !== null &&
      record.newHolder === holder &&
      Math.abs(atMs - renewedMs) < raceMs,
  );
  const fromMs = Math.max(renewedMs, (taken?.atMs ?? -Infinity) + 1);
  const toMs = Math.max(fromMs, renewedMs + leaderlessMs);
  return { ...newSpan(null, fromMs, true), toMs, isToKnown: !ongoing, cause };
}

/** Puts a time without a leader in the place of what the lock's record said about it. */
function withVacancy(spans: readonly Span[], lost: Span): readonly Span[] {
  // Without a next holder, nothing shows that the last one has come back. The log dates a takeover a little differently.
  const next = spans.find((each) => each.kind === 'held' && each.fromMs > lost.fromMs && each.isFromKnown);
  const isOpen = !lost.isToKnown;
  const isNear = next !== undefined && Math.abs(next.fromMs - lost.toMs) < raceMs;
  const toMs = isOpen || isNear ? (next?.fromMs ?? Math.max(lost.toMs, spans.at(-1)?.toMs ?? 0)) : lost.toMs;
  const before = spans
    .filter((each) => each.fromMs < lost.fromMs)
    .map((each) => (each.toMs > lost.fromMs ? { ...each, toMs: lost.fromMs, isToKnown: true } : each));
  const after = spans
    .filter((each) => each.toMs > toMs || each.fromMs >= toMs)
    .map((each) => (each.fromMs < toMs ? { ...each, fromMs: toMs, isFromKnown: true } : each));
  return [...before, { ...lost, toMs, isToKnown: !isOpen || next !== undefined }, ...after];
}

function periodAround(entries: readonly Pick<LockLogEntry, 'atMs' | 'lastMs'>[]): Period {
  // `Math.min(...list)` overflows the stack for long lists.
  const first = entries.reduce((ms, { atMs }) => Math.min(ms, atMs), Infinity);
  const last = entries.reduce((ms, { lastMs }) => Math.max(ms, lastMs), -Infinity);
  const margin = Math.max(marginMinMs, Math.round((last - first) * marginPart));
  return { fromMs: first - margin, toMs: last + margin };
}

function stepsOf(entries: readonly LockLogEntry[]): readonly HolderSighting[] {
  const changes = entries.filter(({ kind }) => kind === 'change');
  const loggedChanges = new Set(changes.map(({ record }) => record.reviewUid));
  const steps = entries.flatMap(({ kind, atMs, lastMs, record }): HolderSighting[] => {
    if (kind === 'change') return [{ atMs, record, newHolder: record.newHolder }];
    // A violation that was allowed changed the lock. It is skipped if that change has its own log line.
    const isStored = (record.enforcement !== 'Deny' || isReplayed(record)) && !record.dryRun;
    if (isStored && holderTransitions.includes(record.transition))
      return loggedChanges.has(record.reviewUid) ? [] : [{ atMs, record, newHolder: record.wouldBeHolder }];
    if (clausesAfterDeletion.includes(record.rule)) return [];
    const times = lastMs > atMs && record.enforcement === 'Deny' ? [atMs, lastMs] : [atMs];
    return times.map((ms) => ({ atMs: ms, record }));
  });
  return steps.sort((a, b) => a.atMs - b.atMs);
}

/**
 * Candidates that write at the same moment are all allowed and logged, but only one write is stored. The next known holder shows which.
 * Without that evidence, all are kept.
 */
function withoutLostRaces(
  steps: readonly HolderSighting[],
  now: CurrentHolder | undefined,
): readonly HolderSighting[] {
  const races: [HolderSighting, ...HolderSighting[]][] = [];
  for (const step of steps) {
    const race = races.at(-1);
    if (race !== undefined && areRacing(race[0], step)) race.push(step);
    else races.push([step]);
  }
  return races.flatMap((race, index) => {
    const winner = (races[index + 1]?.[0].record ?? now)?.holder;
    return race.find(({ newHolder }) => newHolder === winner) ?? race;
  });
}

function areRacing(first: HolderSighting, other: HolderSighting): boolean {
  const areChanges = first.newHolder !== undefined && other.newHolder !== undefined;
  return areChanges && first.record.holder === other.record.holder && other.atMs - first.atMs < raceMs;
}

/** INVARIANT: the last span ends at the last step that confirmed its holder. */
function spansOf(steps: readonly HolderSighting[], fromMs: number): Span[] {
  const spans: Span[] = [];
  for (const { atMs, record, newHolder } of steps) {
    const { holder, pod, requester } = record;
    const last = spans.at(-1);
    if (last === undefined) spans.push(newSpan(holder, Math.min(fromMs, atMs), false));
    else if (last.holder !== holder) spans.push(gap(last.toMs, atMs), newSpan(holder, atMs, false));
    extendLast(spans, atMs, newHolder !== undefined);
    if (newHolder !== undefined) spans.push({ ...newSpan(newHolder, atMs, true), pod, requester });
  }
  return spans;
}

/** If the last logged holder is not the current one, a change is missing from the logs. */
function addCurrentHolder(spans: Span[], now: CurrentHolder, { fromMs, toMs }: Period): void {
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

function newSpan(holder: string | null, fromMs: number, isFromKnown: boolean): Span {
  const kind = holder === null ? 'free' : 'held';
  return { kind, holder, fromMs, toMs: fromMs, isFromKnown, isToKnown: false, pod: null, requester: null };
}

function gap(fromMs: number, toMs: number): Span {
  return { ...newSpan(null, fromMs, false), kind: 'unknown', toMs };
}

function extendLast(spans: Span[], toMs: number, isToKnown: boolean): void {
  const last = spans.pop();
  if (last !== undefined) spans.push({ ...last, toMs, isToKnown });
}
