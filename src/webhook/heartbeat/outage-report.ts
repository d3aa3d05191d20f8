/** The log record after an outage of the webhook: how long it lasted, and which Leases were acquired meanwhile. Pure. */
import { describeLock, type LockState } from '../../core/lock.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { stampResolutionMs } from '../../core/time/time.ts';
import type { LockMemories } from '../judge/lock-memories.ts';
import type { WebhookOutage } from './heartbeat-record.ts';

/** LIMIT: further locks are only counted, so that the line stays readable. */
const namedMax = 20;

/**
 * Builds the fields of the log record. It covers only Leases, because only they are protected during an outage. It omits lockwarden's own,
 * which change holders whenever it is down.
 */
export function outageLogFields(outage: WebhookOutage, memories: LockMemories, ownNamespace: string): object {
  const since = new Date(outage.sinceMs).toISOString();
  const seconds = Math.round((outage.untilMs - outage.sinceMs) / 1000);
  const leases = memories.states('Lease');
  // The Leases have not been listed yet.
  if (leases === null) return { since, seconds };
  const acquired = leases
    .filter(([{ namespace }, state]) => namespace !== ownNamespace && wasAcquiredDuring(state, outage))
    .map(([lock]) => describeLock(lock));
  return { since, seconds, acquired: acquired.length, locks: acquired.sort().slice(0, namedMax) };
}

/**
 * Whether the Lease's holder took it during the outage. The holder's own acquire time is good enough for a log line, unless managedFields
 * contradict it: the manager that owns the holder must have written since the outage began.
 */
function wasAcquiredDuring(state: LockState, { sinceMs, untilMs }: WebhookOutage): boolean {
  const record = lockRecordOf(state);
  const at = record?.acquireTime?.at ?? null;
  if (record?.holder == null || at === null) return false;
  if (at < sinceMs || at > untilMs) return false;
  const stamps = state.stamps.entries.flatMap((each) => (each.ownsHolder ? (each.at ?? []) : []));
  return stamps.length === 0 || Math.max(...stamps) + stampResolutionMs > sinceMs;
}
