/** Keeps what lockwarden's logs say about locks in bounded memory, for logs of any length, number and order. */
import { emptyEvidence } from '../../diagnosis/evidence/evidence.ts';
import { addToEvidence, type LockRecord, type LoggedEvidence } from './log-evidence.ts';
import { loggedLockName } from '../../../webhook/log/record.ts';

/** LIMIT: the diagnosis of this many takes about 40 MiB. A cluster logs a few hundred in a night. */
export const keptRecordsMax = 10_000;

interface Dated {
  readonly lock: string;
  readonly atMs: number;
  readonly record: LockRecord;
}

/**
 * Keeps the newest records of each lock. The locks that the user asks about come first, and share the room equally, so that a lock that
 * changes hands all the time does not displace the one incident of another.
 */
export class NewestRecords {
  /** How many records were dropped, of the locks that the user asks about and of others. */
  readonly leftOut = { wanted: 0, others: 0 };
  /** The time of the newest dropped record of a wanted lock. Null if none was dropped. */
  incompleteUntilMs: number | null = null;
  readonly #isWanted: (lock: string) => boolean;
  readonly #max: number;
  #kept: Dated[] = [];
  /** For each kept lock, the time of its newest dropped record. Older ones go too, because a hole in a history would mislead. */
  #droppedUntilMs = new Map<string, number>();

  constructor(isWanted: (lock: string) => boolean, max = keptRecordsMax) {
    this.#isWanted = isWanted;
    this.#max = max;
  }

  add(record: LockRecord): void {
    if (!isEvidence(record)) return;
    this.#kept.push({ ...lockAndTimeOf(record), record });
    if (this.#kept.length >= 1.5 * this.#max) this.#trim();
  }

  /** The kept records, in the order in which they were added. */
  end(): readonly LockRecord[] {
    this.#trim();
    return this.#kept.map(({ record }) => record);
  }

  #trim(): void {
    const droppedUntilMs = this.#droppedUntilMs;
    for (const { lock, atMs } of this.#byPriority().slice(this.#max))
      droppedUntilMs.set(lock, Math.max(atMs, droppedUntilMs.get(lock) ?? atMs));
    const isKept = ({ lock, atMs }: Dated): boolean => atMs > (droppedUntilMs.get(lock) ?? -Infinity);
    for (const each of this.#kept) if (!isKept(each)) this.#count(each);
    this.#kept = this.#kept.filter(isKept);
    const locks = new Set(this.#kept.map(({ lock }) => lock));
    this.#droppedUntilMs = new Map([...droppedUntilMs].filter(([lock]) => locks.has(lock)));
  }

  /** Sorts the records: the newest of each wanted lock, then the second newest of each, and so on; then those of other locks alike. */
  #byPriority(): readonly Dated[] {
    const ranked = [...Map.groupBy(this.#kept, ({ lock }) => lock)].flatMap(([lock, records]) => {
      const first = this.#isWanted(lock) ? 0 : this.#kept.length;
      return records.sort((a, b) => b.atMs - a.atMs).map((dated, index) => ({ dated, rank: first + index }));
    });
    return ranked.sort((a, b) => a.rank - b.rank || b.dated.atMs - a.dated.atMs).map(({ dated }) => dated);
  }

  #count({ lock, atMs }: Dated): void {
    const isWanted = this.#isWanted(lock);
    this.leftOut[isWanted ? 'wanted' : 'others'] += 1;
    if (isWanted) this.incompleteUntilMs = Math.max(atMs, this.incompleteUntilMs ?? atMs);
  }
}

/** Whether a record adds anything to a diagnosis. A rejected theft does not, and a log may have millions. */
function isEvidence(record: LockRecord): boolean {
  if (record.kind !== 'rejection') return true;
  const found: LoggedEvidence = emptyEvidence();
  addToEvidence(found, record);
  return found.facts.length + found.losses.length > 0 || found.freeings !== undefined;
}

function lockAndTimeOf(record: LockRecord): Omit<Dated, 'record'> {
  if (record.kind === 'incident') return { lock: record.observed.loss.lock, atMs: record.observed.loss.atMs };
  if (record.kind === 'bypass') return { lock: record.bypass.lock, atMs: record.bypass.atMs };
  return { lock: loggedLockName(record.record), atMs: record.lastMs };
}
