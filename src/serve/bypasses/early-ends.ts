/**
 * Finds the stored writes that ended a live lease, and that this replica has not allowed. It asks neither who wrote nor whether the rules
 * would have refused, so a mistake in the rules cannot hide a write from it. Time is passed in.
 */
import { hash } from 'node:crypto';
import { describeLock, guardedMsMax, type LockRef, type LockState, type LockWrite } from '../../core/lock.ts';
import { promisedAt, recordOf } from '../../core/stamps.ts';
import type { Stored } from '../../core/stored.ts';
import { transitionOf } from '../../core/transition.ts';
import type { BypassChange } from '../../records/bypass.ts';
import { setNewest } from '../../records/lru.ts';

export interface Moment {
  readonly monotonicMs: number;
  /** The API server's time. */
  readonly serverMs: number;
}

export interface EarlyEnd {
  readonly change: BypassChange;
  /** The holder whose lease was live. */
  readonly holder: string;
}

interface LiveLease {
  readonly holder: string;
  readonly leftMs: number;
}

/** LIMIT: the last second of a lease is open to everybody. */
const lastSecondMs = 1_000;
/** LIMIT: about 150 bytes each. A watch shows a write long before this many others were allowed. */
const rememberedMax = 10_000;

export class EarlyEnds {
  /** The results of the writes that this replica has allowed. */
  readonly #allowed = new Map<string, true>();
  /** The leases of deleted locks, with the monotonic time at which they run out. */
  readonly #deleted = new Map<string, { readonly holder: string; readonly endsAt: number }>();

  allowed(write: LockWrite): void {
    const transition = transitionOf(write);
    if (!write.dryRun && transition !== 'renew' && transition !== 'unchanged')
      setNewest(this.#allowed, resultOf(write.lock, write.before, write.after), true, rememberedMax);
  }

  /** `after` must have replaced `before` directly, as in a watch event. Null stands for no object. */
  stored(lock: LockRef, before: Stored | null, after: LockState | null, now: Moment): EarlyEnd | null {
    const end = this.#endOf(lock, before, after, now);
    return end === null || this.#allowed.has(resultOf(lock, before?.state ?? null, after)) ? null : end;
  }

  #endOf(lock: LockRef, before: Stored | null, after: LockState | null, now: Moment): EarlyEnd | null {
    if (before === null || recordOf(before.state) === null) return this.#recreation(lock, after, now);
    const change = changeOf(before.state, after);
    const lease = change === null ? null : liveLease(before, now);
    if (change === null || lease === null) return null;
    const { holder, leftMs } = lease;
    if (change === 'delete')
      setNewest(
        this.#deleted,
        describeLock(lock),
        { holder, endsAt: now.monotonicMs + leftMs },
        rememberedMax,
      );
    // With a finalizer, the deletion was judged when it began, perhaps by a replica that has gone since.
    return after === null && before.state.terminating ? null : { change, holder };
  }

  #recreation(lock: LockRef, after: LockState | null, now: Moment): EarlyEnd | null {
    if (recordOf(after) === null) return null;
    const deleted = this.#deleted.get(describeLock(lock));
    this.#deleted.delete(describeLock(lock));
    const isLive = deleted !== undefined && now.monotonicMs < deleted.endsAt;
    return isLive ? { change: 'create', holder: deleted.holder } : null;
  }
}

/** Null if the write keeps the promise in `before`, or if there is none. */
function changeOf(before: LockState, after: LockState | null): BypassChange | null {
  if (recordOf(after) === null) return 'delete';
  const transition = transitionOf({ operation: 'UPDATE', before, after });
  switch (transition) {
    case 'takeover':
    case 'release':
    case 'shorten':
    case 'strip-timing':
      return transition;
    default:
      return null;
  }
}

/** Counts from the arrival of the last renewal, which no clock of a client or an API server can move. Only a listed lock needs its stamp. */
function liveLease({ state, since, stampedAt }: Stored, now: Moment): LiveLease | null {
  const record = recordOf(state);
  if (record?.holder == null || record.leaseDurationMs === null) return null;
  const listedAgeMs = stampedAt === null ? now.serverMs - (promisedAt(state) ?? now.serverMs) : 0;
  const ageMs = Math.max(now.monotonicMs - since.max, listedAgeMs);
  const leftMs = Math.min(record.leaseDurationMs, guardedMsMax) - ageMs - lastSecondMs;
  return leftMs > 0 ? { holder: record.holder, leftMs } : null;
}

/** The same text for a write in a review and for its watch event. */
function resultOf(lock: LockRef, before: LockState | null, after: LockState | null): string {
  const record = recordOf(after);
  // All deletions have the same result, so they are told apart by the object and the holder that they remove.
  const fields =
    record === null
      ? [before?.uid, recordOf(before)?.holder]
      : [record.holder, record.renewTime?.raw, record.leaseDurationMs];
  return hash('sha256', JSON.stringify([describeLock(lock), ...fields]), 'base64');
}
