/** Extracts events and writes to locks from the pieces of an audit log, and counts unusable input. Never throws, whatever the log contains. */
import { fenceRejectionSuffix } from '../../enforcement/fence/expressions.ts';
import { isObject } from '../../core/locks/json.ts';
import type { LogLineOrJsonObject } from '../../text/input/log-pieces.ts';
import { findJsonRecordsInText } from '../../text/input/log-records.ts';
import { FormatDetector } from '../../text/input/looks-like.ts';
import { parseTimestampInAnyFormat } from '../../text/input/spellings.ts';
import { extractLockWritesFromAuditEvent, type AuditLoggedLockWrite } from './audit-event.ts';
import { filterFieldsOfAuditRequest, type EventFilter } from './audit-filters.ts';
import {
  csvAuditRowParserForHeader,
  auditEventsFromExportedJson,
  cloudLoggingApiVersionMarker,
  type CsvAuditRowParser,
} from './audit-formats.ts';
import { scanAuditLineKeyFields } from './audit-line.ts';
import { UnparsedAuditLine, type AuditEventOrUnparsedLine } from './audit-order.ts';
import { repairedAuditEvent, repairAuditRequestFields } from './audit-repair.ts';
import { validateAuditRequestFields, type AuditEvent, type UnvalidatedAuditEvent } from './audit-check.ts';

/** SOURCE: https://kubernetes.io/docs/reference/labels-annotations-taints/audit-annotations/ */
const failureAnnotation = 'validation.policy.admission.k8s.io/validation_failure';
/** LIMIT: more than all real combinations of resource and level. The level comes from the log, so it may be any text. */
const levelsMax = 32;
/** LIMIT: a few megabytes. Beyond it, copies of a late write count again. */
const fencedMax = 50_000;

/** Statistics of the input, shared by the readers of all files. */
export class AuditLogReadStatistics {
  /** The number of lines, each of which may hold several events. */
  lines = 0;
  /** Skipped lines and events. `cut` counts incomplete last lines, as in a log that is still being written. */
  readonly skipped = { other: 0, unfinished: 0, notEvents: 0, tooLong: 0, cut: 0, repeated: 0 };
  /** Events of interest that an export has damaged, and what is wrong with the first. They are among `notEvents`. */
  readonly damaged = { count: 0, why: '' };
  /** Writes to lock kinds that failed. */
  readonly failed = { conflict: 0, refusedByLockwarden: 0, refusedByOthers: 0 };
  /** Late writes of old leaders, to any resource, that fences rejected, warned about or recorded. */
  fenced = 0;
  /** Writes to lock kinds that were logged without usable objects, by resource and audit level. */
  readonly withoutObjects = new Map<string, number>();
  /** Whether there were entries of Cloud Logging. */
  isFromGke = false;
  /** One message for each file without audit events. */
  readonly wrongFiles: string[] = [];
  readonly #fencedRequests = new Set<string>();
  #firstDamagedLine = Infinity;
  /** The times of the first and last event in the API server's format, so that they compare as text. */
  #firstTime = '';
  #lastTime = '';

