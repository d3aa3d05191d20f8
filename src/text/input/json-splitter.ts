/**
 * Splits a JSON export of any size and formatting into its log records: the objects at the top level, in arrays, or in the array of a
 * wrapper such as `{"items": […]}`. A streaming JSON parser would stop at the first error, whereas this splitter gives up only the damaged
 * record, and continues with the next line.
 */
import { PieceBuffer, type LogPiece } from './piece.ts';

/** The keys under which log APIs and their tools put the array of records. */
const listKeys: ReadonlySet<string> = new Set([
  'items',
  'events',
  'records',
  'logEvents',
  'entries',
  'value',
]);
/** LIMIT: enough to recognise each of `listKeys`. */
const keyMax = 16;
/** LIMIT: deeper JSON is treated as text, because the API server's decoder does not accept it either. */
const depthMax = 10_000;

const space = 0x20;
const lineEnd = Buffer.from('\n');

/** Takes the bytes of a JSON export line by line, and emits each record as a piece. */
export class JsonSplitter {
  readonly #emit: (piece: LogPiece) => void;
  readonly #piece: PieceBuffer;
  /**
   * Where the splitter is. `text` is in a line whose remainder is not a JSON object, and `wrapper` in the fields of a wrapper that follow
   * its array.
   */
  #place: 'between' | 'record' | 'text' | 'wrapper' = 'between';
  /** The brackets that are still open in the current record. */
  #open: string[] = [];
  /** The last character outside whitespace and strings. It tells which may come next. */
  #last = '';
  #inString = false;
  #isEscaped = false;
  /** The start of the latest top-level string, to detect `listKeys`. */
  #key = '';
  /** The depth of open arrays in a wrapper; zero outside its array. */
  #lists = 0;
  #isAtLineEnd = false;
  #spansLines = false;

  constructor(bytesMax: number, emit: (piece: LogPiece) => void) {
    this.#emit = emit;
    this.#piece = new PieceBuffer(bytesMax);
  }

  /** Whether a line continues the current record. If it cannot, that record was truncated, and is emitted as it is. */
  continuesWith(line: Buffer): boolean {
    if (this.#place === 'between') return false;
    const indent = line.findIndex((byte) => byte > space);
    if (indent === -1 || this.#mayFollow(String.fromCharCode(line[indent] ?? 0), indent)) return true;
    this.end();
    return false;
  }

  push(bytes: Buffer): void {
    if (this.#place === 'record' && this.#isAtLineEnd && bytes.length > 0) {
      this.#piece.add(lineEnd);
      this.#isAtLineEnd = false;
      this.#spansLines = true;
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
    // A JSON string cannot span lines, so a record whose line ends inside one is damaged.
    if (this.#place === 'text' || this.#inString) this.#finish({ complete: true });
    else if (this.#place !== 'between') this.#isAtLineEnd = true;
  }

  /** Emits the unfinished record. It is marked as cut off, unless it is a single line that ended with a newline. */
  end(): void {
    if (this.#place !== 'between') this.#finish({ complete: this.#isAtLineEnd && !this.#spansLines });
  }

  /** Whether JSON's grammar lets a line that begins with the character `next` continue the current record. */
  #mayFollow(next: string, indent: number): boolean {
    const last = this.#last;
    if (last === '{' || (last === ',' && this.#open.at(-1) === '{')) return '"}'.includes(next);
    // An unindented `{` after an unfinished one-line record starts a new record. If that line was truncated just before a value, the new
    // record would otherwise be mistaken for the value.
    if (next === '{' && indent === 0 && !this.#spansLines) return false;
    const expectsValue = ':,['.includes(last);
    return expectsValue ? '{["]-0123456789tfn'.includes(next) : ',:]}'.includes(next);
  }

  /** Skips one separator between records, or begins a record or a text there. Returns the offset at which to go on. */
  #skipToRecord(bytes: Buffer, start: number): number {
    const next = String.fromCharCode(bytes[start] ?? 0);
    if (this.#lists > 0 && (next === '[' || next === ']')) {
      this.#lists += next === '[' ? 1 : -1;
      if (this.#lists === 0) {
        this.#place = 'wrapper';
        this.#open = ['{'];
        this.#last = ']';
      }
    }
    if (next <= ' ' || '[]},'.includes(next)) return start + 1;
    this.#place = next === '{' ? 'record' : 'text';
    return start;
  }

  /** Returns the offset of the record's end, of the start of an array of records, or of the buffer's end. */
  #scan(bytes: Buffer, start: number): number {
    const open = this.#open;
    for (let at = start; at < bytes.length; at += 1) {
      const next = String.fromCharCode(bytes[at] ?? 0);
      if (this.#inString) this.#readInString(next);
      else if (next > ' ') {
        this.#last = next;
        if (next === '"') {
          this.#inString = true;
          this.#key = '';
        } else if (next === '{' || next === '[') open.push(next);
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
    if (this.#open.length === 0) this.#finish({ complete: true });
    else if (this.#open.length > depthMax) this.#place = 'text';
    else if (this.#isAtList()) {
      this.#place = 'wrapper';
      this.#finish({ complete: true });
      this.#lists = 1;
    }
  }

  #finish({ complete }: { readonly complete: boolean }): void {
    const piece = this.#piece.take(complete);
    if (this.#place !== 'wrapper') this.#emit(piece);
    this.#place = 'between';
    this.#open = [];
    this.#inString = this.#isEscaped = this.#isAtLineEnd = this.#spansLines = false;
  }
}
