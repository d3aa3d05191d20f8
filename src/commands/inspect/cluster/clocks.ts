/**
 * The time in a cluster whose API servers' clocks differ. A command talks to one of them, and the times in managedFields may be another's.
 */
import type { Lease } from '../../../api-server/objects.ts';
import type { ServerTimeSample } from '../../../api-server/server-time.ts';
import { oneSecondIntervalFrom, serverMs, type Interval } from '../../../core/time.ts';
import { readApiServerReportAnnotation } from '../../../enforcement/stand-in/server-report.ts';
import type { LockHistoryStore } from '../../history/lock-store.ts';

/** Bounds on the clocks of all API servers while one of them shows `own`. Null unless the heartbeat says that they differ. Pure. */
function allClocks(heartbeat: Lease | null, own: Interval): Interval | null {
  const report = readApiServerReportAnnotation(heartbeat, own.min);
  if (report?.clockSkewMs == null) return null;
  const skewMs = report.clockSkewMs.max;
  // The report in the heartbeat is dated by the slowest clock.
  return { min: Math.min(own.min, Math.max(own.min - skewMs, report.atMs)), max: own.max + skewMs };
}

/** The time of the slowest API server, by which replicas date their reports. */
export function slowestApiServerTimeMs(heartbeat: Lease | null, ownMs: number): number {
  return allClocks(heartbeat, { min: ownMs, max: ownMs })?.min ?? ownMs;
}

/** Tells `locks` whether the clocks differ. One that is ahead would make healthy locks look expired. */
export function recordApiServerClockSkew(
  locks: LockHistoryStore,
  heartbeat: Lease | null,
  sample: ServerTimeSample,
): void {
  const all = allClocks(heartbeat, oneSecondIntervalFrom(serverMs(sample.dateMs)));
  locks.setClockSpread(all && { min: all.min - sample.receivedAt, max: all.max - sample.sentAt });
}
