/** Splits a log into pieces: lines, or JSON objects that span several lines or share one. Memory use is bounded for any input. */
import { RecordlessInput } from './recordless-input.ts';
import { JsonSplitter } from './json-splitter.ts';
import { PartialLines } from './partial-lines.ts';
import { PieceBuffer, type LogPiece } from './piece.ts';

export type { LogPiece };

/**
 * LIMIT: a longer piece is skipped. An audit event holds the request object and the stored object, each at most 10 MiB. Real events are
 * much smaller, and the API server's own limit (`--audit-log-truncate-max-event-size`) is 10 MiB if it is set.
 */
export const pieceBytesMax = 20 * 2 ** 20;

/**
 * Splits a log into pieces, and yields a batch of them for each chunk. Yielding pieces singly would dominate the run time if most are
 * skipped.
 *
 * @throws LockwardenError `StorageFailed` if the input goes on for long without anything that could be a record
 */
export async function* splitLog(
  chunks: AsyncIterable<Buffer>,
  bytesMax = pieceBytesMax,
): AsyncGenerator<readonly LogPiece[], void, void> {
  const pieces: LogPiece[] = [];
  const parts = new PartialLines(bytesMax, (piece) => pieces.push(piece));
  const lines = new LineSplitter(bytesMax, (piece) => parts.push(piece));
  const recordless = new RecordlessInput();
  const source = chunks[Symbol.asyncIterator]();
  for await (const chunk of { [Symbol.asyncIterator]: () => source }) {
    const lineCount = lines.push(chunk);
    const error = recordless.count({ bytes: chunk.length, lines: lineCount, pieces });
    if (error !== null) {
      // The source gets the error first, because only it knows the name of the file.
      await source.throw?.(error);
      throw error;
    }
    if (pieces.length > 0) yield pieces.splice(0);
  }
  lines.end();
  parts.end();
  if (pieces.length > 0) yield pieces;
}

const lineFeed = 0x0a;
const carriageReturn = 0x0d;
/** LIMIT: a longer JSON line is probably a whole exported log, so it is split while it is being read. */
const wholeLineMax = 2 ** 20;

/** Splits chunks into lines. Only JSON that spans several lines or is very long goes through the slower `JsonSplitter`. */
class LineSplitter {
  readonly #emit: (piece: LogPiece) => void;
  readonly #line: PieceBuffer;
  readonly #json: JsonSplitter;
  /** What the current line is. It is `unknown` until the line has ended, or has become too long to buffer. */
  #kind: 'unknown' | 'json' | 'text' = 'unknown';

  constructor(bytesMax: number, emit: (piece: LogPiece) => void) {
    this.#emit = emit;
    this.#line = new PieceBuffer(bytesMax);
    this.#json = new JsonSplitter(bytesMax, emit);
  }

  /** Returns the number of lines that end in the chunk. */
  push(chunk: Buffer): number {
    // Every carriage return ends a line, which is safe because JSON strings have no raw one. The empty line of a CRLF is ignored later.
    for (let at = chunk.indexOf(carriageReturn); at !== -1; at = chunk.indexOf(carriageReturn, at + 1))
      chunk[at] = lineFeed;
    let start = 0;
    let lines = 0;
    for (let end = chunk.indexOf(lineFeed); end !== -1; end = chunk.indexOf(lineFeed, start)) {
      this.#add(chunk.subarray(start, end));
      this.#endLine({ complete: true });
      start = end + 1;
      lines += 1;
    }
    this.#add(chunk.subarray(start));
    return lines;
  }

  end(): void {
    if (this.#line.length > 0 || this.#kind === 'json') this.#endLine({ complete: false });
    this.#json.end();
  }

  #add(bytes: Buffer): void {
    if (this.#kind === 'unknown' && this.#line.length + bytes.length > wholeLineMax) {
      const start = Buffer.concat([this.#line.takeBytes(), bytes]);
      this.#kind = this.#json.continuesWith(start) || beginsJson(start) ? 'json' : 'text';
      this.#add(start);
    } else if (this.#kind === 'json') this.#json.push(bytes);
    else this.#line.add(bytes);
  }

  #endLine({ complete }: { readonly complete: boolean }): void {
    if (this.#kind !== 'json') {
      const line = this.#line.take(complete);
      if ('tooLong' in line) this.#json.end();
      if ('tooLong' in line || !this.#needsSplitting(line.bytes)) this.#emit(line);
      else this.#json.push(line.bytes);
    }
    if (complete) this.#json.endLine();
    this.#kind = 'unknown';
  }

  #needsSplitting(line: Buffer): boolean {
    return this.#json.continuesWith(line) || (!isClosed(line) && beginsJson(line));
  }
}

/**
 * How much of a line is searched for the start of JSON.
 * LIMIT: covers the indentation and the brackets before the first key.
 */
const startMax = 256;

/** Whether a line looks like the start of JSON records. A prefix such as `[pod/x]` of `kubectl logs --prefix` does not match. */
function beginsJson(line: Buffer): boolean {
  // Most lines begin with a digit or a letter, and need not be decoded.
  if (/\w/.test(String.fromCharCode(line[0] ?? 0))) return false;
  return /^\s*(?:[[\]},][\s[\]},]*(?:$|\{\s*(?:"|$))|\{\s*(?:"|$))/.test(
    line.toString('latin1', 0, startMax),
  );
}

const closers: ReadonlyMap<number | undefined, number> = new Map([
  [0x7b, 0x7d],
  [0x5b, 0x5d],
]);

/** Whether a line begins with `{` or `[` and ends with the matching bracket, so that it is probably whole JSON. */
function isClosed(line: Buffer): boolean {
  return line.length > 2 && closers.get(line[0]) === line.at(-1);
}
