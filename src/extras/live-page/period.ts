/** Computes the period that the timelines of `lockwarden ui` show. Pure. */
import { lockTimelineOf, type LockTimeline } from '../../inspect/logs/timeline.ts';
import { spanningPeriodOf, subtractPeriods, type TimePeriod } from '../../features/summary/coverage.ts';
import { formatMoment } from '../../commands/review/drawing/html-text.ts';
import { uiHistoryMs } from './followed-logs.ts';
import { protectionLabel, rowLabels, type ShownLock, type UiPageContent } from './live-locks.ts';
import { lossExplainer } from '../diagnosis/command/timeline-losses.ts';

/** The time windows that the user can choose, by their name in the URL. `auto` shows the last hour from its oldest event on. */
export const selectableTimeWindows: Readonly<Record<string, readonly [ms: number, name: string]>> = {
  auto: [3_600_000, 'Fit to events'],
  '5m': [300_000, 'Last 5 minutes'],
  '15m': [900_000, 'Last 15 minutes'],
  '1h': [3_600_000, 'Last hour'],
  '6h': [21_600_000, 'Last 6 hours'],
  '24h': [uiHistoryMs, 'Last 24 hours'],
  all: [Infinity, 'All records'],
};
export const defaultTimeWindow = 'auto';

/** Log files may be older than a day, so one window has no limit. */
export const widestTimeWindow = 'all';

const timeWindowLengthMs = (window: string): number => selectableTimeWindows[window]?.[0] ?? uiHistoryMs;

export function timeWindowStartMs(window: string, { nowMs }: Pick<UiPageContent, 'nowMs'>): number {
  return nowMs - timeWindowLengthMs(window);
}

/** LIMIT: the timelines advance at this interval, because a drawing that moves more often is distracting. */
const redrawEveryMs = 5_000;
/** LIMIT: the automatic window grows in these steps, so that the scale does not change at every refresh. */
const stepMs = 30_000;
/**
 * LIMIT: a log entry may be this much older than the lock's `creationTimestamp`, and still belong to the same object. The API server
 * truncates that timestamp to seconds, and the log has the time of the earlier admission request.
 */
const creationSlackMs = 3_000;

type Seen = Pick<UiPageContent, 'nowMs' | 'seen' | 'seenChanges' | 'watched'>;

function watchedSinceMs({ nowMs, seen, watched = [] }: Seen): number {
  const sinceMs = Math.min(nowMs, ...[...seen, ...watched].map(({ fromMs }) => fromMs));
  return Math.max(sinceMs, nowMs - uiHistoryMs);
}

/**
 * Says since when the locks have been watched, and whether there are gaps. The gaps are those of the logs, if any were read, because only
 * they have the rejections.
 */
export function describeWatch(content: Seen): string {
  const { nowMs, seen, watched = [] } = content;
  const fromMs = watchedSinceMs(content);
  const since = new Date(fromMs);
  const day = since.getUTCDate() === new Date(nowMs).getUTCDate() ? '' : ' yesterday';
  const gaps = subtractPeriods([{ fromMs, toMs: nowMs }], seen.length > 0 ? seen : watched);
  return `Watched since ${since.toISOString().slice(11, 16)} UTC${day}${gaps.length > 0 ? ', with gaps' : ''}`;
}

/** Says for which times the page knows all rejections and thefts. */
export function describeCoverage(content: UiPageContent, window: string): string {
  if (content.logSource === 'files') return describeFiles(content.seen);
  return `${describeWatch(content)}. ${describeMissingLogs(content, window)}`;
}

/** Names the times that the files cover. Watching the locks adds none, because only lockwarden's records show rejections and thefts. */
function describeFiles(seen: readonly TimePeriod[]): string {
  const whole = spanningPeriodOf(seen);
  const only = 'Rejections and thefts come only from the files';
  if (whole === null) return `${only}, which are not known to be complete for any time.`;
  const gaps = subtractPeriods([whole], seen).length > 0 ? ', with gaps' : '';
  const period = `${formatMoment(whole.fromMs)} to ${formatMoment(whole.toMs)}${gaps}`;
  return `${only}, which cover ${period}. Earlier and later ones are not known.`;
}

