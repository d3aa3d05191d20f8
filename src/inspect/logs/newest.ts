/** Keeps the newest distinct entries of lockwarden's log in bounded memory, for logs of any length and order. */
import { entryKey, type LockLogEntry } from './entry.ts';
import { withoutDoubleCounts } from './totals.ts';

/** LIMIT: at a few KiB each, and twice as many between trims, this stays below 100 MiB. A cluster logs a few hundred in a night. */
export const keptEntriesMax = 10_000;
/** LIMIT: other tools can add any number of keys to a record. lockwarden's own have one or two thousand characters. */
const keptCharactersMax = 64 * 1024 * 1024;

interface Kept {
  readonly entry: LockLogEntry;
  readonly characters: number;
}

export class NewestLogEntries {
  /** The number of older entries that were dropped. A duplicate among them may count twice. */
  leftOut = 0;
  #kept = new Map<string, Kept>();
  #characters = 0;
  /** The oldest time that survived the last trim. Older entries that arrive later are dropped at once. */
  #oldestKeptMs = -Infinity;

  add(entry: LockLogEntry): void {
    const key = entryKey(entry);
    if (entry.lastMs < this.#oldestKeptMs) this.leftOut += 1;
    else if (isBetter(entry, this.#kept.get(key)?.entry)) this.#keep(key, entry);
    if (this.#kept.size >= 2 * keptEntriesMax || this.#characters > keptCharactersMax) this.#trim();
  }

  /** The kept entries, oldest first, by a stable sort. Each write is in only one. */
  entries(): readonly LockLogEntry[] {
    if (this.#kept.size > keptEntriesMax) this.#trim();
    return withoutDoubleCounts(
      [...this.#kept.values()].map(({ entry }) => entry).sort((a, b) => a.atMs - b.atMs),
    );
  }

  #keep(key: string, entry: LockLogEntry): void {
    const characters = JSON.stringify(entry.record).length;
    this.#characters += characters - (this.#kept.get(key)?.characters ?? 0);
    this.#kept.set(key, { entry, characters });
  }

  /** Keeps the newest entries that fit. If they are too large, it frees half of the room, so that the next trim is not due at once. */
  #trim(): void {
    const room = this.#characters > keptCharactersMax ? keptCharactersMax / 2 : Infinity;
    const newestFirst = [...this.#kept].sort(([, a], [, b]) => b.entry.lastMs - a.entry.lastMs);
    this.#kept = new Map();
    this.#characters = 0;
    for (const [key, kept] of newestFirst) {
      if (this.#kept.size === keptEntriesMax || this.#characters > room) break;
      this.#kept.set(key, kept);
      this.#characters += kept.characters;
      this.#oldestKeptMs = kept.entry.lastMs;
    }
    this.leftOut += newestFirst.length - this.#kept.size;
  }
}

/**
 * Whether an entry should replace its duplicate. A line of a log says more than a total from a saved report or the summary. A total
 * replaces another only if it was saved with the changes of holder.
 */
function isBetter({ total }: LockLogEntry, kept: LockLogEntry | undefined): boolean {
  if (kept === undefined) return true;
  return kept.total !== undefined && (total === undefined || total.hasChanges);
}
