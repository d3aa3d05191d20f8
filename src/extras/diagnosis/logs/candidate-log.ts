/** Reads evidence from one log, whose lines may be in any order and from several pods. Never throws, because a log may contain anything. */
import { stripVTControlCharacters } from 'node:util';
import { csvCellsOf } from '../../../text/input/csv.ts';
import type { TimePeriod } from '../../../features/summary/coverage.ts';
import type { DiagnosisEvidence } from '../evidence/evidence.ts';
import { matchingEntries, messageKey, logLevelPattern, type EntryHeader, type LogEntry } from './entries.ts';
import { toOneZone, timestampOfLogLine, type LogLineTimestamp } from './line-time.ts';
import { addProcessEvidence, type DatedRemark } from './process-log.ts';
import {
  classifyRemark,
  errorMessageIn,
  relevantLinePattern,
  parseRemark,
  controlPlaneFaultIn,
  withLaterError,
  type Remark,
} from './remarks.ts';
import type { ControlPlaneFaultKind } from './wordings.ts';

/** Where a log comes from. */
export interface LogOrigin {
  /** The name of the file. Null for a pod's log from the cluster, whose program may have no election at all. */
  readonly file: string | null;
  /** The pod that wrote it, as `NAMESPACE/NAME`; null if it is not known. */
  readonly pod: string | null;
  readonly container?: string;
  /** Supplies the year that klog's timestamps lack. */
  readonly nowMs: number;
  /** Whether the container still runs, so that the log reaches to the present. */
  readonly isLive?: boolean;
}

/** How many relevant lines a log had, and which period it covers. */
export interface CandidateLogStatistics {
  /** The lines about an election. `signs` counts those about faults of etcd, webhooks and the API server. */
  readonly election: number;
  readonly signs: number;
  /** The relevant lines that were ignored, because there were too many. */
  readonly dropped: number;
  /** From the first to the last timestamp; null if no line has one. */
  readonly period: TimePeriod | null;
}

/** A relevant line, which is kept until the whole log is read. */
interface KeptLine extends EntryHeader {
  readonly line: number;
  remark: Remark | null;
  readonly sign: { readonly about: ControlPlaneFaultKind; readonly message: string } | null;
}

/** LIMIT: the diagnosis of this many lines takes up to 500 MiB. A candidate that fails every two seconds logs them in two days. */
export const electionLinesMax = 100_000;
/** LIMIT: a line without a timestamp borrows that of an earlier line at most this far away. */
const nearLines = 8;
/** LIMIT: how many following lines are searched for a request's error. Java logs an exception's cause after the stack trace. */
const detailLines = 120;
/** LIMIT: the assumed time between relevant lines in a log without timestamps: client-go's default retry period. */
const undatedStepMs = 2_000;
const lineMax = 4_096;

/** Reads a log line by line, and adds its findings to the evidence at the end. */
export class CandidateLogReader {
  readonly #evidence: DiagnosisEvidence;
  readonly #origin: LogOrigin;
  readonly #kept: KeptLine[] = [];
  /** How many lines may be kept. Files share the limit, because there may be any number of them. */
  readonly #keptMax: number;
  readonly #recent: string[] = [];
  #firstTime: LogLineTimestamp | null = null;
  #lines = 0;
  #dropped = 0;
  #columns: { readonly names: readonly string[]; readonly separator: string } | null = null;
  /** A failed request whose error may still follow. */
  #awaited: { readonly kept: KeptLine; readonly untilLine: number } | null = null;

  constructor(evidence: DiagnosisEvidence, origin: LogOrigin) {
    this.#evidence = evidence;
    this.#origin = origin;
    const found = evidence.facts.length + evidence.losses.length + evidence.acquisitions.length;
    this.#keptMax = electionLinesMax - (origin.file === null ? 0 : found);
  }

