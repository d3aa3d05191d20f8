/** The time in a cluster whose API servers disagree. A command talks to one of them, and the stamps that it reads may be another's. */
import type { Interval } from '../../../core/time.ts';
import type { JsonObject } from '../../../core/locks/json.ts';
import { reportIn } from '../../../enforcement/stand-in/server-report.ts';

/** Bounds on the clocks of all API servers while one of them shows `own`. Null unless the heartbeat says that they differ. Pure. */
export function allClocks(heartbeat: JsonObject | null, own: Interval): Interval | null {
  const report = reportIn(heartbeat, own.min);
  if (report?.clockSkewMs == null) return null;
  const skewMs = report.clockSkewMs.max;
  // The report is dated by the slowest clock.
  return { min: Math.min(own.min, Math.max(own.min - skewMs, report.atMs)), max: own.max + skewMs };
}
