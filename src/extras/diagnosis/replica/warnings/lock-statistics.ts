/** The metrics about held locks, holders and watch lag. Each watch event updates them, so a scrape scans no locks. */
import type { Histogram } from '@prometheus-io/client';
import { lockKinds, type LockKind, type LockRef } from '../../../../core/lock.ts';
import { isSameRenewal, type ObservedStoredLock } from '../../../../core/memory/stored.ts';
import { stampResolutionMs } from '../../../../core/time/time.ts';
import type { PickDependencies } from '../../../../webhook/replica/context.ts';

/** LIMIT: the buckets reach several common leases (15 s), because a lag of one lease makes a holder look dead. */
const lagBuckets = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 30, 60];

type Options = PickDependencies<'metrics' | 'serverTime'>;

export class LockStatistics {
  readonly #options: Options;
  readonly #lag: Histogram<'kind'>;
  readonly #holders: Readonly<Record<LockKind, Map<string, number>>> = {
    Lease: new Map(),
    ConfigMap: new Map(),
    Endpoints: new Map(),
  };

  constructor(options: Options) {
    this.#options = options;
    const { registry } = options.metrics;
    const held = registry.computed('lockwarden_held_locks', 'Locks that have a holder.', 'kind');
    const holders = registry.computed('lockwarden_lock_holders', 'Distinct holders of locks.', 'kind');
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
    }
  }

  /** Updates the counts of held locks and holders after a change. `before` or `after` is null if the lock is absent or unknown. */
  record(lock: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    const previous = before?.holder ?? null;
    const holder = after?.holder ?? null;
    if (previous === holder) return;
    if (previous !== null) this.#addHeld(lock.kind, previous, -1);
    if (holder !== null) this.#addHeld(lock.kind, holder, 1);
  }

  /**
   * Records the watch's lag: the time from a write's managedFields timestamp to its watch event, less a second for the timestamp's
   * rounding.
   */
  measureLag({ kind }: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    if (after?.stampedAt == null || (before !== null && isSameRenewal(before, after))) return;
    const { stampedAt } = after;
    const now = this.#options.serverTime.bounds;
    if (now === null) return;
    this.#lag.observe({ kind }, Math.max(0, now.min - stampedAt - stampResolutionMs) / 1000);
  }

  #addHeld(kind: LockKind, holder: string, difference: number): void {
    const locks = (this.#holders[kind].get(holder) ?? 0) + difference;
    if (locks > 0) this.#holders[kind].set(holder, locks);
    else this.#holders[kind].delete(holder);
  }
}
