/** Keeps the newest distinct entries in bounded memory, for logs of any length and order. */
import { logEntryDeduplicationKey, type LockLogEntry } from './entry.ts';

/** LIMIT: below 100 MiB, at a few KiB per entry and up to twice this many. A cluster logs a few hundred rejections in a night. */
export const keptLogEntriesMax = 10_000;

export class NewestLogEntries {
  /** The number of older entries that were dropped. Duplicates among them may count twice. */
  leftOut = 0;
  #kept = new Map<string, LockLogEntry>();
  /** Entries older than this are dropped. */
  #floorMs = -Infinity;

  add(entry: LockLogEntry): void {
    const key = logEntryDeduplicationKey(entry);
    if (entry.lastMs < this.#floorMs) this.leftOut += 1;
    else if (!this.#kept.has(key)) this.#kept.set(key, entry);
    if (this.#kept.size >= 2 * keptLogEntriesMax) this.#shrink();
  }

  /** The entries, sorted by the time of their first write. The sort is stable. */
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
