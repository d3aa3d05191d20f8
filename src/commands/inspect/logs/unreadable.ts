/** Detects damaged log lines that may have reported a violation. The log does not cover the time around them. Pure. */
import type { PeriodMissingFromReport } from '../../../reports/records/coverage.ts';

/** Whether a text contains a JSON key or a message that only lockwarden's log records of violations have. */
export function hasViolationRecordKeywords(text: string): boolean {
  return /\b(?:recordVersion|wouldBeHolder|alsoViolated)\b|lock write (?:rej|warn|aud|allow|byp)/.test(text);
}

/**
 * Whether text that is not valid JSON seems to be part of a truncated log record. Runs of zero bytes count too, because a crash of the
 * machine leaves them in place of lines.
 */
export function isTruncatedLogRecord(text: string): boolean {
  return (
    (text.includes('":') && hasViolationRecordKeywords(text)) ||
    /^\{"?\w*$|\{"level"|^[a-z" :]*ed"\}$|\0{8}/.test(text)
  );
}

/** Matches the first JSON keys of violation records, and of the wrappers that log shippers put around a line. */
const suspectKey = /^(?:record|lock|name|log|message|msg|stream)/;

/** A damaged log line may have reported a violation unless enough of it is left to show that it is another message. */
export function mayBeDamagedViolationLine(line: string): boolean {
  if (hasViolationRecordKeywords(line) || line.indexOf('{') !== line.lastIndexOf('{')) return true;
  if (/"msg":"[^"]+"/.test(line)) return false;
  const key = /\{"level":"(?:debug|info)","time":"[^"]+","(\w+)":/.exec(line)?.[1];
  return key === undefined || suspectKey.test(key);
}

/** LIMIT: more damaged periods than this in one log would tell nothing new, so the last one grows to include the rest. */
const gapsMax = 1_000;

/**
 * Tracks the periods that one log does not cover because of damaged lines. Each period reaches from the last readable line before the
 * damage to the first readable line after it.
 */
export class UnreadableLogPeriodTracker {
  readonly #closed: PeriodMissingFromReport[] = [];
  #lastMs: number | null = null;
  /**
   * Describes the damaged lines that follow the last readable line of the log; null if there are none. `times` has the earliest and latest
   * known time around them, and `isDated` says whether the last of them has a readable timestamp.
   */
  #open: { readonly times: readonly number[]; readonly isDated: boolean } | null = null;

  get gaps(): readonly PeriodMissingFromReport[] {
    if (this.#open === null) return this.#closed;
    const { times, isDated } = this.#open;
    // A damaged last line without a timestamp may be from any later time, so the uncovered period has no end.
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

/**
 * The period that a log does not cover because of damaged lines, from the earliest to the latest of `times`. An extra millisecond at each
 * end keeps the period from being empty, even at the start or end of a log.
 */
function gapAround(times: readonly number[]): PeriodMissingFromReport {
  return { fromMs: Math.min(...times) - 1, toMs: Math.max(...times) + 1, cause: 'Unreadable' };
}
