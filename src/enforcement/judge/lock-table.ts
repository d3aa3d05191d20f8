/**
 * The one table of locks, in a replica and in the commands that judge past writes. It has an entry for each lock and an estimate of the API
 * server's clock, and returns the facts for a decision synchronously. It reads no clock and does no I/O.
 */
import { whoEndedLease } from '../../core/admitted.ts';
import { wasLockNeverHeld } from '../../core/ending.ts';
import type {
  DecisionFacts,
  SameNamedLockOfOtherKind,
  RenewalObservation,
  PodRef,
} from '../../core/facts.ts';
import {
  emptyLockMemory,
  nextLockMemory,
  type LockMemoryEvent,
  type LockMemory,
} from '../../core/lock-memory.ts';
import {
  describeLock,
  annotationLockKinds,
  type LockRef,
  type LockState,
  type LockWrite,
} from '../../core/lock.ts';
import { decisionFactsFromLockMemory } from '../../core/recall.ts';
import {
  withDateHeaderSample,
  serverTimeAt,
  unknownApiServerClock,
  type ApiServerClockEstimate,
  type ApiServerTimeBounds,
} from '../../core/server-clock.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import { holderPodOf, renewalObservationOf } from '../../core/stored.ts';
import { serverMs, type Interval, type MonotonicMs } from '../../core/time.ts';
import {
  flattenLockMemory,
  applyRenewalInPlace,
  unflattenLockMemory,
  type FlattenedLockMemory,
} from './packed-memory.ts';

/** A stored lock, and the observed age of its last renewal. */
export interface ObservedLock {
  readonly state: LockState;
  readonly observation: RenewalObservation;
}

export class LockEntry<Notes = unknown> {
  readonly lock: LockRef;
  /** What the owner of the table keeps about the lock. No decision depends on it. */
  notes: Notes | null = null;
  #kept: LockMemory | FlattenedLockMemory = emptyLockMemory;

  constructor(lock: LockRef) {
    this.lock = lock;
  }

  /** The lock's memory. Two reads give equal values, but not the same objects: only `term`, `own` and `known` keep their identity. */
  get memory(): LockMemory {
    return 'stored' in this.#kept ? this.#kept : unflattenLockMemory(this.#kept);
  }

  /** Applies events to the lock's memory, and stores the result once, however many events there are. */
  apply(...events: readonly LockMemoryEvent[]): { readonly before: LockMemory; readonly after: LockMemory } {
    const before = this.memory;
    const after = events.reduce(nextLockMemory, before);
    const small = flattenLockMemory(after);
    if (small === null || 'stored' in this.#kept) this.#kept = small ?? after;
    else Object.assign(this.#kept, small);
    return { before, after };
  }

  /** A fast path of `apply` for a plain renewal. Returns false if it does not apply (`renewInPlace`). */
  renew(state: LockState, since: Interval): boolean {
    return !('stored' in this.#kept) && applyRenewalInPlace(this.#kept, state, since);
  }

  clear(): void {
    this.#kept = emptyLockMemory;
  }
}

export abstract class LockTable<Notes> {
  /** The entries by lock. The lock that has gone longest without an event comes first. */
  readonly #entries = new Map<string, LockEntry<Notes>>();
  readonly #locksMax: number;
  #clock: ApiServerClockEstimate = unknownApiServerClock;

  constructor(locksMax: number) {
    this.#locksMax = locksMax;
  }

  /** How many locks are remembered, including deleted ones. */
  get size(): number {
    return this.#entries.size;
  }

  /** Whether the table is full, so that another lock would evict the least recently changed one. */
  get isFull(): boolean {
    return this.#entries.size >= this.#locksMax;
  }

  entries(): Iterable<LockEntry<Notes>> {
    return this.#entries.values();
  }

  entryOf(lock: LockRef): LockEntry<Notes> | undefined {
    return this.#entries.get(describeLock(lock));
  }

  /** The memory that a write to the lock would be judged with, while its watch is up to date. */
  memoryOf(lock: LockRef): LockMemory {
    return this.entryOf(lock)?.memory ?? emptyLockMemory;
  }

  /** The stored state of a lock and its observed age; null if the lock is not known to exist. */
  shown(lock: LockRef, at: MonotonicMs): ObservedLock | null {
    const { stored } = this.memoryOf(lock);
    if (stored === null) return null;
    return { state: stored.state, observation: renewalObservationOf(stored, at, this.#clock.steppedAt) };
  }

  /** The pod that was seen to take a lock for its present holder, or was found for it; null: nobody holds it, or nobody knows. */
  holderPod(lock: LockRef): PodRef | null {
    const { stored, known } = this.memoryOf(lock);
    return stored === null ? null : holderPodOf(stored, known.asserted);
  }

  /** The facts about a write that has arrived at `at`. */
  factsFor(write: LockWrite, at: MonotonicMs): DecisionFacts {
    const known = this.memoryOf(write.lock);
    const memory =
      this.isStale?.(write.lock) === true ? { ...emptyLockMemory, admitted: known.admitted } : known;
    const facts = decisionFactsFromLockMemory(
      memory,
      write,
      at,
      this.serverTimeAt(at),
      this.#clock.steppedAt,
    );
    const isNewLease = write.lock.kind === 'Lease' && wasLockNeverHeld(lockRecordOf(write.before));
    const namesakes = isNewLease ? this.#namesakesOf(write, at) : [];
    return namesakes.length === 0 ? facts : { ...facts, namesakes };
  }

  /** Adds a clock sample from the `Date` header of a response. */
  addClockSample(sample: { sentAt: MonotonicMs; receivedAt: MonotonicMs; dateMs: number }): void {
    this.#clock = withDateHeaderSample(
      this.#clock,
      sample.sentAt,
      sample.receivedAt,
      serverMs(sample.dateMs),
    );
  }

  /** Sets the offsets of API servers whose clocks differ; null: they agree. */
  setClockSpread(spread: Interval | null): void {
    this.#clock = { ...this.#clock, spread };
  }

  /** Bounds on the API server's time, in Unix milliseconds, or null before anything is known. */
  serverTimeAt(at: MonotonicMs): ApiServerTimeBounds | null {
    return serverTimeAt(this.#clock, at);
  }

  /** Whether the lock may have changed without the table's knowledge. */
  protected isStale?(lock: LockRef): boolean;

  /** Gets or creates an entry, and makes it the last to be evicted. */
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

  /** The least recently changed entry, if the table has too many. */
  protected surplus(): LockEntry<Notes> | undefined {
    return this.size > this.#locksMax ? this.#entries.values().next().value : undefined;
  }

  /**
   * The ConfigMap and Endpoints locks with a Lease's name. It omits one that the same holder has just taken, or that was just deleted,
   * because the watch may not have shown that yet.
   */
  #namesakesOf({ lock, after }: LockWrite, at: MonotonicMs): readonly SameNamedLockOfOtherKind[] {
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
