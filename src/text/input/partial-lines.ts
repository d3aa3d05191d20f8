/** Joins the lines that a container runtime has cut into parts. It marks the last part with `F`, and the others with `P`. */
import { PieceBuffer, type LogPiece } from './piece.ts';

/**
 * How much of a line is searched for the runtime's header.
 * LIMIT: fits a header of syslog before that of the runtime.
 */
const headerMax = 512;
const header = /^[^{]*?\d\d:\d\d:\d\d\S* (stdout|stderr) ([PF])(?: |$)/;
const openingBrace = 0x7b;
const partMark = Buffer.from(' P ');

/** Passes the pieces of a log on to `emit`, with the parts of each cut line joined. */
export class PartialLines {
  readonly #bytesMax: number;
  readonly #emit: (piece: LogPiece) => void;
  /** The unfinished lines by stream, because a line of one may come between the parts of the other. */
  readonly #begun = new Map<string, PieceBuffer>();

  constructor(bytesMax: number, emit: (piece: LogPiece) => void) {
    this.#bytesMax = bytesMax;
    this.#emit = emit;
  }

  push(piece: LogPiece): void {
    const mayBePart = 'bytes' in piece && this.#mayBePart(piece.bytes);
    const found = mayBePart && header.exec(piece.bytes.toString('latin1', 0, headerMax));
    if (mayBePart && found) this.#addPart(piece.bytes, piece.complete, found);
    else this.#emit(piece);
  }

  /** Adds a part to its line, and emits the line after the last. A joined line keeps the header of its first part. */
  #addPart(part: Buffer, complete: boolean, [prefix, stream = '', mark]: RegExpExecArray): void {
    const line = this.#begun.get(stream) ?? new PieceBuffer(this.#bytesMax);
    line.add(part.subarray(line.length > 0 ? prefix.length : 0));
    if (mark === 'P') this.#begun.set(stream, line);
    else {
      this.#begun.delete(stream);
      this.#emit(line.take(complete));
    }
  }

  end(): void {
    for (const line of this.#begun.values()) this.#emit(line.take(false));
  }

  /** Whether a line may be a part. This cheap test spares most lines the search for a header. */
  #mayBePart(line: Buffer): boolean {
    return line[0] !== openingBrace && (this.#begun.size > 0 || line.includes(partMark));
  }
}
