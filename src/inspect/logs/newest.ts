/** Keeps the newest distinct entries of lockwarden's log in bounded memory, for logs of any length and order. */
import { entryKey, type LockLogEntry } from './entry.ts';
import { withoutDoubleCounts } from './totals.ts';

/** LIMIT: at a few KiB each, and twice as many between trims, this stays below 100 MiB. A cluster logs a few hundred in a night. */
export const keptEntriesMax = 10_000;

export class NewestLogEntries {
  /** The number of older entries that were dropped. A duplicate among them may count twice. */
  leftOut = 0;
  #kept = new Map<string, LockLogEntry>();
  /** The oldest time that survived the last trim. Older entries that arrive later are dropped at once. */
  #floorMs = -Infinity;

  add(entry: LockLogEntry): void {
    const key = entryKey(entry);
    if (entry.lastMs < this.#floorMs) this.leftOut += 1;
    else if (isBetter(entry, this.#kept.get(key))) this.#kept.set(key, entry);
    if (this.#kept.size >= 2 * keptEntriesMax) this.#trim();
  }

  /** The kept entries, oldest first, by a stable sort. Each write is in only one. */
  entries(): readonly LockLogEntry[] {
    if (this.#kept.size > keptEntriesMax) this.#trim();
    return withoutDoubleCounts([...this.#kept.values()].sort((a, b) => a.atMs - b.atMs));
  }

  #trim(): void {
    const kept = [...this.#kept].sort(([, a], [, b]) => b.lastMs - a.lastMs).slice(0, keptEntriesMax);
    this.leftOut += this.#kept.size - kept.length;
    this.#floorMs = kept.at(-1)?.[1].lastMs ?? this.#floorMs;
    this.#kept = new Map(kept);
  }
}

/** Whether an entry should replace its duplicate: a line of a log says more than a total from a saved report or the summary. */
function isBetter({ total }: LockLogEntry, kept: LockLogEntry | undefined): boolean {
  if (kept === undefined) return true;
  return kept.total !== undefined && (total === undefined || total.hasChanges);
}
