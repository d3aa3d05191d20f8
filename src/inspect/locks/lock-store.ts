/** The locks that commands have seen in lists, watches and audit logs. Deleted locks are kept, because reports need their history. */
import { describeLock, type LockKind, type LockRef } from '../../core/lock.ts';
import type { SharedLockFacts } from '../../core/memory/shared-facts.ts';
import type { MonotonicMs } from '../../core/time/time.ts';
import { LockTable } from '../../webhook/judge/lock-table.ts';
import type { JsonObject } from '../../general/json.ts';
import { LockHistory } from './lock-history.ts';
import { stateAfterWrite, stateBeforeWrite, knownStateOf, type ObservedLockWrite } from './seen-write.ts';

/** LIMIT: nearly as many locks as a replica can remember. A cluster of 5,000 nodes has fewer. */
const locksMaxDefault = 100_000;

export class LockHistoryStore extends LockTable<LockHistory> {
  /** How often a lock that still exists was forgotten for lack of room. */
  evictions = 0;
  /** The locks that the current list has returned so far. */
  readonly #found = new Set<string>();
  readonly #hasTerms: boolean;

  /** Without `hasTerms`, no terms and renewal statistics are tracked, which saves `replay` time. */
  constructor(locksMax = locksMaxDefault, { hasTerms } = { hasTerms: true }) {
    super(locksMax);
    this.#hasTerms = hasTerms;
  }

  *all(): Iterable<LockHistory> {
    for (const { notes } of this.entries()) if (notes !== null) yield notes;
  }

  get(lock: LockRef): LockHistory | null {
    return this.entryOf(lock)?.notes ?? null;
  }

  applyFacts(lock: LockRef, facts: SharedLockFacts, at: MonotonicMs): void {
    this.entryOf(lock)?.apply({ kind: 'shared', facts, at });
  }

  /** Records a lock that a list or a get has returned. */
  found(lock: LockRef, object: JsonObject, at: MonotonicMs): void {
    this.#found.add(describeLock(lock));
    this.open(lock).found(knownStateOf(lock, object), at);
  }

  /** Marks as deleted the locks that a complete list did not contain. */
  listed(kind: LockKind, at: MonotonicMs): void {
    for (const { lock, last } of this.all()) {
      if (lock.kind !== kind) continue;
      const wasListed = this.#found.delete(describeLock(lock));
      if (!wasListed && last !== null) this.vanished(lock, at);
    }
  }

  keepOnly(isWanted: (lock: LockRef) => boolean): void {
    for (const { lock } of this.all()) if (!isWanted(lock)) this.forget(lock);
  }

  /** Records a deletion that was not seen itself. */
  vanished(lock: LockRef, at: MonotonicMs): void {
    const history = this.get(lock);
    if (history === null) return;
    history.unseen += 1;
    history.gone(null, at, this.serverTimeAt(at));
  }

  /** Records a write in its lock's history. Passing `after` saves parsing the object again. */
  wrote(seen: ObservedLockWrite, after = stateAfterWrite(seen, this.get(seen.lock)?.last ?? null)): void {
    const { lock, shows, storedAt } = seen;
    const history = this.open(lock);
    const before = stateBeforeWrite(seen, history.last);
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

  /** Records a write whose content is not shown. An empty name means every lock of that kind in the namespace. */
  missedWrite(lock: LockRef): void {
    for (const history of lock.name === '' ? this.all() : [this.get(lock)])
      if (history?.lock.kind === lock.kind && history.lock.namespace === lock.namespace)
        history.missedWrite();
  }

  /** Gets or creates a lock's history, and may evict the least recently used. */
  open(lock: LockRef): LockHistory {
    const entry = this.touch(lock);
    const evicted = this.surplus();
    if (evicted !== undefined) this.forget(evicted.lock);
    if (evicted?.notes?.last != null) this.evictions += 1;
    return (entry.notes ??= new LockHistory(entry, { hasTerms: this.#hasTerms }));
  }
}

export function compareLocksByName(a: LockRef, b: LockRef): number {
  return `${a.namespace}/${a.name}/${a.kind}` < `${b.namespace}/${b.name}/${b.kind}` ? -1 : 1;
}
