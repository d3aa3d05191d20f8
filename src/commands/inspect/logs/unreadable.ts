/** Lines that may be violations and cannot be read. The time around them counts as not seen. Pure. */
import type { PeriodMissingFromReport } from '../../../reports/records/coverage.ts';

/** Whether a text has a key or a message that only the record of a violation has. */
export function hasViolationRecordKeywords(text: string): boolean {
  return /\b(?:recordVersion|wouldBeHolder|alsoViolated)\b|lock write (?:rej|warn|aud|allow|byp)/.test(text);
}

/** Whether text that is not JSON seems to be the rest of a record. A crash of the machine leaves zero bytes in place of lines. */
export function isTruncatedLogRecord(text: string): boolean {
  return (
    (text.includes('":') && hasViolationRecordKeywords(text)) ||
    /^\{"?\w*$|\{"level"|^[a-z" :]*ed"\}$|\0{8}/.test(text)
  );
}

/** Matches the keys of violations, and of the objects that log shippers put around a line. */
const suspectKey = /^(?:record|lock|name|log|message|msg|stream)/;

/** A damaged line is harmless only if enough of it is left to show that it is one of lockwarden's other lines. */
export function mayBeDamagedViolationLine(line: string): boolean {
  if (hasViolationRecordKeywords(line) || line.indexOf('{') !== line.lastIndexOf('{')) return true;
  if (/"msg":"[^"]+"/.test(line)) return false;
  const key = /\{"level":"(?:debug|info)","time":"[^"]+","(\w+)":/.exec(line)?.[1];
  return key === undefined || suspectKey.test(key);
}

/** LIMIT: more gaps tell nothing new. The last one grows to include the later ones. */
const gapsMax = 1_000;

/** The gaps of one log. Each reaches from the last readable line before a damaged one to the next. */
export class UnreadableLogPeriodTracker {
  readonly #closed: PeriodMissingFromReport[] = [];
  #lastMs: number | null = null;
  /** The known times around the present run of damaged lines. `isDated`: the last of these lines shows its time. */
  #open: { readonly times: readonly number[]; readonly isDated: boolean } | null = null;

  get gaps(): readonly PeriodMissingFromReport[] {
    if (this.#open === null) return this.#closed;
    const { times, isDated } = this.#open;
    // A last line without a time may be from any later time.
    return [...this.#closed, gapAround(isDated ? times : [times[0] ?? -Infinity, Infinity])];
  }

  addReadable(atMs: number): void {
    this.#lastMs = atMs;
    if (this.#open === null) return;
    const last = this.#closed.length < gapsMax ? undefined : this.#closed.pop();
    this.#closed.push(gapAround([...this.#open.times, atMs, ...(last ? [last.fromMs, last.toMs] : [])]));
    this.#open = null;
  }

  addDamaged(line: string): void {
    const ownMs = Date.parse(/\d{4}-\d\d-\d\dT[\d:.]{8,18}Z/.exec(line)?.[0] ?? '');
    const known = [...(this.#open?.times ?? []), this.#lastMs ?? NaN, ownMs].filter(Number.isFinite);
    const times = known.length === 0 ? [] : [Math.min(...known), Math.max(...known)];
    this.#open = { times, isDated: Number.isFinite(ownMs) };
  }
}

/** The extra milliseconds keep a gap from being empty, also at either end of a log. */
function gapAround(times: readonly number[]): PeriodMissingFromReport {
  return { fromMs: Math.min(...times) - 1, toMs: Math.max(...times) + 1, cause: 'Unreadable' };
}
