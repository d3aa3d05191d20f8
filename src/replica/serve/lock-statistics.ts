/** The metrics about held locks, holders, flapping and watch lag. They are updated on each watch event, so a scrape scans no locks. */
import { flappingWindowMs, withObservedHolder, isFlapping, type HolderChanges } from '../../core/flapping.ts';
import { describeLock, lockKinds, type LockKind, type LockRef } from '../../core/lock.ts';
import { isSameRenewal, type ObservedStoredLock } from '../../core/stored.ts';
import { serverTimestampResolutionMs } from '../../core/time.ts';
import type { PickDependencies } from './context.ts';

/** LIMIT: about 300 bytes for each lock whose holder changed within the window. Beyond this number, flapping is undercounted. */
const recentMax = 10_000;

interface Options extends PickDependencies<'clock' | 'metrics' | 'serverTime'> {
  /** The lock of a policy test changes hands on purpose, so it does not flap. */
  readonly isTested?: (lock: LockRef) => boolean;
}

export class LockStatistics {
  readonly #options: Options;
  /** How many locks each identity holds. */
  readonly #holders: Readonly<Record<LockKind, Map<string, number>>> = {
    Lease: new Map(),
    ConfigMap: new Map(),
    Endpoints: new Map(),
  };
  /** Recent changes of holder, by lock. The least recently changed lock comes first. */
  readonly #recent = new Map<string, { kind: LockKind; changes: HolderChanges; at: number }>();

  constructor(options: Options) {
    this.#options = options;
    const { held, holders, flapping } = options.metrics.locks;
    for (const kind of lockKinds) {
      held.follow(() => [...this.#holders[kind].values()].reduce((sum, locks) => sum + locks, 0), { kind });
      holders.follow(() => this.#holders[kind].size, { kind });
      flapping.follow(() => this.#countFlapping(kind), { kind });
    }
  }

  /** Records a change of a lock. Null: the lock is absent or unknown. */
  record(lock: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    const previous = before?.holder ?? null;
    const holder = after?.holder ?? null;
    if (previous === holder) return;
    if (previous !== null) this.#addHeld(lock.kind, previous, -1);
    if (holder !== null) this.#addHeld(lock.kind, holder, 1);
    if (this.#options.isTested?.(lock) !== true) this.#recordChange(lock, previous, holder);
  }

  /** Measures how late the watch shows a write. Stamps have whole seconds, so one second is subtracted to get a lower bound on the lag. */
  measureLag({ kind }: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    if (after?.stampedAt == null || (before !== null && isSameRenewal(before, after))) return;
    const { stampedAt } = after;
    const { serverTime, metrics } = this.#options;
    const now = serverTime.bounds;
    if (now === null) return;
    metrics.watch.lagSeconds.observe(
      { kind },
      Math.max(0, now.min - stampedAt - serverTimestampResolutionMs) / 1000,
    );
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
    // The first holder that is seen does not count as a change.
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