  read(coloured: string): void {
    const line = coloured.includes('\u001b') ? stripVTControlCharacters(coloured) : coloured;
    if (this.#lines === 0) this.#columns = columnsOf(line);
    const isPartOfError = this.#joinWrappedError(line) || this.#takeLaterError(line);
    if (!isPartOfError)
      for (const entry of matchingEntries(this.#asRecord(line), relevantLinePattern, this.#origin.nowMs))
        this.#keep(entry);
    this.skip(line);
  }

  /** Uses the line only as a source of timestamps. */
  skip(line: string): void {
    this.#lines += 1;
    if (this.#lines <= nearLines) this.#firstTime ??= timestampOfLogLine(line, this.#origin.nowMs);
    if (this.#recent.push(line) > nearLines) this.#recent.shift();
  }

  /** Adds the findings to the evidence. `isOwn` marks lockwarden's own log, whose lines about Leases look like a candidate's. */
  end(isOwn = false): CandidateLogStatistics {
    const { file, pod, container, nowMs, isLive = false } = this.#origin;
    const isGiven = file !== null && !isOwn;
    const { times, period } = this.#times();
    const dated = this.#kept.map((kept, index) => ({ ...kept, atMs: times[index] ?? 0 }));
    // A log with the newest line first is reversed, because the sort keeps the order of equal timestamps.
    const rises = times.reduce((sum, ms, index) => sum + Math.sign(ms - (times[index - 1] ?? ms)), 0);
    const sorted = (rises < 0 ? dated.toReversed() : dated).sort((a, b) => a.atMs - b.atMs);
    const fromMs = period?.fromMs ?? 0;
    const toMs = isLive ? nowMs : (period?.toMs ?? times.at(-1) ?? 0);
    for (const [source, lines] of Map.groupBy(sorted, (each) => each.source)) {
      const process = { id: pod ?? `${file ?? ''} ${source}`, pod: pod ?? lines[0]?.pod ?? null };
      const remarks = lines.flatMap(({ remark, atMs }): DatedRemark[] =>
        remark ? [{ ...remark, atMs }] : [],
      );
      addProcessEvidence(this.#evidence, remarks, { ...process, container, fromMs, toMs, isGiven });
      for (const { sign, atMs } of lines)
        if (sign !== null) this.#evidence.facts.push({ kind: 'sign', atMs, pod, ...sign });
    }
    const election = this.#kept.filter(
      ({ remark }) => remark !== null && remark.step !== 'stopping' && (isGiven || !remark.isVague),
    ).length;
    const signs = this.#kept.filter(({ sign }) => sign !== null).length;
    return { election, signs, dropped: this.#dropped, period };
  }

  #keep({ text, header }: LogEntry): void {
    if (this.#kept.length >= this.#keptMax) {
      if ((classifyRemark(text) ?? controlPlaneFaultIn(text)) !== null) this.#dropped += 1;
      return;
    }
    const remark = parseRemark(text);
    const about = remark === null || remark.isVague ? controlPlaneFaultIn(text) : null;
    if (remark === null && about === null) return;
    const { time, source, pod } = header();
    const sign = about && {
      about,
      message: errorMessageIn(
        text,
        `: ${text.slice(text.search(relevantLinePattern)).replaceAll('\t', ' ')}`,
      ),
    };
    const kept = { line: this.#lines, remark, sign, source, pod, time: time ?? this.#recentTime() };
    this.#kept.push(kept);
    this.#awaited = remark?.error === 'other' ? { kept, untilLine: this.#lines + detailLines } : null;
  }

  /**
   * If the line is the rest of the previous error, joins the two, parses them again, and returns true. A log that was copied from a
   * terminal can have line breaks anywhere.
   */
  #joinWrappedError(line: string): boolean {
    const kept = this.#kept.at(-1);
    if (kept?.remark?.error == null || kept.line !== this.#lines - 1 || !/^[a-z ]/.test(line)) return false;
    const startsAnew = [stackTrace, logLevelPattern, relevantLinePattern].some((each) => each.test(line));
    if (startsAnew || timestampOfLogLine(line, this.#origin.nowMs) !== null) return false;
    const whole = parseRemark(`${this.#recent.at(-1) ?? ''}${line}`.slice(0, lineMax));
    if (whole?.error == null || whole.error === kept.remark.error) return false;
    kept.remark = whole;
    this.#awaited = null;
    return true;
  }

  /** Searches a line for the error of the failed request before it, and returns whether the line had one. */
  #takeLaterError(line: string): boolean {
    const { kept, untilLine = 0 } = this.#awaited ?? {};
    if (kept?.remark == null) return false;
    const start = line.slice(0, lineMax);
    const isOver = this.#lines > untilLine || logLevelPattern.test(start);
    if (!isOver) kept.remark = withLaterError(kept.remark, start);
    const hasAdded = kept.remark?.error !== 'other';
    if (isOver || hasAdded) this.#awaited = null;
    return hasAdded;
  }

  /** Converts a relevant row of a CSV or TSV export to JSON. Lines of other logs stay as they are. */
  #asRecord(line: string): string {
    if (this.#columns === null || !relevantLinePattern.test(line)) return line;
    const { names, separator } = this.#columns;
    const cells = csvCellsOf(line, separator);
    // With the wrong number of cells, the line is part of a message of several lines.
    if (cells.length !== names.length) return line.replaceAll('""', '"');
    return JSON.stringify(Object.fromEntries(names.map((name, index) => [name, cells[index]])));
  }

  #recentTime(): LogLineTimestamp | null {
    let time: LogLineTimestamp | null = null;
    for (const line of this.#recent.toReversed()) time ??= timestampOfLogLine(line, this.#origin.nowMs);
    return time;
  }

  /** Dates the kept lines, and finds the period of the whole log. A line without a timestamp gets the time of the line before it. */
  #times(): { readonly times: readonly number[]; readonly period: TimePeriod | null } {
    let last = this.#kept.find(({ time }) => time !== null)?.time ?? this.#firstTime ?? this.#recentTime();
    if (last === null)
      return { times: this.#kept.map((_, index) => (index + 1) * undatedStepMs), period: null };
    const first = this.#firstTime ?? last;
    const own = this.#kept.map(({ time }) => (last = time ?? last ?? first));
    // Nothing is known of the time of dropped lines.
    const end = this.#dropped === 0 ? this.#recentTime() : null;
    const all = toOneZone([first, ...own, end ?? own.at(-1) ?? first]);
    const period = {
      fromMs: all.reduce((a, b) => Math.min(a, b)),
      toMs: all.reduce((a, b) => Math.max(a, b)),
    };
    return { times: all.slice(1, -1), period };
  }
}

/** Matches the lines of Java's and Python's stack traces, which could be mistaken for the rest of a wrapped line. */
const stackTrace = /^(?:[\w.$]{1,200}(?:Exception|Error)\b| +at )/;

/** Parses a CSV or TSV header. Null unless it names a column for messages. */
function columnsOf(header: string): { names: readonly string[]; separator: string } | null {
  const tables = [',', ';', '\t'].map((separator) => ({
    names: csvCellsOf(header.slice(0, lineMax), separator),
    separator,
  }));
  const isMessage = (name: string): boolean => messageKey.test(name.split('.').at(-1) ?? '');
  return tables.find(({ names }) => names.length > 1 && names.some(isMessage)) ?? null;
}
