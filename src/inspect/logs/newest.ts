/** Keeps the newest distinct entries of lockwarden's log in bounded memory, for logs of any length and order. */
import { asText } from '../../general/json.ts';
import { entryKey, type LockLogEntry } from './entry.ts';
import { withoutDoubleCounts } from './totals.ts';

/** LIMIT: at a few KiB each, and twice as many between trims, this stays below 100 MiB. A cluster logs a few hundred in a night. */
export const keptEntriesMax = 10_000;
/** LIMIT: other tools can add any number of keys to a record. lockwarden's own have one or two thousand characters. */
const keptCharactersMax = 64 * 1024 * 1024;

interface Kept {
  readonly entry: LockLogEntry;
  readonly rank: number;
  readonly characters: number;
}

export class NewestLogEntries {
  /** The number of entries that were dropped. A duplicate among them may count twice. */
  leftOut = 0;
  /** How many entries are kept. It may be lowered at any time. */
  room = keptEntriesMax;
  #kept = new Map<string, Kept>();
  #characters = 0;
  /** The least entry that survived the last trim. Lesser ones that arrive later are dropped at once. */
  #least: Kept | null = null;
  readonly #rankOf: (entry: LockLogEntry) => number;

  /** @param rankOf entries of a lower rank are dropped first, however new they are */
  constructor(rankOf: (entry: LockLogEntry) => number = () => 0) {
    this.#rankOf = rankOf;
  }

  add(entry: LockLogEntry): void {
    const kept = { entry, rank: this.#rankOf(entry), characters: charactersOf(entry) };
    if (this.#least !== null && greatestFirst(kept, this.#least) > 0) this.leftOut += 1;
    else this.#keep(kept);
    if (this.#kept.size >= 2 * this.room || this.#characters > keptCharactersMax) this.#trim();
  }

  /** The kept entries, oldest first, by a stable sort. Each write is in only one. */
  entries(): readonly LockLogEntry[] {
    if (this.#kept.size > this.room) this.#trim();
    return withoutDoubleCounts(
      [...this.#kept.values()].map(({ entry }) => entry).sort((a, b) => a.atMs - b.atMs),
    );
  }

  #keep(kept: Kept): void {
    const key = entryKey(kept.entry);
    const known = this.#kept.get(key);
    if (!isBetter(kept.entry, known?.entry)) return;
    this.#characters += kept.characters - (known?.characters ?? 0);
    this.#kept.set(key, kept);
  }

  /** Keeps the greatest entries that fit. If they are too large, it frees half of the room, so that the next trim is not due at once. */
  #trim(): void {
    const charactersMax = this.#characters > keptCharactersMax ? keptCharactersMax / 2 : Infinity;
    const sorted = [...this.#kept].sort(([, a], [, b]) => greatestFirst(a, b));
    this.#kept = new Map();
    this.#characters = 0;
    for (const [key, kept] of sorted) {
      if (this.#kept.size === this.room || this.#characters > charactersMax) break;
      this.#kept.set(key, kept);
      this.#characters += kept.characters;
      this.#least = kept;
    }
    this.leftOut += sorted.length - this.#kept.size;
  }
}

function greatestFirst(a: Kept, b: Kept): number {
  return b.rank - a.rank || b.entry.lastMs - a.entry.lastMs;
}

/** Estimates the size of a record. Serialising all of it would take as long as parsing its line. */
function charactersOf({ record }: LockLogEntry): number {
  let sum = 0;
  for (const key in record) {
    const value = record[key];
    const isNested = typeof value === 'object' && value !== null;
    sum += key.length + (isNested ? JSON.stringify(value) : asText(value)).length;
  }
  return sum;
}

/**
 * Whether an entry should replace its duplicate. A line of a log says more than a total from a saved report or the summary. A total
 * replaces another only if it was saved with the changes of holder.
 */
function isBetter({ total }: LockLogEntry, kept: LockLogEntry | undefined): boolean {
  if (kept === undefined) return true;
  return kept.total !== undefined && (total === undefined || total.hasChanges);
}
