/** Splits a log into pieces: lines, or pretty-printed JSON objects. Memory use is bounded for any input. */

/**
 * A line without its line ending, or a multi-line object. `complete`: its end was seen. The content of a piece that is too long is
 * discarded.
 */
export type Piece = { readonly bytes: Buffer; readonly complete: boolean } | { readonly tooLong: true };

/**
 * LIMIT: an audit event holds the request object and the stored object, each at most 10 MiB. Real events are much smaller, and the
 * API server's own limit (`--audit-log-truncate-max-event-size`) is 10 MiB if it is set.
 */
export const pieceBytesMax = 20 * 2 ** 20;

/** Yields the pieces of each chunk together. Yielding them one by one would take much of the time when most are skipped. */
export async function* piecesByChunk(
  chunks: AsyncIterable<Buffer>,
  bytesMax = pieceBytesMax,
): AsyncGenerator<readonly Piece[], void, void> {
  const joiner = new MultilineJsonJoiner(bytesMax);
  for await (const lines of linesByChunk(chunks, bytesMax)) {
    const pieces = lines.flatMap((line) => joiner.push(line));
    if (pieces.length > 0) yield pieces;
  }
  const rest = joiner.end();
  if (rest.length > 0) yield rest;
}

const lineFeed = 0x0a;
const carriageReturn = 0x0d;

async function* linesByChunk(chunks: AsyncIterable<Buffer>, bytesMax: number): AsyncGenerator<Piece[]> {
  let pending: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    // JSON strings have no raw carriage return, so each one ends a line. CRLF adds an empty line, which is ignored later.
    for (let at = chunk.indexOf(carriageReturn); at !== -1; at = chunk.indexOf(carriageReturn, at + 1))
      chunk[at] = lineFeed;
    const lines: Piece[] = [];
    let start = 0;
    for (let end = chunk.indexOf(lineFeed); end !== -1; end = chunk.indexOf(lineFeed, start)) {
      bytes += end - start;
      lines.push(pieceOf([...pending, chunk.subarray(start, end)], bytes, bytesMax, true));
      pending = [];
      bytes = 0;
      start = end + 1;
    }
    if (lines.length > 0) yield lines;
    bytes += chunk.length - start;
    if (bytes <= bytesMax) pending.push(chunk.subarray(start));
    else pending = [];
  }
  if (bytes > 0) yield [pieceOf(pending, bytes, bytesMax, false)];
}

function pieceOf(parts: readonly Buffer[], bytes: number, bytesMax: number, complete: boolean): Piece {
  if (bytes > bytesMax) return { tooLong: true };
  const [only = Buffer.alloc(0), ...others] = parts;
  return { bytes: others.length === 0 ? only : Buffer.concat(parts), complete };
}

/** The start of a list of records in a wrapper object. Each record becomes its own piece, so that the log may have any size. */
const recordList = /^\s*"(?:items|events|records|logEvents|entries|value)"\s*:\s*\[$/;

/** Joins the lines of a pretty-printed object. The object ends at a closing brace with the indentation of its opening brace. */
class MultilineJsonJoiner {
  readonly #bytesMax: number;
  #lines: Buffer[] | null = null;
  #bytes = 0;
  #indent = 0;
  /** The indentation of the first line inside the object. */
  #innerIndent = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  push(line: Piece): readonly Piece[] {
    if ('tooLong' in line) return [...this.end(), line];
    const { bytes } = line;
    const indent = bytes.findIndex((byte) => byte > space);
    if (this.#lines === null) {
      if (indent === -1 || !brackets.has(bytes[indent]) || bytes.length - indent > bracketsMax) return [line];
      const text = bytes.toString('latin1').trim();
      if (text === '{' || text === '[{') this.#begin(bytes.subarray(bytes.lastIndexOf('{')), indent);
      // Drop lines that have only brackets, such as those of a list around the objects.
      return /^[[{}\],]+$/.test(text) ? [] : [line];
    }
    if (indent === -1) return [];
    if (indent <= this.#indent) {
      if (bytes[indent] !== closeBrace) return [...this.end(), ...this.push(line)];
      this.#add(bytes.subarray(0, indent + 1));
      return this.#finish(true);
    }
    if (this.#lines.length === 1) this.#innerIndent = indent;
    if (indent === this.#innerIndent && recordList.test(bytes.toString('latin1'))) this.#lines = null;
    else this.#add(bytes);
    return [];
  }

  /** Flushes an unfinished object. */
  end(): readonly Piece[] {
    return this.#lines === null ? [] : this.#finish(false);
  }

  #begin(bytes: Buffer, indent: number): void {
    this.#lines = [bytes];
    this.#bytes = bytes.length;
    this.#indent = indent;
  }

  #add(bytes: Buffer): void {
    this.#bytes += bytes.length + 1;
    if (this.#bytes <= this.#bytesMax) this.#lines?.push(lineEnd, bytes);
  }

  #finish(complete: boolean): readonly Piece[] {
    const lines = this.#lines ?? [];
    this.#lines = null;
    return [pieceOf(lines, this.#bytes, this.#bytesMax, complete)];
  }
}

const lineEnd = Buffer.from('\n');
const space = 0x20;
const closeBrace = 0x7d;
const brackets: ReadonlySet<number | undefined> = new Set(Buffer.from('[]{}'));
/** LIMIT: enough for `}],` and some whitespace. A longer line is not just list brackets. */
const bracketsMax = 8;
