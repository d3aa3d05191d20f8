/**
 * Builds the log record after an outage of the webhook: how long the stand-in was active, and which Leases were acquired meanwhile. Pure.
 */
import { describeLock, type LockState } from '../../core/lock.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import { serverTimestampResolutionMs } from '../../core/time.ts';
import type { LockMemories } from '../judge/lock-memories.ts';
import type { WebhookOutage } from './heartbeat-record.ts';

/** LIMIT: the log line about an outage names at most this many locks, to stay readable. Further ones are only counted. */
const namedMax = 20;

/**
 * The log fields about an outage of the webhook: its start, its length, and the locks that were acquired during it. They cover only Leases,
 * as the stand-in does, and omit lockwarden's own, which change holders whenever it is down.
 */
export function outageLogFields(outage: WebhookOutage, memories: LockMemories, ownNamespace: string): object {
  const since = new Date(outage.sinceMs).toISOString();
  const seconds = Math.round((outage.untilMs - outage.sinceMs) / 1000);
  const leases = memories.states('Lease');
  // The replica has not listed the Leases yet, so the log line cannot say which were acquired during the outage.
  if (leases === null) return { since, seconds };
  const acquired = leases
    .filter(([{ namespace }, state]) => namespace !== ownNamespace && wasAcquiredDuring(state, outage))
    .map(([lock]) => describeLock(lock));
  return { since, seconds, acquired: acquired.length, locks: acquired.sort().slice(0, namedMax) };
}

/**
 * Whether a Lease was acquired during the outage, by the acquire time that its holder wrote, which is good enough for a log line. That time
 * is ignored if managedFields contradicts it: the field manager that owns the holder must have written since the outage began.
 */
function wasAcquiredDuring(state: LockState, { sinceMs, untilMs }: WebhookOutage): boolean {
  const record = lockRecordOf(state);
  const at = record?.acquireTime?.at ?? null;
  if (record?.holder == null || at === null || at < sinceMs || at > untilMs) return false;
  const stamps = state.stamps.entries.flatMap((each) => (each.ownsHolder ? (each.at ?? []) : []));
  return stamps.length === 0 || Math.max(...stamps) + serverTimestampResolutionMs > sinceMs;
}
