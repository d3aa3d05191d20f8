/**
 * Estimates the time in a cluster whose API servers' clocks differ. A command talks to one API server, but another one may have written the
 * timestamps in managedFields.
 */
import type { Lease } from '../../kube-client/objects.ts';
import type { ServerTimeSample } from '../../kube-client/server-time.ts';
import { oneSecondIntervalFrom, serverMs, type Interval } from '../../core/time.ts';
import { readApiServerReportAnnotation } from '../../webhook/heartbeat/server-report.ts';
import type { LockHistoryStore } from '../locks/lock-store.ts';

/**
 * The range of times that the clocks of all API servers may show while the command's API server shows `own`. Null unless lockwarden's
 * replicas have reported that the clocks differ. Pure.
 */
function allClocks(heartbeat: Lease | null, own: Interval): Interval | null {
  const report = readApiServerReportAnnotation(heartbeat, own.min);
  if (report?.clockSkewMs == null) return null;
  const skewMs = report.clockSkewMs.max;
  // The timestamp of the replicas' report on clock skew comes from the slowest API server's clock, so no clock shows an earlier time.
  return { min: Math.min(own.min, Math.max(own.min - skewMs, report.atMs)), max: own.max + skewMs };
}

/**
 * The time on the slowest API server's clock while the command's API server shows `ownMs`. lockwarden's replicas use the slowest clock for
 * the timestamps of their status reports.
 */
export function slowestApiServerTimeMs(heartbeat: Lease | null, ownMs: number): number {
  return allClocks(heartbeat, { min: ownMs, max: ownMs })?.min ?? ownMs;
}

/** Tells the lock store how far the API servers' clocks differ, because a fast clock would make healthy locks look expired. */
export function recordApiServerClockSkew(
  locks: LockHistoryStore,
  heartbeat: Lease | null,
  sample: ServerTimeSample,
): void {
  const all = allClocks(heartbeat, oneSecondIntervalFrom(serverMs(sample.dateMs)));
  locks.setClockSpread(all && { min: all.min - sample.receivedAt, max: all.max - sample.sentAt });
}
