/** Extracts audit events and their writes to locks from the lines of an audit log, and counts unusable input. It never throws. */
import { isObject } from '../../general/json.ts';
import type { LogPiece } from '../../text/input/log-pieces.ts';
import { findJsonRecords } from '../../text/input/log-records.ts';
import { WrongFormatDetector } from '../../text/input/looks-like.ts';
import { parseLooseTimestamp } from '../../text/input/spellings.ts';
import { auditedWritesOf, isDryRun, type AuditedWrite } from './audit-event.ts';
import { filterFieldsOf, type AuditEventFilter } from './audit-filters.ts';
import { csvRowParser, exportedEventsOf, gkeApiVersion, type CsvRowParser } from './audit-formats.ts';
import { scanAuditLine } from './audit-line.ts';
import { UnparsedAuditLine, type AuditEntry } from './audit-order.ts';
import { repairedAuditEvent, repairAuditRequest } from './audit-repair.ts';
import { checkAuditEvent, checkAuditRequest, type AuditEvent, type RawAuditEvent } from './audit-check.ts';
import { fenceRejectionSuffix } from '../../webhook/registration/fence-names.ts';

/**
 * Where the API server records a failed ValidatingAdmissionPolicy, such as a fence.
 * SOURCE: https://kubernetes.io/docs/reference/labels-annotations-taints/audit-annotations/
 */
const failureAnnotation = 'validation.policy.admission.k8s.io/validation_failure';
/** LIMIT: the most keys that `withoutObjects` gets, because the level in a log may be any text. */
const levelsMax = 32;
/** LIMIT: the fenced requests that are remembered, in a few megabytes. Beyond that, duplicate events count twice. */
const fencedMax = 50_000;

/** Counts the lines of audit logs, and what could not be used. The readers of all files share one instance. */
export class AuditLogCounts {
  /** The number of lines. One line may hold several events. */
  lines = 0;
  /** The input that was skipped, by reason. `cut` counts incomplete last lines, as in a log that is still growing. */
  readonly skipped = { other: 0, unfinished: 0, notEvents: 0, tooLong: 0, cut: 0, repeated: 0 };
  /** Needed events that an export has made unusable, and what is wrong with the first. `skipped.notEvents` includes them. */
  readonly damaged = { count: 0, why: '' };
  /** Failed writes to Leases, ConfigMaps and Endpoints. */
  readonly failed = { conflict: 0, refusedByLockwarden: 0, refusedByOthers: 0 };
  /** Writes to any resource that a fence has rejected, warned about or audited. Dry runs, as of `fence prove`, do not count. */
  fenced = 0;
  /** Writes to locks without a usable object, by resource and audit level. */
  readonly withoutObjects = new Map<string, number>();
  isFromGke = false;
  readonly wrongFiles: string[] = [];
  readonly #fencedRequests = new Set<string>();
  #firstDamagedLine = Infinity;
  /** The earliest and the latest timestamp, in the API server's format, so that they compare as strings. */
  #firstTime = '';
  #lastTime = '';

