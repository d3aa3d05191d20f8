/**
 * The in-memory table of locks and their histories that commands fill from list calls, watches and audit logs. Deleted locks stay in the
 * table, because reports still need their history.
 */
import { describeLock, type LockKind, type LockRef } from '../../core/lock.ts';
import type { SharedLockFacts } from '../../core/shared-facts.ts';
import type { MonotonicMs } from '../../core/time.ts';
import { LockTable } from '../../enforcement/judge/lock-table.ts';
import type { JsonObject } from '../../core/locks/json.ts';
import { LockHistory } from './lock-history.ts';
import {
  lockStateAfterWrite,
  lockStateBeforeWrite,
  lockStateFromStoredObject,
  type ObservedLockWrite,
} from './seen-write.ts';

/**
 * LIMIT: by default a command tracks at most this many locks, as many as a lockwarden replica remembers. A cluster of 5,000 nodes has
 * fewer.
 */
const locksMaxDefault = 100_000;

export class LockHistoryStore extends LockTable<LockHistory> {
  /** How many times an existing lock was evicted from this table, because the table was full. */
  evictions = 0;
  /**
   * The names of the locks that list calls have returned so far. When the list of a kind is complete, known locks that are not in this set
   * count as deleted.
   */
  readonly #found = new Set<string>();
  readonly #hasTerms: boolean;

  /**
   * If `hasTerms` is false, the store tracks no leadership terms and no renewal statistics. `lockwarden replay` reports only rule
   * violations, and saves time that way.
   */
  constructor(locksMax = locksMaxDefault, hasTerms = true) {
    super(locksMax);
    this.#hasTerms = hasTerms;
  }

  *all(): Iterable<LockHistory> {
    for (const { notes } of this.entries()) if (notes !== null) yield notes;
  }

  get(lock: LockRef): LockHistory | null {
    return this.entryOf(lock)?.notes ?? null;
  }

  /**
   * Adds what lockwarden's replicas have published about a lock, such as the pod of its holder, to this command's own knowledge of the
   * lock.
   */
  applyFacts(lock: LockRef, facts: SharedLockFacts, at: MonotonicMs): void {
    this.entryOf(lock)?.apply({ kind: 'shared', facts, at });
  }

  /** Records a lock that a list call to the API server has returned. */
  found(lock: LockRef, object: JsonObject, at: MonotonicMs): void {
    this.#found.add(describeLock(lock));
    this.open(lock).found(lockStateFromStoredObject(lock, object), at);
  }

  /**
   * Call this method when all locks of one kind have been listed. Known locks of that kind that the list did not contain are marked as
   * deleted.
   */
  listed(kind: LockKind, at: MonotonicMs): void {
    for (const { lock, last } of this.all())
      if (lock.kind === kind && !this.#found.delete(describeLock(lock)) && last !== null)
        this.vanished(lock, at);
  }

  /** Records that a lock has been deleted, although the watch or the audit log did not show the deletion itself. */
  vanished(lock: LockRef, at: MonotonicMs): void {
    const history = this.get(lock);
    if (history === null) return;
    history.unseen += 1;
    history.gone(null, at, this.serverTimeAt(at));
  }

  /**
   * Records a write in the history of its lock. A caller that has already computed the lock's new state passes it as `after`, so that the
   * object is parsed only once.
   */
  wrote(seen: ObservedLockWrite, after = lockStateAfterWrite(seen, this.get(seen.lock)?.last ?? null)): void {
    const { lock, shows, storedAt } = seen;
    const history = this.open(lock);
    const before = lockStateBeforeWrite(seen, history.last);
    const previous = before === 'unknown' ? null : (before?.state ?? null);
    history.writes += 1;
    if (shows === 'deleted') {
      history.deletions += 1;
      history.gone(previous, storedAt, this.serverTimeAt(storedAt));
    }
    if (after === null) return;
    if (before === 'unknown') history.found(after, storedAt, seen.request);
    else history.wrote(previous, after, seen);
  }

  /**
   * Records that a lock was written with unknown content, so that its last known state is forgotten. An empty lock name, as for
   * `deletecollection`, means every lock of that kind in the namespace.
   */
  missedWrite(lock: LockRef): void {
    for (const history of lock.name === '' ? this.all() : [this.get(lock)])
      if (history?.lock.kind === lock.kind && history.lock.namespace === lock.namespace)
        history.missedWrite();
  }

  /**
   * Returns a lock's history, creates it if needed, and marks it as recently used. If the table is full, the least recently used lock is
   * evicted.
   */
  open(lock: LockRef): LockHistory {
    const entry = this.touch(lock);
    const quietest = this.surplus();
    if (quietest !== undefined) this.forget(quietest.lock);
    if (quietest?.notes?.last != null) this.evictions += 1;
    return (entry.notes ??= new LockHistory(entry, this.#hasTerms));
  }
}

export function compareLocksByName(a: LockRef, b: LockRef): number {
  return `${a.namespace}/${a.name}/${a.kind}` < `${b.namespace}/${b.name}/${b.kind}` ? -1 : 1;
}
