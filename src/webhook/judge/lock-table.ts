/**
 * The table of lock memories, with an estimate of the API server's clock, for replicas and for commands that check past writes. It reads no
 * clock and does no I/O.
 */
import { whoEndedLease } from '../../core/memory/admitted.ts';
import { wasLockNeverHeld } from '../../core/memory/tombstone.ts';
import type { DecisionFacts, Namesake, RenewalObservation, PodRef } from '../../core/facts.ts';
import {
  emptyLockMemory,
  nextLockMemory,
  type LockMemoryEvent,
  type LockMemory,
} from '../../core/memory/lock-memory.ts';
import {
  describeLock,
  annotationLockKinds,
  type LockRef,
  type LockState,
  type LockWrite,
} from '../../core/lock.ts';
import { recallFacts } from '../../core/memory/recall.ts';
import {
  withDateHeaderSample,
  serverTimeAt,
  unknownServerClock,
  type ServerClockEstimate,
  type ServerTimeBounds,
} from '../../core/time/server-clock.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { holderPodOf, renewalObservationOf } from '../../core/memory/stored.ts';
import { serverMs, type Interval, type MonotonicMs } from '../../core/time/time.ts';
import {
  flattenLockMemory,
  applyRenewalInPlace,
  unflattenLockMemory,
  type FlattenedLockMemory,
} from './packed-memory.ts';

/** A lock's stored state, and what was observed of its last renewal. */
export interface ObservedLock {
  readonly state: LockState;
  readonly observation: RenewalObservation;
}

/** One lock's entry in the table. It keeps the memory in flat form where it can (`packed-memory.ts`). */
export class LockEntry<Notes = unknown> {
  readonly lock: LockRef;
  /** Data that the table's owner keeps with the lock. No decision depends on it. */
  notes: Notes | null = null;
  /** Whether this Lease, which has no holder, seems to belong to a program that never writes a lease duration. */
  isDurationless = false;
  /** The memory in either form. Only the full form has the key `stored`. */
  #kept: LockMemory | FlattenedLockMemory = emptyLockMemory;

  constructor(lock: LockRef) {
    this.lock = lock;
  }

  /** The lock's memory. It may be rebuilt on each read, so only `term`, `own` and `known` can be compared with `===`. */
  get memory(): LockMemory {
    return 'stored' in this.#kept ? this.#kept : unflattenLockMemory(this.#kept);
  }

