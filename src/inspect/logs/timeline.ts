/**
 * Draws from logs who held a lock when. Changes of holder give the starts and ends, and a rejection shows the holder at that moment. A lock
 * keeps naming a dead holder, so the times without a leader come from the replicas' incidents. Time without evidence is marked unknown.
 */
import { clipPeriods, type TimePeriod } from '../../features/summary/coverage.ts';
import {
  parseLoggedHolderChange,
  type LockLogEntry,
  type LoggedLockName,
  type LoggedViolation,
} from './entry.ts';
import { concurrentMs, outcomesOf } from './outcomes.ts';
import { mergeRepeats } from './rejections.ts';
import { isChangeLogged, sightingsOf, withoutFailedCreations, type HolderSighting } from './sightings.ts';
import type { LockLossCause, ExplainedLoss } from '../../symptoms/loss.ts';
import type { LossWithFacts } from '../../symptoms/loss-record.ts';
import type { LossExplainer } from './seams.ts';

export interface TimelineSpan extends TimePeriod {
  /** `unknown`: the time was not seen, or the holder changed and the change is not in the logs. */
  readonly kind: 'held' | 'free' | 'unknown';
  readonly holder: string | null;
  /** Whether the start is exact; `isToKnown` says that of the end. If not, the span may have begun earlier or ended later. */
  readonly isFromKnown: boolean;
  readonly isToKnown: boolean;
  /** Who acquired or released the lock at the start, if that was logged. */
  readonly pod: string | null;
  readonly requester: string | null;
  /** Why the previous leader lost the lock, if nobody led and that was diagnosed. */
  readonly cause?: LockLossCause;
}

export interface LockTimeline extends TimePeriod {
  readonly lock: LoggedLockName;
  /** Whether the last span is still going on. */
  readonly isLive: boolean;
  /** The spans in order, and without holes. */
  readonly spans: readonly TimelineSpan[];
  readonly rejections: readonly LoggedViolation[];
  readonly incidents: readonly ExplainedLoss[];
}

/** What the lock object says at present, as opposed to the logs. */
export interface CurrentHolder {
  readonly holder: string | null;
  readonly sinceMs: number | null;
  /** When its lease expired; null if it has not. */
  readonly expiredMs: number | null;
}

type Entries = readonly LockLogEntry[];
type Losses = readonly LossWithFacts[];

interface TimelineContext {
  readonly asked?: TimePeriod | undefined;
  readonly now?: CurrentHolder | undefined;
  readonly losses?: Losses | undefined;
  readonly gaps?: readonly TimePeriod[] | undefined;
  /** Without it, the timeline shows no time in which a lock still named a dead holder. */
  readonly explainer?: LossExplainer | undefined;
}

/**
 * Builds the timeline of one lock. `entries` and `losses` must all be about `lock`. `now` is the holder at the end of the period. `gaps`
 * were not seen.
 */
export function lockTimelineOf(
  lock: LoggedLockName,
  entries: Entries,
  { asked, now, losses = [], gaps = [], explainer }: TimelineContext = {},
): LockTimeline {
  const stored = withoutFailedCreations(entries);
  const incidents = explainer?.explainLosses(stored, losses, now?.holder) ?? [];
  const known = withUnloggedChanges(lock, stored, losses);
  const vacancies = incidents.flatMap((each) => vacancyOf(each, known) ?? []);
  const period =
    asked ??
    periodAround([...known.map(({ atMs, lastMs }) => ({ fromMs: atMs, toMs: lastMs })), ...vacancies]);
  const { fromMs } = period;
  const toMs = Math.max(fromMs + 1, period.toMs);

  const outcomes = outcomesOf(
    known,
    losses.map(({ loss }) => loss),
    now?.holder,
  );
  const logged = spansOf(sightingsOf(outcomes), fromMs);
  if (now) addCurrentHolder(logged, now, period);
  else if (logged.length === 0) logged.push(unknownSpan(fromMs, toMs));
  else extendLast(logged, toMs, { isToKnown: false });
  const spans = vacancies
    .reduce(withVacancy, withUnknownGaps(logged, gaps))
    // An empty span with an exact start stays, so that a very brief holder still appears.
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
    rejections: mergeRepeats(entries),
    incidents: incidents.filter(({ time, ledAgain }) => Date.parse(ledAgain ?? time) >= fromMs),
  };
}

