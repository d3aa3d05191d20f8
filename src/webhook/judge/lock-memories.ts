/**
 * A replica's memories of all locks. It takes in allowed writes, watch events and shared facts, tracks which watches are up to date, and
 * forgets deleted locks.
 */
import type { WriteEffect } from '../../core/decision.ts';
import { isLegitimateEnd } from '../../core/memory/tombstone.ts';
import type { PodRef } from '../../core/facts.ts';
import type { LockMemoryEvent, LockMemory } from '../../core/memory/lock-memory.ts';
import {
  describeLock,
  protectedLeaseMaxMs,
  type LockKind,
  type LockRef,
  type LockState,
} from '../../core/lock.ts';
import { caughtUpMemory } from '../../core/memory/recall.ts';
import type { ResourceVersion } from '../../core/memory/resource-version.ts';
import type { SharedLockFacts } from '../../core/memory/shared-facts.ts';
import { holderPodsOf, type ObservedStoredLock } from '../../core/memory/stored.ts';
import { withLandmark, type Landmarks } from '../../core/memory/unstamped.ts';
import type { Interval, MonotonicMs } from '../../core/time/time.ts';
import { LockTable, type LockEntry } from './lock-table.ts';
import { ProcessPauseDetector } from './pauses.ts';

/**
 * LIMIT: enough for 5,000 nodes, with twenty elections a node and the nodes' own Leases. Beyond that, the longest unchanged lock is
 * forgotten, which makes decisions on it less certain, but never wrong.
 */
const locksMax = 120_000;
/** LIMIT: the heap that one lock takes, with its renewal history and shared facts (`bench/renewals.ts`). */
const lockBytes = 5_120;
/** LIMIT: the rest is for policies, admission requests and the names of forgotten locks, and gives the garbage collector room. */
const heapShare = 0.6;
/**
 * LIMIT: how long a lock is remembered that only an allowed write or shared facts have shown. Locks and facts arrive through different
 * watches, which may be seconds apart, or a minute after an outage.
 */
const unknownLockGraceMs = 60_000;

/**
 * How many locks a replica with this heap may remember. Running out of memory would crash all replicas at once, and again after each
 * restart.
 */
export function locksMaxForHeap(heapBytesMax: number): number {
  return Math.min(locksMax, Math.floor((heapShare * heapBytesMax) / lockBytes));
}

interface LockMemoriesOptions {
  readonly locksMax?: number;
  /** The kubelets' Leases have a separate watch, which may never be started. */
  readonly isNodeLease?: (lock: LockRef) => boolean;
}

/** The locks that one watch covers: the kubelets' node Leases, or all other locks of one kind. */
type LockWatchGroup = LockKind | 'NodeLease';

type ShownListener = (
  lock: LockRef,
  before: ObservedStoredLock | null,
  after: ObservedStoredLock | null,
) => void;

/** The lock table of a replica, kept up to date by watches, allowed writes and shared facts. */
export class LockMemories<Notes = unknown> extends LockTable<Notes> {
  readonly pauses = new ProcessPauseDetector();
  #onFacts: (lock: LockRef, facts: SharedLockFacts) => void = () => undefined;
  readonly #shownListeners: ShownListener[] = [];
  readonly #isNodeLease: (lock: LockRef) => boolean;
  readonly #listed = new Set<LockWatchGroup>();
  /** The groups whose watch has timed out. */
  readonly #stale = new Set<LockWatchGroup>();
  /** The locks that were evicted from a full table, and not seen since. They may still exist. */
  readonly #evicted = new Set<string>();
  /** Contains every lock without an object, so that `sweep` need not visit the others. */
  readonly #absent = new Set<LockEntry<Notes>>();
  /** The admission requests that wait for news, by lock. */
  readonly #followers = new Map<string, Set<() => void>>();
  #landmarks: Landmarks = [];

  constructor(options: LockMemoriesOptions = {}) {
    super(options.locksMax ?? locksMax);
    this.#isNodeLease = options.isNodeLease ?? ((): boolean => false);
  }

  /**
   * Sets the listener for facts to share. It is called when the watch confirms a write that this replica allowed, with all facts that the
   * replica has itself seen of the lock.
   */
  onFacts(listener: (lock: LockRef, facts: SharedLockFacts) => void): void {
    this.#onFacts = listener;
  }

