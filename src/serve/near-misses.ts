/** Counts near misses, and names their locks in the log and in Events. A lock that is renewed on time takes no memory here. */
import { createHash } from 'node:crypto';
import type { EventRecorder } from '../api-server/event-recorder.ts';
import { describeLock, lockKinds, type LockRef } from '../core/lock.ts';
import { samePair, type Stored } from '../core/stored.ts';
import { mayElect } from '../diagnosis/elections.ts';
import { apiVersionOf } from '../locks/lock-object.ts';
import { setNewest } from '../records/lru.ts';
import {
  describeNearMiss,
  gapBetween,
  isUnusual,
  nearMissReason,
  tookMostOfLease,
  usualGapsMin,
  type Gap,
} from '../records/near-miss.ts';
import { TokenBucket, type RateLimit } from '../api-server/token-bucket.ts';
import type { Context } from './context.ts';

/** A long gap. It counts once the holder has gone on with much shorter ones. */
interface Suspect {
  readonly gap: Gap;
  /** The version of the renewal that ended the gap. All replicas agree on it. */
  readonly version: Stored['version'];
  readonly laterGapsMs: readonly number[];
}

/** LIMIT: about 300 bytes each. Beyond this number, near misses are undercounted. */
const suspectsMax = 10_000;
/** LIMIT: one pause of etcd hits every lock. Twenty names show that, and leave room for the Events of refusals. */
const reports: RateLimit = { burst: 20, perSecond: 1 / 30 };

export class NearMisses {
  readonly #context: Context;
  readonly #events: Pick<EventRecorder, 'record'>;
  readonly #suspects = new Map<string, Suspect>();
  readonly #reports = new TokenBucket(reports);

  constructor(context: Context, events: Pick<EventRecorder, 'record'>) {
    this.#context = context;
    this.#events = events;
    for (const kind of lockKinds) context.metrics.locks.nearMisses.inc({ kind }, 0);
  }

  /** Records a change of a lock. Null: the lock is absent or unknown. */
  shown(lock: LockRef, before: Stored | null, after: Stored | null): void {
    if (before !== null && after !== null && samePair(before, after)) return;
    // Only a state from a watch event has `stampedAt`. Before a listed one, renewals may have been missed.
    const gap = before !== null && after?.stampedAt != null ? gapBetween(before.state, after.state) : null;
    const isLong = gap !== null && tookMostOfLease(gap);
    if (!isLong && this.#suspects.size === 0) return;
    const key = describeLock(lock);
    const suspect = this.#suspects.get(key);
    this.#suspects.delete(key);
    if (gap === null || after === null) return;
    if (suspect !== undefined && isUnusual(suspect.gap, gap.gapMs)) {
      const next = { ...suspect, laterGapsMs: [...suspect.laterGapsMs, gap.gapMs] };
      if (next.laterGapsMs.length < usualGapsMin) this.#suspects.set(key, next);
      else this.#report(lock, after.state.uid, next);
    } else if (isLong && mayElect(lock, this.#context.config.namespace))
      setNewest(this.#suspects, key, { gap, version: after.version, laterGapsMs: [] }, suspectsMax);
  }

  #report(lock: LockRef, uid: string, { gap, version, laterGapsMs }: Suspect): void {
    const { clock, logger, metrics } = this.#context;
    metrics.locks.nearMisses.inc({ kind: lock.kind });
    if (!this.#reports.take(clock.monotonicMs())) return;
    logger.info({ lock: describeLock(lock), ...gap }, 'lock nearly lost');
    this.#events.record({
      regarding: { apiVersion: apiVersionOf(lock.kind), ...lock, uid },
      type: 'Warning',
      reason: nearMissReason,
      action: 'Renew',
      note: describeNearMiss(gap, Math.max(...laterGapsMs)),
      id: createHash('sha256').update(`${uid} ${version} near miss`).digest('hex').slice(0, 16),
    });
  }
}
