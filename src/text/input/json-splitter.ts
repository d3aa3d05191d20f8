/**
 * Cuts JSON of any size and layout into its records: the objects at the top, in lists, or in the list of a wrapper object. A streaming
 * parser would stop at the first error. This one gives up the damaged record and continues with the next line.
 */
import { LineOrObjectByteBuffer, type LogLineOrJsonObject } from './piece.ts';

/** The keys under which APIs and their tools put a list of records. */
const listKeys: ReadonlySet<string> = new Set([
  'items',
  'events',
  'records',
  'logEvents',
  'entries',
  'value',
]);
/** LIMIT: none of the `listKeys` is longer. */
const keyMax = 16;
/** LIMIT: the API server's JSON decoder accepts no deeper nesting. */
const depthMax = 10_000;

const space = 0x20;
const lineEnd = Buffer.from('\n');

export class JsonSplitter {
  readonly #emit: (piece: LogLineOrJsonObject) => void;
  readonly #piece: LineOrObjectByteBuffer;
  /** `between`: outside any record. `text`: the rest of the line is not an object. `wrapper`: the fields after a list of records. */
  #place: 'between' | 'record' | 'text' | 'wrapper' = 'between';
  /** The open brackets of the record. */
  #open: string[] = [];
  /** The last character outside strings that is not whitespace. */
  #last = '';
  #inString = false;
  #isEscaped = false;
  /** The start of the last string at the record's top level, which may be one of the `listKeys`. */
  #key = '';
  /** How many lists are open in a wrapper; 0 outside one. */
  #lists = 0;
  #isAtLineEnd = false;
  #spansLines = false;

  constructor(bytesMax: number, emit: (piece: LogLineOrJsonObject) => void) {
    this.#emit = emit;
    this.#piece = new LineOrObjectByteBuffer(bytesMax);
  }

  /** Whether a line belongs to the open record. If it cannot, the record was cut off, and is passed on as it is. */
  continuesWith(line: Buffer): boolean {
    if (this.#place === 'between') return false;
    const indent = line.findIndex((byte) => byte > space);
    if (indent === -1 || this.#mayFollow(String.fromCharCode(line[indent] ?? 0), indent)) return true;
    this.end();
    return false;
  }

  /** Takes a line, or a part of one. */
  push(bytes: Buffer): void {
    if (this.#place === 'record' && this.#isAtLineEnd && bytes.length > 0) {
      this.#piece.add(lineEnd);
      [this.#isAtLineEnd, this.#spansLines] = [false, true];
    }
    for (let at = 0; at < bytes.length;) {
      if (this.#place === 'between') at = this.#skipToRecord(bytes, at);
      else {
        const end = this.#place === 'text' ? bytes.length : this.#scan(bytes, at);
        this.#piece.add(bytes.subarray(at, end));
        if (this.#place !== 'text') this.#afterScan();
        at = end;
      }
    }
  }

  endLine(): void {
    // A string cannot span lines.
    if (this.#place === 'text' || this.#inString) this.#finish(true);
    else if (this.#place !== 'between') this.#isAtLineEnd = true;
  }

  /** Ends the input, and passes on an unfinished record. A record of one line is complete if that line is. */
  end(): void {
    if (this.#place !== 'between') this.#finish(this.#isAtLineEnd && !this.#spansLines);
  }

  #mayFollow(next: string, indent: number): boolean {
    const last = this.#last;
    if (last === '{' || (last === ',' && this.#open.at(-1) === '{')) return '"}'.includes(next);
    // An unindented `{` after a one-line record starts a new record.
    // If that line was cut before a value, the new record would otherwise pass for the value.
    if (next === '{' && indent === 0 && !this.#spansLines) return false;
    return (':,['.includes(last) ? '{["]-0123456789tfn' : ',:]}').includes(next);
  }

  #skipToRecord(bytes: Buffer, start: number): number {
    const next = String.fromCharCode(bytes[start] ?? 0);
    if (this.#lists > 0 && (next === '[' || next === ']')) {
      this.#lists += next === '[' ? 1 : -1;
      if (this.#lists === 0) [this.#place, this.#open, this.#last] = ['wrapper', ['{'], ']'];
    }
    if (next <= ' ' || '[]},'.includes(next)) return start + 1;
    this.#place = next === '{' ? 'record' : 'text';
    return start;
  }

  /** Reads up to the end of the record, the start of its list of records, or the end of the bytes. */
  #scan(bytes: Buffer, start: number): number {
    const open = this.#open;
    for (let at = start; at < bytes.length; at += 1) {
      const next = String.fromCharCode(bytes[at] ?? 0);
      if (this.#inString) this.#readInString(next);
      else if (next > ' ') {
        this.#last = next;
        if (next === '"') [this.#inString, this.#key] = [true, ''];
        else if (next === '{' || next === '[') open.push(next);
        else if (next === '}' || next === ']') open.pop();
        if (open.length === 0 || open.length > depthMax || this.#isAtList()) return at + 1;
      }
    }
    return bytes.length;
  }

  #readInString(next: string): void {
    if (this.#isEscaped) this.#isEscaped = false;
    else if (next === '\\') this.#isEscaped = true;
    else if (next === '"') this.#inString = false;
    else if (this.#open.length === 1 && this.#key.length < keyMax) this.#key += next;
  }

  #isAtList(): boolean {
    return this.#last === '[' && this.#open.length === 2 && this.#lists === 0 && listKeys.has(this.#key);
  }

  #afterScan(): void {
    if (this.#open.length === 0) this.#finish(true);
    else if (this.#open.length > depthMax) this.#place = 'text';
    else if (this.#isAtList()) {
      this.#place = 'wrapper';
      this.#finish(true);
      this.#lists = 1;
    }
  }

  #finish(complete: boolean): void {
    const piece = this.#piece.take(complete);
    if (this.#place !== 'wrapper') this.#emit(piece);
    [this.#place, this.#open] = ['between', []];
    this.#inString = this.#isEscaped = this.#isAtLineEnd = this.#spansLines = false;
  }
}