/**
 * Adds the changes of holder that only the losses show. A change has no line of its own if the lock is excluded, or the log was
 * rate-limited.
 */
function withUnloggedChanges(lock: LoggedLockName, entries: Entries, losses: Losses): Entries {
  const hasChanges = entries.some(({ kind }) => kind === 'change');
  const known = [...entries];
  for (const { holder, next, releasedMs, atMs } of losses.map(({ loss }) => loss)) {
    // Beside logged changes, add only new holders. A release might be added twice, because the log shows no change of holder if a client
    // releases by shortening its lease.
    if (hasChanges && (next?.holder ?? holder) === holder) continue;
    const newHolder = next?.holder ?? (releasedMs === null ? holder : null);
    // After a logged release, the new holder found the lock free, as did those that it raced with.
    const release = parseLoggedHolderChange(lock, releasedMs);
    const before = release && isChangeLogged(entries, release) ? null : holder;
    const change = parseLoggedHolderChange(
      { ...lock, holder: before, newHolder },
      next?.atMs ?? releasedMs ?? atMs,
    );
    if (change && !isChangeLogged(known, change, atMs)) known.push(change);
  }
  return known;
}

/** LIMIT: the least margin around the entries. It is the usual lease duration; a shorter timeline shows nothing useful. */
const marginMinMs = 15_000;
const marginShare = 0.04;

function periodAround(periods: readonly TimePeriod[]): TimePeriod {
  // `Math.min(...list)` would overflow the stack.
  const first = periods.reduce((ms, { fromMs }) => Math.min(ms, fromMs), Infinity);
  const last = periods.reduce((ms, { toMs }) => Math.max(ms, toMs), -Infinity);
  const margin = Math.max(marginMinMs, Math.round((last - first) * marginShare));
  return { fromMs: first - margin, toMs: last + margin };
}

/**
 * Turns sightings of the holder into spans. The log has no renewals, so no lease expires here. INVARIANT: the last span ends at the last
 * sighting.
 */
function spansOf(sightings: readonly HolderSighting[], fromMs: number): TimelineSpan[] {
  const spans: TimelineSpan[] = [];
  for (const { atMs, holder, by } of sightings) {
    const last = spans.at(-1);
    if (holder === undefined) spans.push(unknownSpan(atMs, atMs));
    else if (!last) spans.push(spanFrom(Math.min(fromMs, atMs), holder, { isFromKnown: false }));
    else if (holder !== last.holder || last.kind === 'unknown') {
      if (by) extendLast(spans, atMs, { isToKnown: true });
      else spans.push(unknownSpan(last.toMs, atMs));
      spans.push({ ...spanFrom(atMs, holder, { isFromKnown: by !== undefined }), ...by });
    }
    extendLast(spans, atMs, { isToKnown: false });
  }
  return spans;
}

/** Extends the spans to the present. If the last logged holder is another one, a change is missing from the logs. */
function addCurrentHolder(spans: TimelineSpan[], now: CurrentHolder, { fromMs, toMs }: TimePeriod): void {
  let last = spans.at(-1);
  if (last?.holder !== now.holder || last.kind === 'unknown') {
    const confirmedMs = last?.toMs ?? fromMs;
    const sinceMs = Math.max(confirmedMs, Math.min(toMs, now.sinceMs ?? confirmedMs));
    const isUnchanged =
      last?.kind === 'unknown' && spans.at(-2)?.holder === now.holder && sinceMs === confirmedMs;
    last = spanFrom(sinceMs, now.holder, { isFromKnown: now.sinceMs !== null && !isUnchanged });
    spans.push(unknownSpan(confirmedMs, sinceMs), last);
  }
  const untilMs = Math.max(last.fromMs, Math.min(toMs, now.expiredMs ?? toMs));
  extendLast(spans, untilMs, { isToKnown: true });
  if (untilMs < toMs)
    spans.push({ ...spanFrom(untilMs, null, { isFromKnown: true }), toMs, isToKnown: true });
}

