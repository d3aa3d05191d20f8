/** Computes the time range that the timelines of `lockwarden ui` show, without any I/O. */
import { lockTimelineOf, type LockTimeline } from '../../inspect/logs/timeline.ts';
import type { TimePeriod } from '../../features/summary/coverage.ts';
import { uiLogHistoryWindowMs, type LockShownInUi } from './live-locks.ts';

/** The periods that a timeline can show, keyed by their name in the URL. `auto` shows the last hour from its oldest event on. */
export const selectableTimeWindows: Readonly<Record<string, readonly [ms: number, name: string]>> = {
  auto: [3_600_000, 'Fit to events'],
  '5m': [300_000, 'Last 5 minutes'],
  '15m': [900_000, 'Last 15 minutes'],
  '1h': [3_600_000, 'Last hour'],
  '6h': [21_600_000, 'Last 6 hours'],
  '24h': [uiLogHistoryWindowMs, 'Last 24 hours'],
};
export const defaultTimeWindow = 'auto';

export const timeWindowLengthMs = (window: string): number =>
  selectableTimeWindows[window]?.[0] ?? uiLogHistoryWindowMs;

/** LIMIT: the timelines advance at this interval, because a drawing that moves more often is distracting. */
export const redrawEveryMs = 5_000;
/** LIMIT: the automatic time window grows in steps of this length, so that the timeline's scale does not change at every refresh. */
const stepMs = 30_000;
/**
 * LIMIT: a log entry about a lock may be this much older than the lock's `creationTimestamp`, and still belong to the same object. The API
 * server truncates that timestamp to seconds, and the log has the time of the earlier admission request.
 */
const creationSlackMs = 3_000;

export function periodToDraw(locks: readonly LockShownInUi[], window: string, nowMs: number): TimePeriod {
  const toMs = Math.ceil(nowMs / redrawEveryMs) * redrawEveryMs;
  const fromMs = toMs - timeWindowLengthMs(window);
  const oldestMs = locks
    .flatMap(({ createdMs, now, entries }) => [
      createdMs,
      now.sinceMs,
      now.expiredMs,
      ...entries.map(({ atMs }) => atMs),
    ])
    .reduce<number>(
      (oldest, atMs) => (atMs != null && atMs >= fromMs ? Math.min(oldest, atMs) : oldest),
      Infinity,
    );
  if (window !== 'auto' || oldestMs === Infinity) return { fromMs, toMs };
  const steps = Math.ceil((Math.max(0, toMs - oldestMs) + redrawEveryMs) / stepMs);
  return { fromMs: Math.max(fromMs, toMs - steps * stepMs), toMs };
}

/** Nothing is drawn before the lock's creation, unless the logs show an earlier object of the same name. */
export function lockTimelineForPeriod(
  { entries, now, observed, createdMs = null, ...lock }: LockShownInUi,
  period: TimePeriod,
): LockTimeline {
  const isFirst = createdMs !== null && entries.every(({ atMs }) => atMs >= createdMs - creationSlackMs);
  const fromMs = isFirst ? Math.max(period.fromMs, createdMs) : period.fromMs;
  return { ...lockTimelineOf(lock, entries, { ...period, fromMs }, now, observed), fromMs: period.fromMs };
}