  /** Passes all known facts of a lock to the `onFacts` listener, including those from other replicas. */
  publishAgain(lock: LockRef): void {
    this.#onFacts(lock, this.memoryOf(lock).known);
  }

  /** Adds a listener for changes of a stored lock, where null means no object. It must be fast, because it runs on each renewal. */
  onShown(listener: ShownListener): void {
    this.#shownListeners.push(listener);
  }

  #onShown(lock: LockRef, before: ObservedStoredLock | null, after: ObservedStoredLock | null): void {
    for (const listener of this.#shownListeners) listener(lock, before, after);
  }

  /** Calls `listener` after each change of the lock's memory, until the returned function is called. */
  follow(lock: LockRef, listener: () => void): () => void {
    const key = describeLock(lock);
    const listeners = this.#followers.getOrInsert(key, new Set());
    listeners.add(listener);
    return () => {
      const wasFollowing = listeners.delete(listener);
      if (wasFollowing && listeners.size === 0) this.#followers.delete(key);
    };
  }

  /** Whether the lock's watch is running and up to date, so that a missing event can be expected soon. False for an evicted lock. */
  isWatched(lock: LockRef): boolean {
    return (
      this.#listed.has(this.#groupOf(lock)) && !this.isStale(lock) && !this.#evicted.has(describeLock(lock))
    );
  }

  /** Every lock that is known to exist. A caller may pause between two locks: one that is renewed meanwhile does not come twice. */
  *locks(): Iterable<LockRef> {
    for (const { lock, memory } of [...this.entries()])
      if ((memory.stored?.state.reading.kind ?? 'none') !== 'none') yield lock;
  }

  /** The stored lock if it is held and no replica knows which pod wrote its holder; otherwise null. */
  storedIfPodUnknown(lock: LockRef): ObservedStoredLock | null {
    const { stored, known } = this.memoryOf(lock);
    return stored?.holder != null && holderPodsOf(stored, known.holderPodFacts).length === 0 ? stored : null;
  }

  /** Records a pod that was found from the holder's identity, unless the holder changed or its pod became known meanwhile. */
  found(lock: LockRef, stored: ObservedStoredLock, pod: PodRef): void {
    if (this.storedIfPodUnknown(lock)?.term === stored.term)
      this.#change(lock, { kind: 'found', stored, pod });
  }