/** Marks the time in `gaps`, for which there are no records, as unknown, except between two logged changes of holder. */
function withUnknownGaps(spans: readonly TimelineSpan[], gaps: readonly TimePeriod[]): TimelineSpan[] {
  const result: TimelineSpan[] = [];
  const add = (part: TimelineSpan): void => {
    if (part.kind === 'unknown' && result.at(-1)?.kind === 'unknown')
      extendLast(result, part.toMs, { isToKnown: false });
    else result.push(part);
  };
  for (const [index, span] of spans.entries()) {
    const isLogged = span.requester !== null && spans[index + 1]?.requester != null;
    let rest = span;
    for (const { fromMs, toMs } of isLogged ? [] : clipPeriods(span, gaps)) {
      if (fromMs > rest.fromMs || rest.requester !== null) add({ ...rest, toMs: fromMs, isToKnown: false });
      add(unknownSpan(fromMs, toMs));
      rest = { ...rest, fromMs: toMs, isFromKnown: false, pod: null, requester: null };
    }
    if (rest === span || rest.toMs > rest.fromMs) add(rest);
  }
  return result;
}

/** The time without a leader after an incident. */
function vacancyOf(incident: ExplainedLoss, entries: Entries): TimelineSpan | null {
  const { time, holder, leaderlessMs, cause, ongoing } = incident;
  if (!leaderlessMs) return null;
  const renewedMs = Date.parse(time);
  // A thief that writes only once has that write as its last renewal, and the log dates it a little later. The vacancy starts after that
  // line, or the thief would vanish from the timeline.
  const taken = entries.findLast(
    ({ kind, atMs, record }) =>
      kind === 'change' &&
      holder !== null &&
      record.newHolder === holder &&
      Math.abs(atMs - renewedMs) < concurrentMs,
  );
  const fromMs = Math.max(renewedMs, (taken?.atMs ?? -Infinity) + 1);
  const toMs = Math.max(fromMs, renewedMs + leaderlessMs);
  return { ...spanFrom(fromMs, null, { isFromKnown: true }), toMs, isToKnown: !ongoing, cause };
}

/** Puts a vacancy in the place of the spans in which the lock still named its dead holder. */
function withVacancy(spans: TimelineSpan[], vacancy: TimelineSpan): TimelineSpan[] {
  const { fromMs, isToKnown } = vacancy;
  const taken = spans.find((span) => span.kind === 'held' && span.fromMs > fromMs && span.isFromKnown);
  let { toMs } = vacancy;
  // An open vacancy lasts until the next acquisition, or else to the end. One that ends close to an acquisition snaps to the logged time.
  if (taken && (!isToKnown || Math.abs(taken.fromMs - toMs) < concurrentMs)) toMs = taken.fromMs;
  else if (!isToKnown) toMs = Math.max(toMs, spans.at(-1)?.toMs ?? 0);

  const before = spans
    .filter((span) => span.fromMs < fromMs)
    .map((span) => (span.toMs > fromMs ? { ...span, toMs: fromMs, isToKnown: true } : span));
  const after = spans
    .filter((span) => span.toMs > toMs || span.fromMs >= toMs)
    .map((span) => (span.fromMs < toMs ? { ...span, fromMs: toMs, isFromKnown: true } : span));
  return [...before, { ...vacancy, toMs, isToKnown: isToKnown || taken !== undefined }, ...after];
}

function spanFrom(
  fromMs: number,
  holder: string | null,
  { isFromKnown }: { readonly isFromKnown: boolean },
): TimelineSpan {
  const kind = holder === null ? 'free' : 'held';
  return { kind, holder, fromMs, toMs: fromMs, isFromKnown, isToKnown: false, pod: null, requester: null };
}

function unknownSpan(fromMs: number, toMs: number): TimelineSpan {
  return { ...spanFrom(fromMs, null, { isFromKnown: false }), kind: 'unknown', toMs };
}

function extendLast(
  spans: TimelineSpan[],
  toMs: number,
  { isToKnown }: { readonly isToKnown: boolean },
): void {
  const last = spans.pop();
  if (last) spans.push({ ...last, toMs, isToKnown });
}
