/**
 * Records a Kubernetes Event on each lock whose holders keep losing it. A voluntary release does not count as a loss, because it is normal
 * for rollouts and for locks that are used as mutexes.
 */
import { createHash } from 'node:crypto';
import { flappingHolderChangesMin, flappingWindowMs, isFlapping } from '../../../core/flapping.ts';
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { apiVersionOf } from '../../../core/locks/lock-object.ts';
import { formatTimeSpan } from '../../../core/span.ts';
import type { MonotonicMs } from '../../../core/time.ts';
import { isLockSharedByDesign } from '../rivals.ts';
import type { LeadershipTermEndKind } from '../../history/change.ts';
import { lockFlappingEventReason } from '../holder-changes.ts';
import { setInLruMap } from '../../../runtime/lru.ts';
import { TokenBucket, type RateLimit } from '../../../runtime/token-bucket.ts';
import type { KubernetesEventSink, PickDependencies } from '../../../webhook/replica/context.ts';
import type { TrackedLockChange } from '../incidents/tracked-lock.ts';

const losing: readonly LeadershipTermEndKind[] = ['expired', 'taken', 'freed', 'replaced'];
/** LIMIT: the recent holder changes of one lock take about 300 bytes. */
const locksMax = 10_000;
/** LIMIT: a flapping lock gets a new Event every half `flappingWindowMs`, because the CLI ignores Events older than that window. */
const periodMs = flappingWindowMs / 2;
/** LIMIT: an unhealthy control plane makes every lock flap, and Events on a few locks are enough to show that. */
const reports: RateLimit = { burst: 20, perSecond: 1 / 15 };

interface Options extends PickDependencies<'clock'> {
  readonly events: KubernetesEventSink;
}

export class FlappingLockReporter {
  readonly #options: Options;
  /**
   * The times of recent holder changes, by lock. Time is divided into numbered periods of `periodMs`, and `reported` is the period in which
   * the lock last got an Event.
   */
  readonly #recent = new Map<
    string,
    { readonly changedAt: readonly MonotonicMs[]; reported: number | null }
  >();
  readonly #reports = new TokenBucket(reports);

  constructor(options: Options) {
    this.#options = options;
  }

  changed({ lock, after, tracked, leads }: TrackedLockChange): void {
    const [change] = leads === null ? [] : tracked.history.changes;
    if (change === undefined || after === null || !losing.includes(change.how)) return;
    const key = describeLock(lock);
    if (change.from.record?.holder === after.holder || isLockSharedByDesign(key)) return;
    const at = this.#options.clock.monotonicMs();
    const known = this.#recent.get(key);
    const changedAt = [...(known?.changedAt ?? []), at].slice(-flappingHolderChangesMin);
    const entry = { changedAt, reported: known?.reported ?? null };
    setInLruMap(this.#recent, key, entry, locksMax);
    const period = Math.floor(change.atMs / periodMs);
    if (!isFlapping(entry, at) || entry.reported === period || !this.#reports.take(at)) return;
    entry.reported = period;
    this.#report(lock, after.state.uid, period);
  }

  /** The Event's name derives from the lock's UID and the period, so that all replicas write the same Event. */
  #report(lock: LockRef, uid: string, period: number): void {
    this.#options.events.record({
      regarding: { apiVersion: apiVersionOf(lock.kind), ...lock, uid },
      type: 'Warning',
      reason: lockFlappingEventReason,
      action: 'Acquire',
      note: `it changed hands at least ${flappingHolderChangesMin} times in ${formatTimeSpan(flappingWindowMs)} without a release by its holder; \`lockwarden diagnose -n ${lock.namespace}\` says why`,
      id: createHash('sha256').update(`${uid} ${period} flapping`).digest('hex').slice(0, 16),
    });
  }
}