/** Warns if the logs do not cover the chosen window, so that a lock without rejections is not taken for a quiet one. Otherwise empty. */
function describeMissingLogs({ nowMs, seen, locks }: UiPageContent, window: string): string {
  const hasRecords = locks.some(({ entries }) => entries.some(({ kind }) => kind === 'rejection'));
  if (seen.length === 0 && !hasRecords) return 'No log covers this time, so rejections are not known.';
  const fromMs = nowMs - Math.min(timeWindowLengthMs(window), uiHistoryMs);
  if (subtractPeriods([{ fromMs, toMs: nowMs }], seen).length === 0) return '';
  return 'Rejections at other times may be missing: a pod’s log is gone with the pod, as after a rollout or a drain.';
}

/** The period that the timelines cover: the chosen window, or for `auto` and `all` as much of it as the locks' events need. */
export function periodToDraw(locks: readonly ShownLock[], window: string, content: Seen): TimePeriod {
  const toMs = Math.ceil(content.nowMs / redrawEveryMs) * redrawEveryMs;
  const fromMs = toMs - timeWindowLengthMs(window);
  if (window !== defaultTimeWindow && window !== widestTimeWindow) return { fromMs, toMs };
  const oldestOf = (times: readonly (number | null | undefined)[]): number =>
    times.reduce<number>(
      (oldest, ms) => (ms != null && ms >= fromMs ? Math.min(oldest, ms) : oldest),
      Infinity,
    );
  const loggedMs = oldestOf(locks.flatMap(({ entries }) => entries.map(({ atMs }) => atMs)));
  const eventMs = oldestOf([
    loggedMs,
    ...locks.flatMap(({ createdMs, now }) => [createdMs, now.sinceMs, now.expiredMs]),
  ]);
  // Only a log entry extends the period to before the watch began. `oldestOf` is Infinity if the window has no event.
  const watchedEventMs = Math.max(watchedSinceMs(content), eventMs === Infinity ? fromMs : eventMs);
  const oldestMs = Math.min(loggedMs, watchedEventMs);
  const steps = Math.ceil((Math.max(0, toMs - oldestMs) + redrawEveryMs) / stepMs);
  return { fromMs: Math.max(fromMs, toMs - steps * stepMs), toMs };
}

/**
 * Builds one lock's timeline for a period. Nothing is drawn before the lock was first seen, or before its creation unless the logs show an
 * earlier object of the same name.
 */
export function timelineToDraw(
  { entries, now, observed, createdMs = null, ...lock }: ShownLock,
  period: TimePeriod,
  { nowMs, seen, seenChanges = seen, watched = [] }: Seen,
): LockTimeline {
  const isFirstOfName =
    createdMs !== null && entries.every(({ atMs }) => atMs >= createdMs - creationSlackMs);
  const fromMs = isFirstOfName ? Math.max(period.fromMs, createdMs) : period.fromMs;
  // The logs say nothing about an excluded lock.
  const isExcluded = protectionLabel(lock) === rowLabels.excluded || lock.row?.isOlderInUse === true;
  const gaps = subtractPeriods([period], isExcluded ? watched : [...seenChanges, ...watched]);
  const timeline = lockTimelineOf(lock, entries, {
    asked: { fromMs, toMs: nowMs },
    ...(lock.isUnread !== true && { now }),
    losses: observed,
    gaps,
    explainer: lossExplainer,
  });
  const spans = timeline.spans.filter(({ kind }, index) => index > 0 || kind !== 'unknown');
  return { ...timeline, spans, ...period };
}

/**
 * Since when the present holder has led without a break in its timeline, whichever window is shown. Null if that is not known. A holder
 * that goes on after its lease has expired keeps its `acquireTime`.
 */
export function leadsSinceMs(lock: ShownLock, content: Seen): number | null {
  const { holder, sinceMs } = lock.now;
  if (sinceMs === null) return null;
  const { spans } = timelineToDraw(lock, { fromMs: sinceMs, toMs: content.nowMs }, content);
  const lastBreak = spans.findLast((span) => span.kind !== 'unknown' && span.holder !== holder);
  return lastBreak?.toMs ?? sinceMs;
}
