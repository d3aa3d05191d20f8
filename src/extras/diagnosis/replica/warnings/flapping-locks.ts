/** Reports the locks whose holders keep losing them, in a gauge and in Events. A release and a replaced pod are no losses. */
import { flappingChangesMin, flappingWindowMs, isFlapping } from '../../../../core/memory/flapping.ts';
import { describeLock, lockKinds, type LockKind, type LockRef } from '../../../../core/lock.ts';
import { lockWarning } from '../../../../webhook/log/lock-warning.ts';
import type { MonotonicMs } from '../../../../core/time/time.ts';
import { isLockSharedByDesign } from '../../candidates/rivals.ts';
import { isLostToOther } from '../../../../history/change.ts';
import { flappingNote, flappingReason } from '../../../../symptoms/holder-changes.ts';
import { setInLruMap } from '../../../../general/lru.ts';
import { TokenBucket, type RateLimit } from '../../../../runtime/token-bucket.ts';
import type { KubernetesEventSink, PickDependencies } from '../../../../webhook/replica/context.ts';
import type { TrackedLockChange } from '../tracked-lock.ts';

/** LIMIT: the recent holder changes of one lock take about 300 bytes. */
const locksMax = 10_000;
/** LIMIT: a flapping lock gets a new Event every half `flappingWindowMs`, because the CLI ignores Events older than that window. */
const periodMs = flappingWindowMs / 2;
/** LIMIT: an unhealthy control plane makes every lock flap, and Events on a few locks are enough to show that. */
const reports: RateLimit = { burst: 20, perSecond: 1 / 15 };

interface Options extends PickDependencies<'clock' | 'metrics'> {
  readonly events: KubernetesEventSink;
}

interface Recent {
  readonly kind: LockKind;
  /** The latest losses. `renewedMs` identifies a term by its last renewal. */
  losses: readonly { readonly at: MonotonicMs; readonly renewedMs: number }[];
  /** The last term that is known to have ended in order. It may be known before the lock has a new holder. */
  orderlyMs: number | null;
  /** The period of `periodMs` in which the lock last got an Event. */
  reported: number | null;
}

export class FlappingLockReporter {
  readonly #options: Options;
  readonly #recent = new Map<string, Recent>();
  readonly #reports = new TokenBucket(reports);

  constructor(options: Options) {
    this.#options = options;
    const gauge = options.metrics.registry.computed(
      'lockwarden_flapping_locks',
      'Locks that their holders lost four times or more in the last ten minutes. Releases and replaced or completed pods do not count.',
      'kind',
    );
    for (const kind of lockKinds) gauge.follow(() => this.#count(kind), { kind });
  }

  changed({ lock, after, tracked, leaderWrite }: TrackedLockChange): void {
    const [change] = leaderWrite === null ? [] : tracked.history.changes;
    if (change === undefined || after === null || !isLostToOther(change)) return;
    if (isLockSharedByDesign(describeLock(lock))) return;
    const at = this.#options.clock.monotonicMs();
    const { renewedMs } = change.from;
    const entry = this.#entryOf(lock);
    if (renewedMs === entry.orderlyMs) return;
    entry.losses = [...entry.losses, { at, renewedMs }].slice(-flappingChangesMin);
    const period = Math.floor(change.atMs / periodMs);
    if (!isFlapping(entry.losses, at) || entry.reported === period || !this.#reports.take(at)) return;
    entry.reported = period;
    this.#report(lock, after.state.uid, period);
  }

  /** Notes that the term last renewed at `renewedMs` ended in order, so that it does not count as a loss. */
  endedInOrder(lock: LockRef, renewedMs: number): void {
    const entry = this.#entryOf(lock);
    entry.orderlyMs = renewedMs;
    entry.losses = entry.losses.filter((each) => each.renewedMs !== renewedMs);
  }

  #entryOf(lock: LockRef): Recent {
    const key = describeLock(lock);
    const entry = this.#recent.get(key) ?? { kind: lock.kind, losses: [], orderlyMs: null, reported: null };
    setInLruMap(this.#recent, key, entry, locksMax);
    return entry;
  }

  #count(kind: LockKind): number {
    const now = this.#options.clock.monotonicMs();
    return [...this.#recent.values()].filter((each) => each.kind === kind && isFlapping(each.losses, now))
      .length;
  }

  /** Records the Event. Its name derives from the lock's UID and the period, so that all replicas write the same one. */
  #report(lock: LockRef, uid: string, period: number): void {
    this.#options.events.record({
      ...lockWarning(lock, uid, `${uid} ${period} flapping`),
      reason: flappingReason,
      action: 'Acquire',
      note: flappingNote(lock),
    });
  }
}
