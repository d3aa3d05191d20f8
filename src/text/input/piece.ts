/** The unit in which logs are parsed, a line or a JSON object, and a size-limited buffer that collects its bytes. */

/**
 * One unit of a log to parse: a line without its line ending, or a JSON object. `complete` is false if the input broke off before its end.
 * Of a unit that exceeds the size limit, only the flag `tooLong` is kept.
 */
export type LogLineOrJsonObject =
  { readonly bytes: Buffer; readonly complete: boolean } | { readonly tooLong: true };

/** Collects the bytes of one log line or JSON object at a time, and discards them if they exceed a size limit. */
export class LineOrObjectByteBuffer {
  /** The size of the current log line or JSON object, including the bytes that were discarded for exceeding the limit. */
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
