/**
 * A replica's table of locks: the only mutable state on the admission path. It takes admitted writes, watch events and shared facts, knows
 * which watches are up to date, and forgets deleted locks.
 */
import type { LeaseEndedBy, WriteEffectOnLockMemory } from '../../core/decision.ts';
import { isEndedByHolderOrSystem } from '../../core/ending.ts';
import type { PodRef } from '../../core/facts.ts';
import type { LockMemoryEvent, LockMemory } from '../../core/lock-memory.ts';
import {
  describeLock,
  protectedLeaseDurationMaxMs,
  type LockKind,
  type LockRef,
  type LockState,
} from '../../core/lock.ts';
import { lockMemoryCaughtUpToRequest } from '../../core/recall.ts';
import type { ResourceVersion } from '../../core/resource-version.ts';
import type { SharedLockFacts } from '../../core/shared-facts.ts';
import { holderPodsOf, type ObservedStoredLock } from '../../core/stored.ts';
import type { Interval, MonotonicMs } from '../../core/time.ts';
import { LockTable, type LockEntry } from './lock-table.ts';
import { PauseDetector } from './pauses.ts';

/**
 * LIMIT: room for a cluster of 5,000 nodes, with twenty elections a node and the Leases of the nodes themselves.
 * Beyond it the lock that has been quiet for longest is forgotten, which costs certainty about it, never correctness.
 */
const locksMax = 120_000;
/** LIMIT: the heap that a replica needs for a lock, with its renewals and shared facts (`bench/renewals.ts`). */
const lockBytes = 5_120;
/**
 * LIMIT: the share of the heap for locks. The rest is for policies, reviews and the names of forgotten locks, and gives the garbage
 * collector room.
 */
const heapShare = 0.6;
/**
 * LIMIT: shared facts and locks arrive through different watches, which may be seconds apart. A watch restarts if the API server is silent
 * for a minute.
 */
const unknownLockGraceMs = 60_000;

/** How many locks a replica remembers. Running out of memory would end all replicas at once, and again after each restart. */
export function lockCountThatFitsInHeap(heapBytesMax: number): number {
  return Math.min(locksMax, Math.floor((heapShare * heapBytesMax) / lockBytes));
}

export interface LockMemoriesOptions {
  readonly locksMax?: number;
  /** Whether a lock is a node's heartbeat Lease. Those have a separate watch, which may never be started. */
  readonly isNodeLease?: (lock: LockRef) => boolean;
}

/** The locks of one watch: those selected by `isNodeLease`, or the remaining ones of a kind. */
export type LockWatchGroup = LockKind | 'NodeLease';