  /** The times of the first and last event in Unix milliseconds, skipped ones included. Null if no event has a time. */
  get span(): { readonly fromMs: number; readonly toMs: number } | null {
    if (this.#lastTime === '') return null;
    return { fromMs: Date.parse(this.#firstTime), toMs: Date.parse(this.#lastTime) };
  }

  addTime(time: string): void {
    if (time > this.#lastTime) this.#lastTime = time;
    if (time < this.#firstTime || this.#firstTime === '') this.#firstTime = time;
  }

  /** Most late writes are not to locks, so they never reach the step that drops repeated events. */
  addFenced({ auditID, requestReceivedTimestamp }: UnvalidatedAuditEvent): void {
    const request = JSON.stringify([auditID, requestReceivedTimestamp]);
    if (!this.#fencedRequests.has(request)) this.fenced += 1;
    if (this.#fencedRequests.size < fencedMax) this.#fencedRequests.add(request);
  }

  /** Lines are not parsed in the order of the files, so the first is found by its number. */
  addDamaged(why: string, lineNumber: number): void {
    this.damaged.count += 1;
    if (lineNumber >= this.#firstDamagedLine) return;
    this.#firstDamagedLine = lineNumber;
    this.damaged.why = why;
  }
}

const hasEventMarks = (line: string): boolean => line.includes('audit.k8s.io/') && line.includes('auditID');

/** The time of an unparsed event. Its key has as many backslashes as `auditID`, unlike the same text inside a value. */
function stageTimeIn(line: string): string | undefined {
  const quote = /auditID(\\*")/.exec(line)?.[1] ?? '"';
  const keyAt = line.lastIndexOf(`stageTimestamp${quote}`);
  return keyAt === -1 ? undefined : line.slice(keyAt, keyAt + 100).split(quote)[2];
}

/** Reads the pieces of one file. */
export class AuditReader {
  readonly format = new FormatDetector('an audit log of an API server');
  readonly #counts: AuditLogReadStatistics;
  readonly #filter: EventFilter;
  #csv: CsvAuditRowParser | null = null;
  #hasBinaryPart = false;

  constructor(counts: AuditLogReadStatistics, filter: EventFilter) {
    this.#counts = counts;
    this.#filter = filter;
  }

  /**
   * Like `eventsIn`, with a short way for lines in the API server's own layout. Those of no interest are only counted. Those about
   * Leases are passed on unparsed, because they would be written as text again for sorting.
   */
  entriesIn(piece: LogLineOrJsonObject): readonly AuditEventOrUnparsedLine[] {
    if ('tooLong' in piece || !piece.complete || !this.format.hasRecords) return this.eventsIn(piece);
    const text = piece.bytes.toString('utf8');
    const outline = text.includes(fenceRejectionSuffix) ? null : scanAuditLineKeyFields(text);
    if (outline === null) return this.#eventsInText(text, true);
    const isWanted = this.#filter.matches(outline);
    // The data of other kinds must be removed before it reaches the disk.
    if (isWanted && outline.resource !== 'leases') return this.#eventsInText(text, true);
    this.#counts.addTime(outline.stageTimestamp);
    if (!isWanted) return this.#skipLine('other');
    this.#counts.lines += 1;
    return [new UnparsedAuditLine(text, outline, this.#counts.lines)];
  }

  /** The events that match the filter, as an API server writes them, whatever the export has made of them. */
  eventsIn(piece: LogLineOrJsonObject): readonly AuditEvent[] {
    if (!('tooLong' in piece)) return this.#eventsInText(piece.bytes.toString('utf8'), piece.complete);
    this.format.skippedLongLine();
    return this.#skipLine('tooLong');
  }

  /** The events of a line that is counted already. */
  eventsInLine(text: string, lineNumber: number, complete = true): readonly AuditEvent[] {
    const events = this.#parse(text);
    if (typeof events === 'string') {
      this.format.foundNothingIn(text);
      this.#addTime(stageTimeIn(text));
      if (this.#beginsBinaryPart(text)) this.#counts.addDamaged(binaryPart, lineNumber);
      else if (complete && hasEventMarks(text) && this.#filter.mayMatch(text))
        this.#counts.addDamaged(brokenLine(text), lineNumber);
      this.#counts.skipped[events === 'torn' && !complete ? 'cut' : 'notEvents'] += 1;
      return [];
    }
    this.format.found();
    if (text.includes(fenceRejectionSuffix))
      for (const event of events.filter(isFenced)) this.#counts.addFenced(event);
    return flatMapped(events, (event) => this.#select(repairAuditRequestFields(event), lineNumber));
  }

  #eventsInText(text: string, complete: boolean): readonly AuditEvent[] {
    if (
      complete &&
      hasEventMarks(text) &&
      !text.includes(fenceRejectionSuffix) &&
      !this.#filter.mayMatch(text)
    ) {
      this.format.found();
      this.#addTime(stageTimeIn(text));
      return this.#skipLine('other');
    }
    if (text.trim() === '') return [];
    this.#counts.lines += 1;
    return this.eventsInLine(text, this.#counts.lines, complete);
  }

  #addTime(written: unknown): void {
    const time = parseTimestampInAnyFormat(written);
    if (time !== null) this.#counts.addTime(time.text);
  }

  /** A compressed or UTF-16 file was appended to a plain one. A run of zeros alone is what a rotation or a crash leaves. */
  #beginsBinaryPart(text: string): boolean {
    if (this.#hasBinaryPart || !this.format.hasRecords) return false;
    this.#hasBinaryPart = /[^\0]\0+[^\0]/.test(text);
    return this.#hasBinaryPart;
  }

  #parse(text: string): readonly UnvalidatedAuditEvent[] | 'torn' | 'none' {
    const row = this.#csv?.(text) ?? null;
    if (row !== null) return [row];
    const found = findJsonRecordsInText(text, (value) => auditEventsFromExportedJson(value) !== null);
    if (typeof found !== 'string')
      return flatMapped(found, ({ value }) => auditEventsFromExportedJson(value) ?? []);
    const csv = csvAuditRowParserForHeader(text);
    this.#csv = csv ?? this.#csv;
    return csv === null ? found : [];
  }

  #select(given: UnvalidatedAuditEvent, lineNumber: number): readonly AuditEvent[] {
    const { skipped } = this.#counts;
    this.#counts.isFromGke ||= given.apiVersion === cloudLoggingApiVersionMarker;
    this.#addTime(given.stageTimestamp ?? given.requestReceivedTimestamp);
    const isFlat =
      !isObject(given.objectRef) && Object.keys(given).some((key) => /^objectRef[._]/i.test(key));
    const request = validateAuditRequestFields(given);
    if (!isFlat && !this.#filter.matches(filterFieldsOfAuditRequest(request))) {
      skipped.other += 1;
      return [];
    }
    const event = isFlat
      ? 'the fields were flattened; export the original message'
      : repairedAuditEvent(given, request);
    if (typeof event !== 'string') return [event];
    skipped.notEvents += 1;
    this.#counts.addDamaged(event, lineNumber);
    return [];
  }

  #skipLine(reason: keyof AuditLogReadStatistics['skipped']): [] {
    this.#counts.lines += 1;
    this.#counts.skipped[reason] += 1;
    return [];
  }
}

/** Nearly every line has one event, and `flatMap` would take longer to copy it than some steps take to check it. */
function flatMapped<Item, Result>(
  items: readonly Item[],
  map: (item: Item) => readonly Result[],
): readonly Result[] {
  return items.length === 1 && items[0] !== undefined ? map(items[0]) : items.flatMap(map);
}

const binaryPart =
  'the log goes on as binary data; if a compressed or UTF-16 file was appended, give it by itself, or else remove those lines';

function brokenLine(text: string): string {
  const id = /auditID\W+([\w-]{1,64})/.exec(text)?.[1] ?? '';
  return `the JSON is cut off or was changed (audit ID \`${id}\`); export it again, or remove that line`;
}

/**
 * Whether a fence objected to a request. The fence's mark alone is not enough, because a controller may quote the rejection in an Event or
 * a condition.
 */
function isFenced({ annotations = '' }: UnvalidatedAuditEvent): boolean {
  const text = JSON.stringify(annotations);
  return text.includes(failureAnnotation) && text.includes(fenceRejectionSuffix);
}

/** The writes to locks in an event of `AuditReader.eventsIn`. Counts the event if it has none that can be judged. */
export function extractLockWritesAndCountSkips(
  event: AuditEvent,
  counts: AuditLogReadStatistics,
): readonly AuditLoggedLockWrite[] {
  const { skipped, failed, withoutObjects } = counts;
  const result = extractLockWritesFromAuditEvent(event);
  if (typeof result === 'string') {
    if (result === 'other' || result === 'unfinished' || result === 'notEvents') skipped[result] += 1;
    else failed[result] += 1;
    return [];
  }
  if (result.every(({ shows }) => shows !== 'nothing')) return result;
  for (const { loggedAs } of result.filter((write) => write.shows === 'nothing')) {
    const key = withoutObjects.size < levelsMax || withoutObjects.has(loggedAs) ? loggedAs : 'others';
    withoutObjects.set(key, (withoutObjects.get(key) ?? 0) + 1);
  }
  return result.filter(({ lock }) => lock !== null);
}
