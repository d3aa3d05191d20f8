/**
 * Estimates the time in a cluster whose API servers' clocks differ. A command talks to one API server, but another one may have written the
 * timestamps in managedFields.
 */
import type { Lease } from '../../../kube-client/objects.ts';
import type { ServerTimeSample } from '../../../kube-client/server-time.ts';
import { oneSecondIntervalFrom, serverMs, type Interval } from '../../../core/time/time.ts';
import { readServerReport } from '../../../webhook/heartbeat/server-report.ts';
import type { LockHistoryStore } from '../../locks/lock-store.ts';

/** The times that all API servers may show while the command's shows `own`. Null unless replicas report that the clocks differ. */
function allClocks(heartbeat: Lease | null, own: Interval): Interval | null {
  const report = readServerReport(heartbeat, own.min);
  if (report?.clockSkewMs == null) return null;
  const skewMs = report.clockSkewMs.max;
  // The report is dated by the slowest clock, so no clock shows an earlier time.
  return { min: Math.min(own.min, Math.max(own.min - skewMs, report.atMs)), max: own.max + skewMs };
}

/** The earliest time that any API server may show while the command's shows `ownMs`. Replicas date their reports by the slowest clock. */
export function slowestServerMs(heartbeat: Lease | null, ownMs: number): number {
  return allClocks(heartbeat, { min: ownMs, max: ownMs })?.min ?? ownMs;
}

/** Tells the store how far the clocks of the API servers may differ. Without that, a fast clock would make healthy locks look expired. */
export function recordClockSkew(
  locks: LockHistoryStore,
  heartbeat: Lease | null,
  sample: ServerTimeSample,
): void {
  const all = allClocks(heartbeat, oneSecondIntervalFrom(serverMs(sample.dateMs)));
  locks.setClockSpread(all && { min: all.min - sample.receivedAt, max: all.max - sample.sentAt });
}
