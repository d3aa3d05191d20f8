/** The locks that commands have seen in lists, watches and audit logs. Deleted locks are kept, because reports need their history. */
import { describeLock, type LockKind, type LockRef } from '../../core/lock.ts';
import type { SharedLockFacts } from '../../core/shared-facts.ts';
import type { MonotonicMs } from '../../core/time.ts';
import { LockTable } from '../../webhook/judge/lock-table.ts';
import type { JsonObject } from '../../core/locks/json.ts';
import { LockHistory } from './lock-history.ts';
import {
  lockStateAfterWrite,
  lockStateBeforeWrite,
  lockStateFromStoredObject,
  type ObservedLockWrite,
} from './seen-write.ts';

/** LIMIT: by default a command tracks as many locks as a lockwarden replica remembers. A cluster of 5,000 nodes has fewer. */
const locksMaxDefault = 100_000;

export class LockHistoryStore extends LockTable<LockHistory> {
  /** How many times a lock that still exists was forgotten, because the maximum number of tracked locks was reached. */
  evictions = 0;
  /** The locks that the current list call has returned so far. When it ends, the known locks not in this set are marked as deleted. */
  readonly #found = new Set<string>();
  readonly #hasTerms: boolean;

  /** If `hasTerms` is false, no leadership terms and renewal statistics are tracked. `lockwarden replay` saves time that way. */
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

  /** Adds what lockwarden's replicas have published about a lock, such as the pod of its holder. */
  applyFacts(lock: LockRef, facts: SharedLockFacts, at: MonotonicMs): void {
    this.entryOf(lock)?.apply({ kind: 'shared', facts, at });
  }

  found(lock: LockRef, object: JsonObject, at: MonotonicMs): void {
    this.#found.add(describeLock(lock));
    this.open(lock).found(lockStateFromStoredObject(lock, object), at);
  }

  /** Call this when all locks of one kind have been listed. Known locks of that kind that were not listed are marked as deleted. */
  listed(kind: LockKind, at: MonotonicMs): void {
    for (const { lock, last } of this.all())
      if (lock.kind === kind && !this.#found.delete(describeLock(lock)) && last !== null)
        this.vanished(lock, at);
  }

  keepOnly(isWanted: (lock: LockRef) => boolean): void {
    for (const { lock } of this.all()) if (!isWanted(lock)) this.forget(lock);
  }

  /** Records that a lock has been deleted, although the watch or the audit log did not show the deletion itself. */
  vanished(lock: LockRef, at: MonotonicMs): void {
    const history = this.get(lock);
    if (history === null) return;
    history.unseen += 1;
    history.gone(null, at, this.serverTimeAt(at));
  }

  /** Records a write to a lock. A caller that already has the new state passes it as `after`, so that the object is parsed only once. */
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

  /** Forgets a lock's state after a write with unknown content. An empty name means every lock of that kind in the namespace. */
  missedWrite(lock: LockRef): void {
    for (const history of lock.name === '' ? this.all() : [this.get(lock)])
      if (history?.lock.kind === lock.kind && history.lock.namespace === lock.namespace)
        history.missedWrite();
  }

  /** Gets or creates a lock's history, and marks it as recently used. If too many locks are tracked, the least recently used is evicted. */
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
