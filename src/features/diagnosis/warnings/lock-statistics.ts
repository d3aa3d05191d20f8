/** The metrics about held locks, holders, flapping and watch lag. Each watch event updates them, so a scrape scans no locks. */
import type { Histogram } from 'prom-client';
import {
  flappingWindowMs,
  withObservedHolder,
  isFlapping,
  type HolderChanges,
} from '../../../core/flapping.ts';
import { describeLock, lockKinds, type LockKind, type LockRef } from '../../../core/lock.ts';
import { isSameRenewal, type ObservedStoredLock } from '../../../core/stored.ts';
import { serverTimestampResolutionMs } from '../../../core/time.ts';
import type { PickDependencies } from '../../../webhook/replica/context.ts';

/** LIMIT: the recent holder changes of a lock take about 300 bytes. Beyond this many locks, flapping is undercounted. */
const recentMax = 10_000;
/** LIMIT: the buckets for watch lag reach several common leases (15 s), because a lag of one lease makes a holder look dead. */
const lagBuckets = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 30, 60];

interface Options extends PickDependencies<'clock' | 'metrics' | 'serverTime'> {
  /** Whether `lockwarden test` is running on a lock. Such a lock changes hands on purpose, so it is not counted as flapping. */
  readonly isTested?: (lock: LockRef) => boolean;
}

export class LockStatistics {
  readonly #options: Options;
  readonly #lag: Histogram<'kind'>;
  readonly #holders: Readonly<Record<LockKind, Map<string, number>>> = {
    Lease: new Map(),
    ConfigMap: new Map(),
    Endpoints: new Map(),
  };
  /** The recent holder changes of each lock, for the flapping metric. The least recently changed lock comes first. */
  readonly #recent = new Map<string, { kind: LockKind; changes: HolderChanges; at: number }>();

  constructor(options: Options) {
    this.#options = options;
    const { registry } = options.metrics;
    const held = registry.computed('lockwarden_held_locks', 'Locks that have a holder.', 'kind');
    const holders = registry.computed('lockwarden_lock_holders', 'Distinct holders of locks.', 'kind');
    const flapping = registry.computed(
      'lockwarden_flapping_locks',
      'Locks whose holder changed four times or more in the last ten minutes.',
      'kind',
    );
    this.#lag = registry.histogram(
      'lockwarden_watch_lag_seconds',
      "Lower bound on the time from a write to its watch event, according to the API server's stamps.",
      lagBuckets,
      'kind',
    );
    for (const kind of lockKinds) {
      this.#lag.zero({ kind });
      held.follow(() => [...this.#holders[kind].values()].reduce((sum, locks) => sum + locks, 0), { kind });
      holders.follow(() => this.#holders[kind].size, { kind });
      flapping.follow(() => this.#countFlapping(kind), { kind });
    }
  }

  /** Updates the counts of holders and holder changes. `before` or `after` is null if the lock is absent or unknown. */
  record(lock: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    const previous = before?.holder ?? null;
    const holder = after?.holder ?? null;
    if (previous === holder) return;
    if (previous !== null) this.#addHeld(lock.kind, previous, -1);
    if (holder !== null) this.#addHeld(lock.kind, holder, 1);
    if (this.#options.isTested?.(lock) !== true) this.#recordChange(lock, previous, holder);
  }

  /**
   * Records the watch lag: the time from a write's managedFields timestamp to its watch event. The timestamp has whole seconds, so one
   * second is subtracted to get a lower bound.
   */
  measureLag({ kind }: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    if (after?.stampedAt == null || (before !== null && isSameRenewal(before, after))) return;
    const { stampedAt } = after;
    const now = this.#options.serverTime.bounds;
    if (now === null) return;
    this.#lag.observe({ kind }, Math.max(0, now.min - stampedAt - serverTimestampResolutionMs) / 1000);
  }

  #addHeld(kind: LockKind, holder: string, difference: number): void {
    const locks = (this.#holders[kind].get(holder) ?? 0) + difference;
    if (locks > 0) this.#holders[kind].set(holder, locks);
    else this.#holders[kind].delete(holder);
  }

  #recordChange(lock: LockRef, previous: string | null, holder: string | null): void {
    const key = describeLock(lock);
    const known = this.#recent.get(key)?.changes;
    const last = previous ?? known?.last;
    if (last === undefined) return;
    const at = this.#options.clock.monotonicMs();
    const changes = withObservedHolder(known ?? { last, changedAt: [] }, holder ?? last, at);
    this.#recent.delete(key);
    this.#recent.set(key, { kind: lock.kind, changes, at });
    this.#evict(at);
  }

  #countFlapping(kind: LockKind): number {
    const now = this.#options.clock.monotonicMs();
    this.#evict(now);
    return [...this.#recent.values()].filter((lock) => lock.kind === kind && isFlapping(lock.changes, now))
      .length;
  }

  #evict(now: number): void {
    for (const [key, { at }] of this.#recent) {
      if (now - at < flappingWindowMs && this.#recent.size <= recentMax) return;
      this.#recent.delete(key);
    }
  }
}
