/**
 * Finds JSON records in a piece of a log. Terminals, log shippers and cloud services wrap them in prefixes, colours, objects, lists or
 * quotes. The search is generic, so it needs no list of products. It never throws, because a log may contain anything.
 */
import { stripVTControlCharacters } from 'node:util';
import { isObject, parseJson, type JsonObject } from '../../core/locks/json.ts';

export interface JsonLogRecord {
  readonly value: JsonObject;
  /** The nearest timestamp outside the record, in RFC 3339; empty if there is none. */
  readonly writtenAt: string;
}

/** `torn`: the text has truncated JSON. `none`: it has no matching record. */
export type JsonRecordSearchResult = readonly JsonLogRecord[] | 'torn' | 'none';

/** Finds the objects that `isRecord` accepts. `onSkipped` gets the text around embedded objects, which may be the rest of another record. */
export function findJsonRecordsInText(
  text: string,
  isRecord: (value: JsonObject) => boolean,
  onSkipped?: (text: string) => void,
): JsonRecordSearchResult {
  return searchText(text, { isRecord, onSkipped, writtenAt: '', depth: depthMax });
}

/**
 * LIMIT: the search goes this deep.
 * A record in a container log line, in a message, in a list of search results is ten levels deep.
 */
const depthMax = 12;
/** LIMIT: enough failed parses to skip labels and the like before a record. A line with more is another program's text. */
const failuresMax = 4;

interface Search {
  readonly isRecord: (value: JsonObject) => boolean;
  readonly onSkipped: ((text: string) => void) | undefined;
  readonly writtenAt: string;
  readonly depth: number;
}

const time = /\b\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)/;

function searchText(coloured: string, search: Search): JsonRecordSearchResult {
  const text = coloured.includes('\u001b') ? stripVTControlCharacters(coloured) : coloured;
  const whole = parseLeniently(text);
  if (whole !== undefined) return searchValue(whole, search);
  const records: JsonLogRecord[] = [];
  const starts = /\{\s*\\*"|\{\}/g;
  let [isTorn, restAt] = [false, 0];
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

/** An object inside a string has escaped quotes (JSON) or doubled quotes (CSV). */
const quotedObject = /^\{\s*(\\+"|"")/;

/** The end of the object at `start`, or of the enclosing string if the object is quoted. Null if it is unterminated. */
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

/** The index of the closing quote of a JSON string. */
function endOfString(text: string, start: number): number | null {
  for (let at = text.indexOf('"', start); at !== -1; at = text.indexOf('"', at + 1)) {
    let before = at;
    while (text[before - 1] === '\\') before -= 1;
    if ((at - before) % 2 === 0) return at;
  }
  return null;
}

/** The index of the closing quote of a CSV cell. */
function endOfCell(text: string, start: number): number | null {
  for (let at = text.indexOf('"', start); at !== -1; at = text.indexOf('"', at + 2))
    if (text[at + 1] !== '"') return at;
  return null;
}

/** Parses an object. For a quoted object, returns the unescaped string. */
function parseEmbedded(text: string): unknown {
  const quotes = quotedObject.exec(text)?.[1];
  if (quotes === undefined) return parseLeniently(text);
  return quotes === '""' ? text.replaceAll('""', '"') : parseLeniently(`"${text}"`);
}

function searchValue(value: unknown, search: Search): JsonRecordSearchResult {
  if (typeof value === 'string') return value.includes('{') ? searchText(value, search) : 'none';
  if (typeof value !== 'object' || value === null || search.depth === 0) return 'none';
  if (isObject(value) && search.isRecord(value)) return [{ value, writtenAt: search.writtenAt }];
  const children: readonly unknown[] = Object.values(value);
  // SOURCE: https://systemd.io/JOURNAL_EXPORT_FORMATS (JSON): text with control characters is a list of its bytes
  if (Array.isArray(value) && children.length > 0 && children.every(isByte))
    return searchText(Buffer.from(children).toString('utf8'), search);
  const sibling = children.find((each) => typeof each === 'string' && time.test(each.slice(0, timeMax)));
  const writtenAt = typeof sibling === 'string' ? sibling : search.writtenAt;
  const found = children.map((each) => searchValue(each, { ...search, writtenAt, depth: search.depth - 1 }));
  const records = found.filter((each) => typeof each !== 'string');
  if (records.length === 0) return found.includes('torn') ? 'torn' : 'none';
  // Some shippers keep both the raw text and the parsed record, so only an object's first match counts.
  return Array.isArray(value) ? records.flat() : (records[0] ?? 'none');
}

/** LIMIT: the longest timestamp, with nanoseconds and an offset. */
const timeMax = 36;

function isByte(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < 256;
}

/** Parses text as JSON; undefined if it is not an object, array or string. */
function parseLeniently(text: string): unknown {
  if (!/^\s*[[{"]/.test(text)) return undefined;
  const whole = text.trimEnd();
  return parseJson(whole.endsWith(',') ? whole.slice(0, -1) : whole);
}
