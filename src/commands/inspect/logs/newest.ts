/** Keeps the newest distinct records of a log in bounded memory, for logs of any length and order. */
import { logEntryDeduplicationKey, type LockLogEntry } from './entry.ts';

/**
 * LIMIT: only this many of the newest log records are kept. At a few KiB each, and up to twice as many between trims, that stays below 100
 * MiB. A cluster logs a few hundred rejections in a night.
 */
export const keptLogEntriesMax = 10_000;

export class NewestLogEntries {
  /** The number of older log records that were dropped to bound the memory. A duplicate among them may count twice. */
  leftOut = 0;
  #kept = new Map<string, LockLogEntry>();
  /** The time of the oldest log record that survived the last trim. Older records that arrive later are dropped at once. */
  #floorMs = -Infinity;

  add(entry: LockLogEntry): void {
    const key = logEntryDeduplicationKey(entry);
    if (entry.lastMs < this.#floorMs) this.leftOut += 1;
    else if (!this.#kept.has(key)) this.#kept.set(key, entry);
    if (this.#kept.size >= 2 * keptLogEntriesMax) this.#shrink();
  }

  /** The kept log records, sorted by the time of the first write that each reports. The sort is stable. */
  entries(): readonly LockLogEntry[] {
    if (this.#kept.size > keptLogEntriesMax) this.#shrink();
    return [...this.#kept.values()].sort((a, b) => a.atMs - b.atMs);
  }

  #shrink(): void {
    const byTime = [...this.#kept].sort(([, a], [, b]) => b.lastMs - a.lastMs);
    const kept = byTime.slice(0, keptLogEntriesMax);
    this.leftOut += byTime.length - kept.length;
    this.#floorMs = kept.at(-1)?.[1].lastMs ?? this.#floorMs;
    this.#kept = new Map(kept);
  }
}
