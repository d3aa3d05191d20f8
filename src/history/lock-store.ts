/** The histories of all locks, and an estimate of the API server's clock. Reads no clock and does no I/O. */
import type { ServerTimeSample } from '../api-server/server-time.ts';
import { describeLock, type LockKind, type LockRef, type LockWrite } from '../core/lock.ts';
import type { Facts } from '../core/facts.ts';
import { next } from '../core/lock-memory.ts';
import { factsFor } from '../core/recall.ts';
import { sampleDate, serverTimeAt, unknownClock, type ServerClock } from '../core/server-clock.ts';
import type { LockFacts } from '../core/shared-facts.ts';
import { serverMs, type Interval, type MonotonicMs } from '../core/time.ts';
import type { JsonObject } from '../locks/json.ts';
import { LockHistory } from './lock-history.ts';
import { setNewest } from '../records/lru.ts';
import { stateAfter, stateBefore, storedState, type SeenWrite } from './seen-write.ts';

/** LIMIT: as many locks as a replica remembers, which is more than a cluster of 5,000 nodes has. */
const locksMaxDefault = 100_000;

export class LockStore {
  clock: ServerClock = unknownClock;
  /** How often a lock was evicted because there are too many. */
  evictions = 0;
  readonly #locks = new Map<string, LockHistory>();
  readonly #locksMax: number;
  /** The keys seen so far in lists that are still in progress. */
  readonly #found = new Set<string>();

  constructor(locksMax = locksMaxDefault) {
    this.#locksMax = locksMax;
  }

  get size(): number {
    return this.#locks.size;
  }

  all(): Iterable<LockHistory> {
    return this.#locks.values();
  }

  get(lock: LockRef): LockHistory | null {
    return this.#locks.get(describeLock(lock)) ?? null;
  }

  addClockSample({ sentAt, receivedAt, dateMs }: ServerTimeSample): void {
    this.clock = sampleDate(this.clock, sentAt, receivedAt, serverMs(dateMs));
  }

  /** Bounds on the API server's time; null before the first date. */
  serverTimeAt(at: MonotonicMs): Interval | null {
    return serverTimeAt(this.clock, at);
  }

  /** The facts that a replica would have about a write that arrives at `at`. */
  factsFor(write: LockWrite, at: MonotonicMs): Facts {
    const { memory } = this.open(write.lock);
    return factsFor(memory, write, at, this.serverTimeAt(at), this.clock.steppedAt);
  }

  /** Applies the facts that lockwarden's replicas share about a lock. */
  applyFacts(lock: LockRef, facts: LockFacts, at: MonotonicMs): void {
    const history = this.get(lock);
    if (history !== null) history.memory = next(history.memory, { kind: 'shared', facts, at });
  }

  /** Records a lock from a list. */
  found(lock: LockRef, object: JsonObject, at: MonotonicMs): void {
    this.#found.add(describeLock(lock));
    this.open(lock).found(storedState(lock, object), at);
  }

  /** Ends the list of a kind. Known locks that were not in it are marked as gone. */
  listed(kind: LockKind, at: MonotonicMs): void {
    for (const [key, { lock, last }] of this.#locks)
      if (lock.kind === kind && !this.#found.delete(key) && last !== null) this.vanished(lock, at);
  }

  /** Records that a lock is gone, although its deletion was not seen. */
  vanished(lock: LockRef, at: MonotonicMs): void {
    const history = this.get(lock);
    if (history === null) return;
    history.unseen += 1;
    history.gone(null, at, this.serverTimeAt(at));
  }

  /** A caller that has computed the new state passes it as `after`, so that the object is parsed only once. */
  wrote(seen: SeenWrite, after = stateAfter(seen, this.get(seen.lock)?.last ?? null)): void {
    const { lock, shows, storedAt } = seen;
    const history = this.open(lock);
    const before = stateBefore(seen, history.last);
    const previous = before === 'unknown' ? null : (before?.state ?? null);
    history.writes += 1;
    if (shows === 'deleted') {
      history.deletions += 1;
      history.gone(previous, storedAt, this.serverTimeAt(storedAt));
    }
    if (after === null) return;
    if (before === 'unknown') history.found(after, storedAt);
    else history.wrote(previous, after, seen);
  }

  /** Records a write whose content is unknown. An empty name means every lock of the kind in the namespace. */
  missedWrite(lock: LockRef): void {
    for (const history of lock.name === '' ? this.all() : [this.get(lock)])
      if (history?.lock.kind === lock.kind && history.lock.namespace === lock.namespace)
        history.missedWrite();
  }

  /** Gets or creates a lock's history and marks it as recently used. Evicts the least recently used one if there are too many. */
  open(lock: LockRef): LockHistory {
    const key = describeLock(lock);
    const history = this.#locks.get(key) ?? new LockHistory(lock);
    const evicted = setNewest(this.#locks, key, history, this.#locksMax);
    if (evicted?.last != null) this.evictions += 1;
    return history;
  }
}