  /** Applies events to the memory, and returns it as it was before and after. The result is stored once, however many events there are. */
  apply(...events: readonly LockMemoryEvent[]): { readonly before: LockMemory; readonly after: LockMemory } {
    const before = this.memory;
    const after = events.reduce(nextLockMemory, before);
    const flat = flattenLockMemory(after);
    if (flat === null || 'stored' in this.#kept) this.#kept = flat ?? after;
    else Object.assign(this.#kept, flat);
    return { before, after };
  }

  /** A faster `apply` for an ordinary renewal. Returns false, and changes nothing, if the write needs `apply`. */
  renew(state: LockState, since: Interval): boolean {
    return !('stored' in this.#kept) && applyRenewalInPlace(this.#kept, state, since);
  }

  clear(): void {
    this.#kept = emptyLockMemory;
  }
}

/** Holds the memory of each lock, and derives from it the facts for a decision. Subclasses add and evict the entries. */
export abstract class LockTable<Notes> {
  /** The entries by lock. The one that has had no event for longest comes first, and is evicted first. */
  readonly #entries = new Map<string, LockEntry<Notes>>();
  readonly #locksMax: number;
  #clock: ServerClockEstimate = unknownServerClock;

  constructor(locksMax: number) {
    this.#locksMax = locksMax;
  }

  /** The number of remembered locks, including deleted ones. */
  get size(): number {
    return this.#entries.size;
  }

  get isFull(): boolean {
    return this.#entries.size >= this.#locksMax;
  }

  entries(): Iterable<LockEntry<Notes>> {
    return this.#entries.values();
  }

  entryOf(lock: LockRef): LockEntry<Notes> | undefined {
    return this.#entries.get(describeLock(lock));
  }

  memoryOf(lock: LockRef): LockMemory {
    return this.entryOf(lock)?.memory ?? emptyLockMemory;
  }

  /** The lock as it was last seen stored, or null if it is not known to exist. */
  shown(lock: LockRef, at: MonotonicMs): ObservedLock | null {
    const { stored } = this.memoryOf(lock);
    if (stored === null) return null;
    return { state: stored.state, observation: renewalObservationOf(stored, at, this.#clock.steppedAt) };
  }

  /** The pod that was seen to take the lock, or was found from its identity. Null if the lock is free or the pod unknown. */
  holderPod(lock: LockRef): PodRef | null {
    const { stored, known } = this.memoryOf(lock);
    return stored === null ? null : holderPodOf(stored, known.holderPodFacts);
  }

  /** What is known about a write's lock, as input for the rules. What an out-of-date watch has shown is left out. */
  factsFor(write: LockWrite, at: MonotonicMs): DecisionFacts {
    const known = this.memoryOf(write.lock);
    const memory =
      this.isStale?.(write.lock) === true ? { ...emptyLockMemory, admitted: known.admitted } : known;
    const facts = recallFacts(memory, write, at, this.serverTimeAt(at), this.#clock.steppedAt);
    const isNewLease = write.lock.kind === 'Lease' && wasLockNeverHeld(lockRecordOf(write.before));
    const namesakes = isNewLease ? this.#namesakesOf(write, at) : [];
    return namesakes.length === 0 ? facts : { ...facts, namesakes };
  }

  /** Refines the estimate of the API server's clock with the `Date` header of a response. */
  addClockSample(sample: { sentAt: MonotonicMs; receivedAt: MonotonicMs; dateMs: number }): void {
    this.#clock = withDateHeaderSample(
      this.#clock,
      sample.sentAt,
      sample.receivedAt,
      serverMs(sample.dateMs),
    );
  }

  /** Sets the range of the API servers' clocks, as offsets from the monotonic clock; null if the clocks agree. */
  setClockSpread(spread: Interval | null): void {
    this.#clock = { ...this.#clock, spread };
  }

  /** Bounds on the API server's time, in Unix milliseconds, or null before anything is known. */
  serverTimeAt(at: MonotonicMs): ServerTimeBounds | null {
    return serverTimeAt(this.#clock, at);
  }

  /** Whether the lock's watch is out of date. */
  protected isStale?(lock: LockRef): boolean;

  /** Gets or creates the entry, and makes it the last to be evicted. */
  protected touch(lock: LockRef): LockEntry<Notes> {
    const key = describeLock(lock);
    const entry = this.#entries.get(key) ?? new LockEntry<Notes>(lock);
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    return entry;
  }

  protected forget(lock: LockRef): void {
    this.#entries.delete(describeLock(lock));
  }

  /** The entry to evict, if the table has too many. */
  protected surplus(): LockEntry<Notes> | undefined {
    return this.size > this.#locksMax ? this.#entries.values().next().value : undefined;
  }

  /**
   * The ConfigMap and Endpoints locks with the Lease's name. One that the new holder has just taken, or that was just deleted, is omitted,
   * because the watch may not have shown that yet.
   */
  #namesakesOf({ lock, after }: LockWrite, at: MonotonicMs): readonly Namesake[] {
    return annotationLockKinds.flatMap((kind) => {
      const other = { ...lock, kind };
      const { admitted } = this.memoryOf(other);
      const shown = this.isStale?.(other) === true ? null : this.shown(other, at);
      if (shown === null) return [];
      const holder = lockRecordOf(after)?.holder;
      const isTakenToo = admitted.some((write) => write.kind === 'asserted' && write.holder === holder);
      const hasEnded = whoEndedLease(admitted, shown.state) !== null;
      return isTakenToo || hasEnded ? [] : [{ kind, ...shown }];
    });
  }
}
