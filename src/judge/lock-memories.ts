/**
 * This replica's memory of every lock: the only mutable state on the admission path. It takes admitted writes, watch events and clock
 * samples, and returns the facts for a decision synchronously.
 */
import { enderOf } from '../core/admitted.ts';
import type { Attribution, Effect } from '../core/decision.ts';
import { isRightful, neverHeld } from '../core/ending.ts';
import type { Facts, Namesake, Observation, PodRef } from '../core/facts.ts';
import { emptyMemory, next, type LockEvent, type LockMemory } from '../core/lock-memory.ts';
import {
  describedLock,
  describeLock,
  guardedMsMax,
  recordKinds,
  type LockKind,
  type LockRef,
  type LockState,
  type LockWrite,
} from '../core/lock.ts';
import { factsFor } from '../core/recall.ts';
import type { ResourceVersion } from '../core/resource-version.ts';
import type { LockFacts } from '../core/shared-facts.ts';
import {
  sampleDate,
  serverTimeAt,
  unknownClock,
  type ServerClock,
  type ServerNow,
} from '../core/server-clock.ts';
import { recordOf } from '../core/stamps.ts';
import { authorsOf, holderPodOf, observationOf, type Stored } from '../core/stored.ts';
import type { Interval, MonotonicMs, ServerMs } from '../core/time.ts';
import { Pauses } from './pauses.ts';

/**
 * LIMIT: room for a cluster of 5,000 nodes, with twenty elections a node and the Leases of the nodes themselves.
 * Beyond it the lock that has been quiet for longest is forgotten, which costs certainty about it, never correctness.
 */
const locksMax = 120_000;
/** LIMIT: the heap that a replica needs for a lock, with its renewals and shared facts (`bench/scale.ts`). */
const lockBytes = 5_120;
/** LIMIT: the rest is for policies, reviews and the names of forgotten locks, and gives the garbage collector room. */
const heapShare = 0.6;
/**
 * LIMIT: shared facts and locks arrive through different watches, which may be seconds apart. A watch restarts if the API server is silent
 * for a minute.
 */
const unknownLockGraceMs = 60_000;

/** How many locks a replica remembers. Running out of memory would end all replicas at once, and again after each restart. */
export function locksThatFit(heapBytesMax: number): number {
  return Math.min(locksMax, Math.floor((heapShare * heapBytesMax) / lockBytes));
}

export interface LockMemoriesOptions {
  readonly locksMax?: number;
  /** Selects locks that have a separate watch, which may never be started. */
  readonly isNodeLease?: (lock: LockRef) => boolean;
}

/** The locks of one watch: those selected by `isNodeLease`, or the remaining ones of a kind. */
export type LockGroup = LockKind | 'NodeLease';

/** A stored lock, and the observed age of its last renewal. */
export interface Shown {
  readonly state: LockState;
  readonly observation: Observation;
}

export interface LockEntry<Renewals> {
  readonly lock: LockRef;
  memory: LockMemory;
  /** Belongs to the listener of `onShown`, and goes with the entry. No decision depends on it. */
  renewals: Renewals | null;
}

/** The table of all locks, and the API server's clock as far as it is known. */
export class LockMemories<Renewals = unknown> {
  readonly pauses = new Pauses();
  readonly #entries = new Map<string, LockEntry<Renewals>>();
  readonly #locksMax: number;
  #onFacts: (lock: LockRef, facts: LockFacts) => void = () => undefined;
  #onShown: (lock: LockRef, before: Stored | null, after: Stored | null) => void = () => undefined;
  readonly #isNodeLease: (lock: LockRef) => boolean;
  readonly #listed = new Set<LockGroup>();
  /** Groups whose watch has timed out, so their state may be stale. */
  readonly #stale = new Set<LockGroup>();
  /** Locks that were evicted at `locksMax` and not seen since. They may still exist. */
  readonly #evicted = new Set<string>();
  /** Includes every key of `#entries` without a stored lock, so that `sweep` need not visit the others. */
  readonly #absent = new Set<string>();
  #clock: ServerClock = unknownClock;

  constructor(options: LockMemoriesOptions = {}) {
    this.#locksMax = options.locksMax ?? locksMax;
    this.#isNodeLease = options.isNodeLease ?? ((): boolean => false);
  }

  /** `listener` is called when a write that was judged here is confirmed as stored, with all of this replica's facts about the lock. */
  onFacts(listener: (lock: LockRef, facts: LockFacts) => void): void {
    this.#onFacts = listener;
  }

  /** `listener` gets the old and new state on each change of a lock (null: none). It must be fast, because it runs on each renewal. */
  onShown(listener: (lock: LockRef, before: Stored | null, after: Stored | null) => void): void {
    this.#onShown = listener;
  }

  /** How many locks are remembered, deleted ones that are still guarded included. */
  get size(): number {
    return this.#entries.size;
  }

  /** Whether another lock would displace the quietest one. */
  get isFull(): boolean {
    return this.#entries.size >= this.#locksMax;
  }