  /**
   * The stored states of all locks of a kind, or null until its first list is complete. Node Leases are listed separately, and may still be
   * missing.
   */
  states(kind: LockKind): readonly (readonly [LockRef, LockState])[] | null {
    if (!this.#listed.has(kind)) return null;
    return [...this.entries()].flatMap(({ lock, memory: { stored } }) =>
      stored !== null && lock.kind === kind ? [[lock, stored.state] as const] : [],
    );
  }

  /** Remembers a write that this replica has allowed. */
  admitted(lock: LockRef, effect: WriteEffect, at: MonotonicMs): void {
    this.#change(lock, { kind: 'admitted', effect, at: this.pauses.earliestArrival(at) });
  }

  /** Tells the memories of a namespace's locks that it was deleted. They must cause no rejection in a new namespace of the same name. */
  namespaceDeleted(namespace: string): void {
    const inside = [...this.entries()].filter(({ lock }) => lock.namespace === namespace);
    for (const { lock } of inside) this.#change(lock, { kind: 'namespace deleted' });
  }

  /** Records a lock's stored state, from a watch event or an item of a list. */
  stored(lock: LockRef, state: LockState, at: MonotonicMs, source: 'watch' | 'list'): void {
    const serverNow = this.serverTimeAt(at);
    this.#change(lock, { kind: 'shown', state, source, at, serverNow, landmarks: this.#landmarks });
  }

  /** Records that a lock was deleted. `state` is the last state, or null if only the absence was noticed. */
  deleted(lock: LockRef, state: LockState | null, at: MonotonicMs): void {
    this.#evicted.delete(describeLock(lock));
    const entry = this.entryOf(lock) ?? this.touch(lock);
    this.#apply(entry, { kind: 'gone', state, at, serverNow: this.serverTimeAt(at) });
    const { tombstone, admitted, learntAt } = entry.memory;
    const isNothingLeft = tombstone === null && admitted.length === 0 && learntAt === null;
    if (isNothingLeft) this.#drop(entry);
  }

  /** Adds facts that come from another replica, or from this one before a restart. */
  addSharedFacts(lock: LockRef, facts: SharedLockFacts, at: MonotonicMs): void {
    this.#change(lock, { kind: 'shared', facts, at });
  }

  /** Forgets the shared facts with these versions, because a restore of etcd has undone their writes. */
  dropSharedFacts(lock: LockRef, versions: readonly ResourceVersion[]): void {
    const entry = this.entryOf(lock);
    if (entry !== undefined) this.#apply(entry, { kind: 'undone', versions });
  }

  /** After a restore of etcd, forgets everything newer than `version`. The locks are then listed again. */
  restored(group: LockWatchGroup, version: ResourceVersion): void {
    this.#listed.delete(group);
    for (const entry of this.entries()) {
      if (this.#groupOf(entry.lock) !== group) continue;
      const { before } = entry.apply({ kind: 'restored', version });
      this.#absent.add(entry);
      if (before.stored !== null) this.#onShown(entry.lock, before.stored, null);
    }
  }

  /** Records that the first list of a group's locks is complete. */
  listed(group: LockWatchGroup): void {
    this.#listed.add(group);
  }

  /**
   * Records whether a group's watch is up to date. While a watch is out of date, decisions rely only on the request's managedFields, and on
   * the writes that this replica has allowed.
   */
  watched(group: LockWatchGroup, watch: 'current' | 'stale'): void {
    if (watch === 'current') this.#stale.delete(group);
    else this.#stale.add(group);
  }

  /** Whether a lock is known to exist: its watch is up to date, and nothing suggests a deletion that the watch has yet to show. */
  exists(lock: LockRef, at: MonotonicMs): boolean {
    return this.isWatched(lock) && caughtUpMemory(this.memoryOf(lock), null, at).stored !== null;
  }

  /** Whether a lock is known not to exist. False for an evicted one. */
  isGone(lock: LockRef): boolean {
    const key = describeLock(lock);
    if (!this.#listed.has(this.#groupOf(lock)) || this.#evicted.has(key)) return false;
    return this.memoryOf(lock).stored === null;
  }

  /**
   * Forgets deleted locks whose lease must have expired by now, but no sooner than a minute after another replica last reported on them.
   * Cheap enough to run periodically.
   */
  sweep(at: MonotonicMs): void {
    for (const entry of this.#absent) {
      const { lock, memory } = entry;
      if (memory.stored !== null) this.#absent.delete(entry);
      if (memory.stored !== null || !isLeaseOver(memory, at, this.serverTimeAt(at))) continue;
      // The watch may still show a recently allowed write, such as the lock's creation.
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
    const longestUnchanged = this.surplus();
    if (longestUnchanged !== undefined) this.#evict(longestUnchanged);
  }

  #apply(entry: LockEntry<Notes>, event: LockMemoryEvent): void {
    const { lock } = entry;
    const { before, after } = entry.apply(event);
    if (after.stored === null) this.#absent.add(entry);
    else if (before.stored === null) this.#evicted.delete(describeLock(lock));
    if (after.stored !== null && after.heldAt !== before.heldAt)
      this.#landmarks = withLandmark(this.#landmarks, after.stored);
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

/** Whether a deleted lock's lease no longer keeps others from creating it again. It does so for at most one lease duration. */
function isLeaseOver({ tombstone, known }: LockMemory, at: MonotonicMs, serverNow: Interval | null): boolean {
  if (tombstone === null) {
    const { attribution = 'system', expiredBy = 0 } = known.deleted ?? {};
    return isLegitimateEnd(attribution) || (serverNow !== null && serverNow.min >= expiredBy);
  }
  const { state, since } = tombstone.promise;
  const durationMs = state.reading.kind === 'record' ? state.reading.record.leaseDurationMs : null;
  return durationMs === null || at - since.max >= Math.min(durationMs, protectedLeaseMaxMs);
}