  /** The period from the first to the last event, including skipped ones. Null if no event has a timestamp. */
  get span(): { readonly fromMs: number; readonly toMs: number } | null {
    if (this.#lastTime === '') return null;
    return { fromMs: Date.parse(this.#firstTime), toMs: Date.parse(this.#lastTime) };
  }

  addTime(time: string): void {
    if (time > this.#lastTime) this.#lastTime = time;
    if (time < this.#firstTime || this.#firstTime === '') this.#firstTime = time;
  }

  /**
   * Counts a fenced request. It drops duplicates itself, because most fenced requests are not writes to locks, and are filtered out before
   * sorting.
   */
  addFenced({ auditID, requestReceivedTimestamp }: RawAuditEvent): void {
    const request = JSON.stringify([auditID, requestReceivedTimestamp]);
    if (!this.#fencedRequests.has(request)) this.fenced += 1;
    if (this.#fencedRequests.size < fencedMax) this.#fencedRequests.add(request);
  }

  /** Counts a damaged event. Lines are parsed out of order, so the line number decides which reason is reported. */
  addDamaged(why: string, lineNumber: number): void {
    this.damaged.count += 1;
    if (lineNumber >= this.#firstDamagedLine) return;
    this.#firstDamagedLine = lineNumber;
    this.damaged.why = why;
  }
}

const hasEventMarks = (line: string): boolean => line.includes('audit.k8s.io/') && line.includes('auditID');

/**
 * Finds a line's `stageTimestamp` without parsing its JSON. The real key is escaped with as many backslashes as `auditID`, which tells it
 * from the same text inside a value.
 */
function stageTimeIn(line: string): string | undefined {
  const quote = /auditID(\\*")/.exec(line)?.[1] ?? '"';
  const keyAt = line.lastIndexOf(`stageTimestamp${quote}`);
  return keyAt === -1 ? undefined : line.slice(keyAt, keyAt + 100).split(quote)[2];
}

/** Reads one file, in any export format. */
export class AuditFileReader {
  readonly format = new WrongFormatDetector('an audit log of an API server');
  readonly #counts: AuditLogCounts;
  readonly #filter: AuditEventFilter;
  #csv: CsvRowParser | null = null;
  #hasBinaryPart = false;

  constructor(counts: AuditLogCounts, filter: AuditEventFilter) {
    this.#counts = counts;
    this.#filter = filter;
  }

  /**
   * The entries to sort from one line. It has a fast path for the API server's own format: irrelevant lines are only counted, and lines
   * about Leases stay unparsed, because sorting needs them as text.
   */
  entriesIn(piece: LogPiece): readonly AuditEntry[] {
    if ('tooLong' in piece || !piece.complete || !this.format.hasRecords) return this.eventsIn(piece);
    const text = piece.bytes.toString('utf8');
    const outline = text.includes(fenceRejectionSuffix) ? null : scanAuditLine(text);
    if (outline === null) return this.#eventsInText(text, { complete: true });
    const isWanted = this.#filter.matches(outline);
    // Other resources are parsed now, to remove confidential content before sorting writes them to disk.
    if (isWanted && outline.resource !== 'leases') return this.#eventsInText(text, { complete: true });
    this.#counts.addTime(outline.stageTimestamp);
    if (!isWanted) return this.#skipLine('other');
    this.#counts.lines += 1;
    return [new UnparsedAuditLine(text, outline, this.#counts.lines)];
  }

  /** The events that match the filter, in the API server's own format. */
  eventsIn(piece: LogPiece): readonly AuditEvent[] {
    if (!('tooLong' in piece))
      return this.#eventsInText(piece.bytes.toString('utf8'), { complete: piece.complete });
    this.format.skippedLongLine();
    return this.#skipLine('tooLong');
  }

  /** Like `eventsIn`, for a line that the caller has already counted. */
  eventsInLine(text: string, lineNumber: number, { complete } = { complete: true }): readonly AuditEvent[] {
    const events = this.#parse(text);
    if (typeof events === 'string') {
      this.format.foundNothingIn(text);
      this.#addTime(stageTimeIn(text));
      if (this.#beginsBinaryPart(text)) this.#counts.addDamaged(binaryPartReason, lineNumber);
      else if (complete && hasEventMarks(text) && this.#filter.mayMatch(text))
        this.#counts.addDamaged(brokenLineReason(text), lineNumber);
      this.#counts.skipped[events === 'torn' && !complete ? 'cut' : 'notEvents'] += 1;
      return [];
    }
    this.format.found();
    if (text.includes(fenceRejectionSuffix))
      for (const event of events.filter(isFenced)) this.#counts.addFenced(event);
    return flatMapped(events, (event) => this.#select(repairAuditRequest(event), lineNumber));
  }

  #eventsInText(text: string, { complete }: { readonly complete: boolean }): readonly AuditEvent[] {
    const isWholeEvent = complete && hasEventMarks(text);
    if (isWholeEvent && !text.includes(fenceRejectionSuffix) && !this.#filter.mayMatch(text)) {
      this.format.found();
      this.#addTime(stageTimeIn(text));
      return this.#skipLine('other');
    }
    if (text.trim() === '') return [];
    this.#counts.lines += 1;
    return this.eventsInLine(text, this.#counts.lines, { complete });
  }

  #addTime(written: unknown): void {
    const time = parseLooseTimestamp(written);
    if (time !== null) this.#counts.addTime(time.text);
  }

  /**
   * Whether the log turns into binary data at this line, as when a compressed or UTF-16 file was appended. NUL bytes count only between
   * other characters, because rotation or a crash can leave them at the edge of a line.
   */
  #beginsBinaryPart(text: string): boolean {
    if (this.#hasBinaryPart || !this.format.hasRecords) return false;
    this.#hasBinaryPart = /[^\0]\0+[^\0]/.test(text);
    return this.#hasBinaryPart;
  }

  #parse(text: string): readonly RawAuditEvent[] | 'torn' | 'none' {
    const row = this.#csv?.(text) ?? null;
    if (row !== null) return [row];
    const found = findJsonRecords(text, (value) => exportedEventsOf(value) !== null);
    if (typeof found !== 'string') return flatMapped(found, ({ value }) => exportedEventsOf(value) ?? []);
    const csv = csvRowParser(text);
    this.#csv = csv ?? this.#csv;
    return csv === null ? found : [];
  }

  #select(given: RawAuditEvent, lineNumber: number): readonly AuditEvent[] {
    const { skipped } = this.#counts;
    this.#counts.isFromGke ||= given.apiVersion === gkeApiVersion;
    this.#addTime(given.stageTimestamp ?? given.requestReceivedTimestamp);
    const isFlat =
      !isObject(given.objectRef) && Object.keys(given).some((key) => /^objectRef[._]/i.test(key));
    const request = checkAuditRequest(given);
    if (!isFlat && !this.#filter.matches(filterFieldsOf(request))) {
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

  #skipLine(reason: keyof AuditLogCounts['skipped']): [] {
    this.#counts.lines += 1;
    this.#counts.skipped[reason] += 1;
    return [];
  }
}

/** A faster `flatMap` for lists that nearly always have one item. */
function flatMapped<Item, Result>(
  items: readonly Item[],
  map: (item: Item) => readonly Result[],
): readonly Result[] {
  return items.length === 1 && items[0] !== undefined ? map(items[0]) : items.flatMap(map);
}

const binaryPartReason =
  'the log goes on as binary data; if a compressed or UTF-16 file was appended, give it by itself, or else remove those lines';

function brokenLineReason(text: string): string {
  const id = /auditID\W+([\w-]{1,64})/.exec(text)?.[1] ?? '';
  return `the JSON is cut off or was changed (audit ID \`${id}\`); export it again, or remove that line`;
}

/**
 * Whether a fence has objected to a request that was no dry run. Only the annotations count, because a controller may quote the fence's
 * message in an Event or a condition.
 */
function isFenced(event: RawAuditEvent): boolean {
  const text = JSON.stringify(event.annotations ?? '');
  return (
    text.includes(failureAnnotation) &&
    text.includes(fenceRejectionSuffix) &&
    !isDryRun(checkAuditEvent(event))
  );
}

/** An event's writes to locks, for the checker. It counts why an event has none, and the writes that lack their objects. */
export function checkableWritesOf(event: AuditEvent, counts: AuditLogCounts): readonly AuditedWrite[] {
  const { skipped, failed, withoutObjects } = counts;
  const result = auditedWritesOf(event);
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
