/** The table of locks as the commands fill it, from lists, watches and audit logs. It keeps deleted locks, because they have a history. */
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

/** LIMIT: as many locks as a replica remembers, which is more than a cluster of 5,000 nodes has. */
const locksMaxDefault = 100_000;

export class LockHistoryStore extends LockTable<LockHistory> {
  /** How often a lock was evicted because there are too many. */
  evictions = 0;
  /** The keys seen so far in lists that are still in progress. */
  readonly #found = new Set<string>();
  readonly #hasTerms: boolean;

  /** Without `hasTerms`, no terms and statistics are kept. `replay` reports only violations, and saves that time. */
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

  /** Applies the facts that lockwarden's replicas share about a lock. */
  applyFacts(lock: LockRef, facts: SharedLockFacts, at: MonotonicMs): void {
    this.entryOf(lock)?.apply({ kind: 'shared', facts, at });
  }

  /** Records a lock from a list. */
  found(lock: LockRef, object: JsonObject, at: MonotonicMs): void {
    this.#found.add(describeLock(lock));
    this.open(lock).found(lockStateFromStoredObject(lock, object), at);
  }

  /** Ends the list of a kind. Known locks that were not in it are marked as gone. */
  listed(kind: LockKind, at: MonotonicMs): void {
    for (const { lock, last } of this.all())
      if (lock.kind === kind && !this.#found.delete(describeLock(lock)) && last !== null)
        this.vanished(lock, at);
  }

  /** Records that a lock is gone, although its deletion was not seen. */
  vanished(lock: LockRef, at: MonotonicMs): void {
    const history = this.get(lock);
    if (history === null) return;
    history.unseen += 1;
    history.gone(null, at, this.serverTimeAt(at));
  }

  /** Records a write. A caller that has computed the new state passes it as `after`, so that the object is parsed only once. */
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

  /** Records a write whose content is unknown. An empty name means every lock of the kind in the namespace. */
  missedWrite(lock: LockRef): void {
    for (const history of lock.name === '' ? this.all() : [this.get(lock)])
      if (history?.lock.kind === lock.kind && history.lock.namespace === lock.namespace)
        history.missedWrite();
  }

  /** Gets or creates a lock's history and marks it as recently used. Evicts the least recently used one if there are too many. */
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