export class LockMemories<Notes = unknown> extends LockTable<Notes> {
  readonly pauses = new PauseDetector();
  #onFacts: (lock: LockRef, facts: SharedLockFacts) => void = () => undefined;
  readonly #shownListeners: ((
    lock: LockRef,
    before: ObservedStoredLock | null,
    after: ObservedStoredLock | null,
  ) => void)[] = [];
  readonly #isNodeLease: (lock: LockRef) => boolean;
  readonly #listed = new Set<LockWatchGroup>();
  /** Groups whose watch has timed out, so their state may be stale. */
  readonly #stale = new Set<LockWatchGroup>();
  /** Locks that were evicted at `locksMax` and not seen since. They may still exist. */
  readonly #evicted = new Set<string>();
  /** Includes every entry without a stored lock, so that `sweep` need not visit the others. */
  readonly #absent = new Set<LockEntry<Notes>>();
  /** By lock: the reviews that wait for a change of its memory. */
  readonly #followers = new Map<string, Set<() => void>>();

  constructor(options: LockMemoriesOptions = {}) {
    super(options.locksMax ?? locksMax);
    this.#isNodeLease = options.isNodeLease ?? ((): boolean => false);
  }

  /** `listener` is called when a write that was judged here is confirmed as stored, with all of this replica's facts about the lock. */
  onFacts(listener: (lock: LockRef, facts: SharedLockFacts) => void): void {
    this.#onFacts = listener;
  }

  /** Passes everything that is known about a lock, also from other replicas, to the listener of `onFacts`. */
  publishAgain(lock: LockRef): void {
    this.#onFacts(lock, this.memoryOf(lock).known);
  }

  /** `listener` gets the old and new state on each change of a lock (null: none). It must be fast, because it runs on each renewal. */
  onShown(
    listener: (lock: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null) => void,
  ): void {
    this.#shownListeners.push(listener);
  }

  #onShown(lock: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    for (const listener of this.#shownListeners) listener(lock, before, after);
  }

  /** Calls `listener` after each change of one lock's memory, until the returned function is called. */
  follow(lock: LockRef, listener: () => void): () => void {
    const key = describeLock(lock);
    const listeners = this.#followers.get(key) ?? new Set();
    this.#followers.set(key, listeners.add(listener));
    return () => {
      if (listeners.delete(listener) && listeners.size === 0) this.#followers.delete(key);
    };
  }

  /** Whether the memory of a lock follows its watch, so that a missing event can be expected soon. */
  isWatched(lock: LockRef): boolean {
    return (
      this.#listed.has(this.#groupOf(lock)) && !this.isStale(lock) && !this.#evicted.has(describeLock(lock))
    );
  }

  /** Every lock that exists as far as is known. A caller may pause between two locks: one that is renewed meanwhile does not come twice. */
  *locks(): Iterable<LockRef> {
    for (const { lock, memory } of [...this.entries()])
      if ((memory.stored?.state.reading.kind ?? 'none') !== 'none') yield lock;
  }

  /** The stored lock, if it is held and no replica knows which pod wrote its holder. */
  withUnknownAuthor(lock: LockRef): ObservedStoredLock | null {
    const { stored, known } = this.memoryOf(lock);
    return stored?.holder != null && holderPodsOf(stored, known.asserted).length === 0 ? stored : null;
  }

  /** Records the pod that was found for the holder in `stored`, unless its author has become known meanwhile. */
  found(lock: LockRef, stored: ObservedStoredLock, pod: PodRef): void {
    if (this.withUnknownAuthor(lock)?.term === stored.term)
      this.#change(lock, { kind: 'found', stored, pod });
  }

  /** The stored state of every known lock of a kind; null until the kind is listed. It does not wait for the Leases of nodes. */
  states(kind: LockKind): readonly (readonly [LockRef, LockState])[] | null {
    if (!this.#listed.has(kind)) return null;
    return [...this.entries()].flatMap(({ lock, memory: { stored } }) =>
      stored !== null && lock.kind === kind ? [[lock, stored.state] as const] : [],
    );
  }

  /** Records the effect of an allowed write, as of the moment when the write arrived. */
  admitted(lock: LockRef, effect: WriteEffectOnLockMemory, at: MonotonicMs): void {
    this.#change(lock, { kind: 'admitted', effect, at: this.pauses.earliestArrival(at) });
  }

  /** Records who deleted, released or shortened the lock in `state`, if that became known only after the write was allowed. */
  attributed(lock: LockRef, state: LockState, attribution: LeaseEndedBy, at: MonotonicMs): void {
    this.#change(lock, { kind: 'attributed', state, by: attribution, serverNow: this.serverTimeAt(at) });
  }

  /** Handles a deleted namespace, so that its history causes no rejection in a new namespace of the same name. */
  namespaceDeleted(namespace: string): void {
    const inside = [...this.entries()].filter(({ lock }) => lock.namespace === namespace);
    for (const { lock } of inside) this.#change(lock, { kind: 'namespace deleted' });
  }

  /** Records a state from the watch. `live` is true for an event, and false for a list item. */
  stored(lock: LockRef, state: LockState, at: MonotonicMs, live: boolean): void {
    const source = live ? 'watch' : 'list';
    this.#change(lock, { kind: 'shown', state, source, at, serverNow: this.serverTimeAt(at) });
  }

  /** The lock's object is gone; `state` is its last one, or null if only its absence was noticed. */
  deleted(lock: LockRef, state: LockState | null, at: MonotonicMs): void {
    this.#evicted.delete(describeLock(lock));
    const entry = this.entryOf(lock) ?? this.touch(lock);
    this.#apply(entry, { kind: 'gone', state, at, serverNow: this.serverTimeAt(at) });
    const { ending, admitted, learntAt } = entry.memory;
    if (ending === null && admitted.length === 0 && learntAt === null) this.#drop(entry);
  }

  /** Adds shared facts from another replica, or from this one before a restart. */
  addSharedFacts(lock: LockRef, facts: SharedLockFacts, at: MonotonicMs): void {
    this.#change(lock, { kind: 'shared', facts, at });
  }

  /** Forgets everything newer than `version` about a group, after etcd was restored from a backup. A new list follows. */
  restored(group: LockWatchGroup, version: ResourceVersion): void {
    this.#listed.delete(group);
    for (const entry of this.entries()) {
      if (this.#groupOf(entry.lock) !== group) continue;
      const { before } = entry.apply({ kind: 'restored', version });
      this.#absent.add(entry);
      if (before.stored !== null) this.#onShown(entry.lock, before.stored, null);
    }
  }

  /** Marks the list of a group as complete. */
  listed(group: LockWatchGroup): void {
    this.#listed.add(group);
  }

  /** Sets whether a group's watch is up to date. If not, decisions use only stamps and the writes admitted here. */
  watched(group: LockWatchGroup, isWatched: boolean): void {
    if (isWatched) this.#stale.delete(group);
    else this.#stale.add(group);
  }

  /** Whether a lock is known to exist: its watch is up to date, and nothing suggests a deletion that the watch has yet to show. */
  exists(lock: LockRef, at: MonotonicMs): boolean {
    return this.isWatched(lock) && lockMemoryCaughtUpToRequest(this.memoryOf(lock), null, at).stored !== null;
  }

  /** Whether a lock is known not to exist. False for an evicted lock. */
  isGone(lock: LockRef): boolean {
    const key = describeLock(lock);
    if (!this.#listed.has(this.#groupOf(lock)) || this.#evicted.has(key)) return false;
    return this.memoryOf(lock).stored === null;
  }

  /**
   * Forgets deleted locks whose lease must have expired by now, a minute after their last shared fact. Cheap enough to run periodically.
   */
  sweep(at: MonotonicMs): void {
    for (const entry of this.#absent) {
      const { lock, memory } = entry;
      if (memory.stored !== null) this.#absent.delete(entry);
      if (memory.stored !== null || !isUnguarded(memory, at, this.serverTimeAt(at))) continue;
      // The creation of a lock was admitted, and the watch may still show it.
      if (memory.admitted.some((write) => at - write.at < unknownLockGraceMs)) continue;
      const isSettled = at - (memory.learntAt ?? at) >= unknownLockGraceMs && this.isGone(lock);
      if (memory.learntAt === null || isSettled) this.#drop(entry);
    }
  }

  protected override isStale(lock: LockRef): boolean {
    return this.#stale.has(this.#groupOf(lock));
  }

  #groupOf(lock: LockRef): LockWatchGroup {
    return this.#isNodeLease(lock) ? 'NodeLease' : lock.kind;
  }

  #change(lock: LockRef, event: LockMemoryEvent): void {
    this.#apply(this.touch(lock), event);
    const quietest = this.surplus();
    if (quietest !== undefined) this.#evict(quietest);
  }

  #apply(entry: LockEntry<Notes>, event: LockMemoryEvent): void {
    const { lock } = entry;
    const { before, after } = entry.apply(event);
    if (after.stored === null) this.#absent.add(entry);
    else if (before.stored === null) this.#evicted.delete(describeLock(lock));
    if (after.own !== before.own) this.#onFacts(lock, after.own);
    if (after.stored !== before.stored) this.#onShown(lock, before.stored, after.stored);
    if (this.#followers.size > 0) this.#followers.get(describeLock(lock))?.forEach((listener) => listener());
  }

  #evict(entry: LockEntry<Notes>): void {
    const { stored } = entry.memory;
    entry.clear();
    if (stored !== null) {
      this.#evicted.add(describeLock(entry.lock));
      this.#onShown(entry.lock, stored, null);
    }
    this.#drop(entry);
  }

  #drop(entry: LockEntry<Notes>): void {
    this.#absent.delete(entry);
    this.forget(entry.lock);
  }
}

/** Whether the lock has no tombstone that still rejects candidates. A tombstone lasts for at most one lease duration. */
function isUnguarded({ ending, known }: LockMemory, at: MonotonicMs, serverNow: Interval | null): boolean {
  if (ending === null) {
    const { attribution = 'system', spentBy = 0 } = known.deleted ?? {};
    return isEndedByHolderOrSystem(attribution) || (serverNow !== null && serverNow.min >= spentBy);
  }
  const { state, since } = ending.promise;
  const durationMs = state.reading.kind === 'record' ? state.reading.record.leaseDurationMs : null;
  return durationMs === null || at - since.max >= Math.min(durationMs, protectedLeaseDurationMaxMs);
}
