/** The time range that a page draws. Pure. */
import { lockTimelineOf, type LockTimeline } from '../../inspect/logs/timeline.ts';
import type { TimePeriod } from '../../../reports/records/coverage.ts';
import { historyWindowMs, type LockShownInUi } from '../../inspect/ui/live-locks.ts';

/** The time windows, by their name in the URL. `auto` is at most an hour, and begins with the oldest event in that hour. */
export const selectableTimeWindows: Readonly<Record<string, readonly [ms: number, name: string]>> = {
  auto: [3_600_000, 'Fit to events'],
  '5m': [300_000, 'Last 5 minutes'],
  '15m': [900_000, 'Last 15 minutes'],
  '1h': [3_600_000, 'Last hour'],
  '6h': [21_600_000, 'Last 6 hours'],
  '24h': [historyWindowMs, 'Last 24 hours'],
};
export const defaultTimeWindow = 'auto';

export const timeWindowLengthMs = (window: string): number =>
  selectableTimeWindows[window]?.[0] ?? historyWindowMs;

/** LIMIT: a drawing that moves more often is distracting. */
export const redrawEveryMs = 5_000;
/** LIMIT: the `auto` window grows in steps of this size, so that the scale of the drawing is steady. */
const stepMs = 30_000;
/**
 * LIMIT: a lock's log entries may precede its creation time by this much.
 * The API server cuts that time to seconds, and the log has the time of the admission review before it.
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

/** Nothing is drawn before a lock was created, unless the logs show an earlier object of that name. */
export function lockTimelineForPeriod(
  { entries, now, observed, createdMs = null, ...lock }: LockShownInUi,
  period: TimePeriod,
): LockTimeline {
  const isFirst = createdMs !== null && entries.every(({ atMs }) => atMs >= createdMs - creationSlackMs);
  const fromMs = isFirst ? Math.max(period.fromMs, createdMs) : period.fromMs;
  return { ...lockTimelineOf(lock, entries, { ...period, fromMs }, now, observed), fromMs: period.fromMs };
}
