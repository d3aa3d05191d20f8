/** A part of a log that is parsed as a whole. */

/**
 * A line without its line ending, or a JSON object. `complete`: its end was seen. The content of a piece that is too long is
 * discarded.
 */
export type LogLineOrJsonObject =
  { readonly bytes: Buffer; readonly complete: boolean } | { readonly tooLong: true };

/** Collects the bytes of one piece after another. */
export class LineOrObjectByteBuffer {
  /** The length of the current piece, including bytes that were discarded. */
  length = 0;
  readonly #bytesMax: number;
  #parts: Buffer[] = [];

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  add(bytes: Buffer): void {
    this.length += bytes.length;
    if (this.length > this.#bytesMax) this.#parts = [];
    else if (bytes.length > 0) this.#parts.push(bytes);
  }

  take(complete: boolean): LogLineOrJsonObject {
    const isTooLong = this.length > this.#bytesMax;
    const bytes = this.takeBytes();
    return isTooLong ? { tooLong: true } : { bytes, complete };
  }

  takeBytes(): Buffer {
    const parts = this.#parts;
    this.#parts = [];
    this.length = 0;
    return (parts.length === 1 ? parts[0] : undefined) ?? Buffer.concat(parts);
  }
}
