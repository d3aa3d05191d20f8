/**
 * Finds the JSON log records in a line of a log. Terminals, log shippers and cloud services wrap records in prefixes, colour codes, other
 * objects, arrays or quotes. The search is generic, so it needs no list of such products. It never throws, because a log may contain
 * anything.
 */
import { stripVTControlCharacters } from 'node:util';
import { isObject, parseJson, type JsonObject } from '../../general/json.ts';

interface JsonLogRecord {
  readonly value: JsonObject;
  /** The nearest timestamp outside the record, as a log shipper or container runtime adds it, in RFC 3339. Empty if there is none. */
  readonly writtenAt: string;
}

/** The records that were found: `torn` if the text has only truncated JSON, and `none` if it has no matching record. */
type RecordSearch = readonly JsonLogRecord[] | 'torn' | 'none';

/**
 * Finds the JSON objects in a text that `isRecord` accepts, even wrapped or quoted ones. `onSkipped` gets the text around embedded objects,
 * which may be the remainder of a damaged record.
 */
export function findJsonRecords(
  text: string,
  isRecord: (value: JsonObject) => boolean,
  onSkipped?: (text: string) => void,
): RecordSearch {
  return searchText(text, { isRecord, onSkipped, writtenAt: '', depth: depthMax });
}

/** LIMIT: a record inside a container log line, inside a message, inside a list of search results is ten levels deep. */
const depthMax = 12;
/** LIMIT: enough parse failures in one line to skip prefixes like `{app=x}`. */
const failuresMax = 4;

interface Search {
  readonly isRecord: (value: JsonObject) => boolean;
  readonly onSkipped: ((text: string) => void) | undefined;
  readonly writtenAt: string;
  readonly depth: number;
}

const time = /\b\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)/;

function searchText(coloured: string, search: Search): RecordSearch {
  const text = coloured.includes('\u001b') ? stripVTControlCharacters(coloured) : coloured;
  const whole = parseLeniently(text);
  if (whole !== undefined) return searchValue(whole, search);
  const records: JsonLogRecord[] = [];
  const starts = /\{\s*\\*"|\{\}/g;
  let isTorn = false;
  let restAt = 0;
  for (let failures = 0; failures < failuresMax;) {
    const index = starts.exec(text)?.index;
    if (index === undefined) break;
    const end = endOf(text, index);
    const value = end === null ? undefined : parseEmbedded(text.slice(index, end));
    isTorn ||= end === null;
    if (end === null || value === undefined) {
      failures += 1;
      starts.lastIndex = index + 1;
      continue;
    }
    const writtenAt = time.exec(text.slice(restAt, index))?.[0] ?? search.writtenAt;
    search.onSkipped?.(text.slice(restAt, index));
    starts.lastIndex = restAt = end;
    const found = searchValue(value, { ...search, writtenAt, depth: search.depth - 1 });
    if (typeof found !== 'string') records.push(...found);
  }
  search.onSkipped?.(text.slice(restAt));
  if (records.length > 0) return records;
  return isTorn ? 'torn' : 'none';
}

/** Matches the start of a JSON object inside a string, whose quotes are escaped (in JSON) or doubled (in CSV). */
const quotedObject = /^\{\s*(\\+"|"")/;

/** The end of the object at `start`, or of the enclosing string if the object is quoted. Null if the text ends first. */
function endOf(text: string, start: number): number | null {
  const quotes = quotedObject.exec(text.slice(start, start + 64))?.[1];
  if (quotes !== undefined) return quotes === '""' ? endOfCell(text, start) : endOfString(text, start);
  let depth = 0;
  for (let at = start; at < text.length; at += 1) {
    const character = text[at];
    if (character === '"') at = endOfString(text, at + 1) ?? text.length;
    else if (character === '{') depth += 1;
    else if (character === '}') depth -= 1;
    if (depth === 0) return at + 1;
  }
  return null;
}

/** The index of the closing quote; null if there is none. */
function endOfString(text: string, start: number): number | null {
  for (let at = text.indexOf('"', start); at !== -1; at = text.indexOf('"', at + 1)) {
    let before = at;
    while (text[before - 1] === '\\') before -= 1;
    if ((at - before) % 2 === 0) return at;
  }
  return null;
}

/** The index of the quote that closes a CSV cell; null if there is none. */
function endOfCell(text: string, start: number): number | null {
  for (let at = text.indexOf('"', start); at !== -1; at = text.indexOf('"', at + 2))
    if (text[at + 1] !== '"') return at;
  return null;
}

/**
 * Parses an object that was found in a text. For one inside a quoted string, it returns the unescaped string for the caller to search
 * again.
 */
function parseEmbedded(text: string): unknown {
  const quotes = quotedObject.exec(text)?.[1];
  if (quotes === undefined) return parseLeniently(text);
  return quotes === '""' ? text.replaceAll('""', '"') : parseLeniently(`"${text}"`);
}

function searchValue(value: unknown, search: Search): RecordSearch {
  if (typeof value === 'string') return value.includes('{') ? searchText(value, search) : 'none';
  if (typeof value !== 'object' || value === null || search.depth === 0) return 'none';
  if (isObject(value) && search.isRecord(value)) return [{ value, writtenAt: search.writtenAt }];
  const children: readonly unknown[] = Object.values(value);
  // journald exports a message with control characters as an array of bytes.
  // SOURCE: https://systemd.io/JOURNAL_EXPORT_FORMATS (JSON)
  if (Array.isArray(value) && children.length > 0 && children.every(isByte))
    return searchText(Buffer.from(children).toString('utf8'), search);
  const sibling = children.find((each) => typeof each === 'string' && time.test(each.slice(0, timeMax)));
  const writtenAt = typeof sibling === 'string' ? sibling : search.writtenAt;
  const found = children.map((each) => searchValue(each, { ...search, writtenAt, depth: search.depth - 1 }));
  const records = found.filter((each) => typeof each !== 'string');
  if (records.length === 0) return found.includes('torn') ? 'torn' : 'none';
  // Only an object's first field with records is used: some log shippers keep both the raw and the parsed record.
  return Array.isArray(value)
    ? records.flat()
    : (records.find((each) => !mayBeLabels(each, children)) ?? records[0] ?? 'none');
}

/** Whether the records may only be Loki's labels. Loki repeats some keys of a line as labels, in an object of strings beside that line. */
function mayBeLabels(records: readonly JsonLogRecord[], fields: readonly unknown[]): boolean {
  return records.some(
    ({ value }) => fields.includes(value) && Object.values(value).every((each) => typeof each === 'string'),
  );
}

/**
 * How much of a string is searched for a timestamp.
 * LIMIT: fits the longest timestamp, with nanoseconds and a UTC offset.
 */
const timeMax = 36;

function isByte(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < 256;
}

/** Parses JSON, and ignores a trailing comma. Undefined unless the text is a JSON object, array or string. */
function parseLeniently(text: string): unknown {
  if (!/^\s*[[{"]/.test(text)) return undefined;
  const whole = text.trimEnd();
  return parseJson(whole.endsWith(',') ? whole.slice(0, -1) : whole);
}