  /** Every lock that exists as far as is known. A caller may pause between two locks: one that is renewed meanwhile does not come twice. */
  *locks(): Iterable<LockRef> {
    for (const { lock, memory } of [...this.entries()])
      if ((memory.stored?.state.reading.kind ?? 'none') !== 'none') yield lock;
  }

  /** Includes deleted locks that are still guarded. */
  entries(): Iterable<LockEntry<Renewals>> {
    return this.#entries.values();
  }

  entryOf(lock: LockRef): LockEntry<Renewals> | undefined {
    return this.#entries.get(describeLock(lock));
  }

  /** The stored state of a lock and its observed age; null if the lock is not known to exist. */
  shown(lock: LockRef, at: MonotonicMs): Shown | null {
    const { stored } = this.memoryOf(lock);
    if (stored === null) return null;
    return { state: stored.state, observation: observationOf(stored, at, this.#clock.steppedAt) };
  }

  /** The memory that a write to the lock would be judged with, while its watch is up to date. */
  memoryOf(lock: LockRef): LockMemory {
    return this.entryOf(lock)?.memory ?? emptyMemory;
  }

  /** The pod that was seen to take a lock for its present holder, or was found for it; null: nobody holds it, or nobody knows. */
  holderPod(lock: LockRef): PodRef | null {
    const { stored, known } = this.memoryOf(lock);
    return stored === null ? null : holderPodOf(stored, known.asserted);
  }

  /** The stored lock, if it is held and no replica knows who stored its holder. */
  withUnknownAuthor(lock: LockRef): Stored | null {
    const { stored, known } = this.memoryOf(lock);
    return stored?.holder != null && authorsOf(stored, known.asserted).length === 0 ? stored : null;
  }

  /** Records the pod that was found for the holder in `stored`, unless its author has become known meanwhile. */
  found(lock: LockRef, stored: Stored, pod: PodRef): void {
    if (this.withUnknownAuthor(lock)?.tenure === stored.tenure)
      this.#change(lock, { kind: 'found', stored, pod });
  }

  /** The stored state of every known lock of a kind; null until the kind is listed. Does not wait for the `apart` group. */
  states(kind: LockKind): readonly (readonly [LockRef, LockState])[] | null {
    if (!this.#listed.has(kind)) return null;
    return [...this.entries()].flatMap(({ lock, memory: { stored } }) =>
      stored !== null && lock.kind === kind ? [[lock, stored.state] as const] : [],
    );
  }

  /** The facts about a write that has arrived at `at`. */
  factsFor(write: LockWrite, at: MonotonicMs): Facts {
    const known = this.memoryOf(write.lock);
    const memory = this.#stale.has(this.#groupOf(write.lock))
      ? { ...emptyMemory, admitted: known.admitted }
      : known;
    const facts = factsFor(memory, write, at, serverTimeAt(this.#clock, at), this.#clock.steppedAt);
    const isNewLease = write.lock.kind === 'Lease' && neverHeld(recordOf(write.before));
    const namesakes = isNewLease ? this.#namesakesOf(write, at) : [];
    return namesakes.length === 0 ? facts : { ...facts, namesakes };
  }

  /** An allowed write's effect, as of the moment the write arrived. */
  admitted(lock: LockRef, effect: Effect, at: MonotonicMs): void {
    this.#change(lock, { kind: 'admitted', effect, at: this.pauses.earliestArrival(at) });
  }

  /** Records who ended the promise in `state`, if that became known only after the write was allowed. */
  attributed(lock: LockRef, state: LockState, attribution: Attribution, at: MonotonicMs): void {
    this.#change(lock, { kind: 'attributed', state, by: attribution, serverNow: this.serverTimeAt(at) });
  }

  /** Handles a deleted namespace, so that its history causes no refusal in a new namespace of the same name. */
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
    const key = describeLock(lock);
    this.#evicted.delete(key);
    const entry = this.#entries.get(key) ?? newEntry<Renewals>(lock);
    const before = this.#apply(key, entry, { kind: 'gone', state, at, serverNow: this.serverTimeAt(at) });
    this.#notify(entry, before);
    const { ending, admitted, learntAt } = entry.memory;
    if (ending === null && admitted.length === 0 && learntAt === null) this.#entries.delete(key);
  }

  /** Adds shared facts from another replica, or from this one before a restart. */
  addSharedFacts(lock: LockRef, facts: LockFacts, at: MonotonicMs): void {
    this.#change(lock, { kind: 'shared', facts, at });
  }

  /** Forgets everything newer than `version` about a group, after etcd was restored from a backup. A new list follows. */
  restored(group: LockGroup, version: ResourceVersion): void {
    this.#listed.delete(group);
    for (const [key, entry] of this.#entries) {
      if (this.#groupOf(entry.lock) !== group) continue;
      const { stored } = this.#apply(key, entry, { kind: 'restored', version });
      if (stored !== null) this.#onShown(entry.lock, stored, null);
    }
  }

  /** Marks the list of a group as complete. */
  listed(group: LockGroup): void {
    this.#listed.add(group);
  }

  /** Sets whether a group's watch is up to date. If not, decisions use only stamps and the writes admitted here. */
  watched(group: LockGroup, isWatched: boolean): void {
    if (isWatched) this.#stale.delete(group);
    else this.#stale.add(group);
  }

  /** Whether a lock is known not to exist. False for an evicted lock. */
  isGone(lock: LockRef): boolean {
    const key = describeLock(lock);
    if (!this.#listed.has(this.#groupOf(lock)) || this.#evicted.has(key)) return false;
    return this.memoryOf(lock).stored === null;
  }

  /** Adds a clock sample from the `Date` header of a response. */
  addClockSample(sentAt: MonotonicMs, receivedAt: MonotonicMs, date: ServerMs): void {
    this.#clock = sampleDate(this.#clock, sentAt, receivedAt, date);
  }

  /** Sets the offsets of API servers whose clocks differ; null: they agree. */
  setClockSpread(spread: Interval | null): void {
    this.#clock = { ...this.#clock, spread };
  }

  /** Bounds on the API server's time, in Unix milliseconds, or null before anything is known. */
  serverTimeAt(at: MonotonicMs): ServerNow | null {
    return serverTimeAt(this.#clock, at);
  }

  /**
   * Forgets deleted locks whose lease must have run out by now, a minute after their last shared fact. Cheap enough to run periodically.
   */
  sweep(at: MonotonicMs): void {
    for (const key of this.#absent) {
      const memory = this.#entries.get(key)?.memory;
      if (memory?.stored !== null) this.#absent.delete(key);
      if (memory?.stored !== null || !isUnguarded(memory, at, this.serverTimeAt(at))) continue;
      // The creation of a lock was admitted, and the watch may still show it.
      if (memory.admitted.some((write) => at - write.at < unknownLockGraceMs)) continue;
      const isSettled = at - (memory.learntAt ?? at) >= unknownLockGraceMs && this.isGone(describedLock(key));
      if (memory.learntAt === null || isSettled) this.#entries.delete(key);
    }
  }

  /** Leaves out a lock that the same holder has just taken, or that was just deleted, because its watch may not have shown that yet. */
  #namesakesOf({ lock, after }: LockWrite, at: MonotonicMs): readonly Namesake[] {
    return recordKinds.flatMap((kind) => {
      const other = { ...lock, kind };
      const { admitted } = this.memoryOf(other);
      const shown = this.#stale.has(kind) ? null : this.shown(other, at);
      if (shown === null) return [];
      const holder = recordOf(after)?.holder;
      const isTakenToo = admitted.some((write) => write.kind === 'asserted' && write.holder === holder);
      const hasEnded = enderOf(admitted, shown.state) !== null;
      return isTakenToo || hasEnded ? [] : [{ kind, ...shown }];
    });
  }

  #groupOf(lock: LockRef): LockGroup {
    return this.#isNodeLease(lock) ? 'NodeLease' : lock.kind;
  }

  #change(lock: LockRef, event: LockEvent): void {
    const key = describeLock(lock);
    const entry = this.#entries.get(key) ?? newEntry<Renewals>(lock);
    // Re-inserting moves the key to the end: a Map iterates in order of insertion, so its first key is the quietest.
    this.#entries.delete(key);
    const before = this.#apply(key, entry, event);
    if (entry.memory.stored !== null) this.#evicted.delete(key);
    this.#notify(entry, before);
    if (this.#entries.size > this.#locksMax) this.#evictQuietest();
  }

  /** Returns the memory before the event. */
  #apply(key: string, entry: LockEntry<Renewals>, event: LockEvent): LockMemory {
    const before = entry.memory;
    this.#entries.set(key, entry);
    entry.memory = next(before, event);
    if (entry.memory.stored === null) this.#absent.add(key);
    return before;
  }

  #notify({ lock, memory }: LockEntry<Renewals>, before: LockMemory): void {
    if (memory.own !== before.own) this.#onFacts(lock, memory.own);
    if (memory.stored !== before.stored) this.#onShown(lock, before.stored, memory.stored);
  }

  #evictQuietest(): void {
    const [quietest] = this.#entries;
    if (quietest === undefined) return;
    const [key, entry] = quietest;
    const { stored } = entry.memory;
    entry.memory = emptyMemory;
    if (stored !== null) {
      this.#evicted.add(key);
      this.#onShown(entry.lock, stored, null);
    }
    this.#entries.delete(key);
  }
}

function newEntry<Renewals>(lock: LockRef): LockEntry<Renewals> {
  return { lock, memory: emptyMemory, renewals: null };
}

/** Whether the memory has no tombstone that still guards the lock. A tombstone guards for at most one lease duration. */
function isUnguarded({ ending, known }: LockMemory, at: MonotonicMs, serverNow: Interval | null): boolean {
  if (ending === null) {
    const { attribution = 'system', spentBy = 0 } = known.deleted ?? {};
    return isRightful(attribution) || (serverNow !== null && serverNow.min >= spentBy);
  }
  const { state, since } = ending.promise;
  const durationMs = state.reading.kind === 'record' ? state.reading.record.leaseDurationMs : null;
  return durationMs === null || at - since.max >= Math.min(durationMs, guardedMsMax);
}
