/** Decides when to give up on a log that has no records. A small compressed file can unpack to gigabytes of one line, or of empty ones. */
import { LockwardenError } from '../../runtime/errors.ts';
import { longLinesMessage } from './looks-like.ts';
import type { LogPiece } from './piece.ts';

/** LIMIT: a few lines that are too long are skipped, and the rest of the log is read. Passing over this much takes under a second. */
export const recordlessBytesMax = 100 * 2 ** 20;
/** LIMIT: more than the lines of the longest record, even if it is indented JSON. */
export const recordlessLinesMax = 2_000_000;
/** LIMIT: a record has a time and a message, so none is shorter. */
export const recordBytesMin = 16;

interface Chunk {
  readonly bytes: number;
  readonly lines: number;
  /** The pieces that end in the chunk. */
  readonly pieces: readonly LogPiece[];
}

/** Counts the input since the last piece that had the length of a record. */
export class RecordlessInput {
  #bytes = 0;
  #lines = 0;

  /** Counts a chunk. Returns the error to end with, or null to go on. */
  count({ bytes, lines, pieces }: Chunk): LockwardenError | null {
    const hasRecord = pieces.some((piece) => 'bytes' in piece && piece.bytes.length >= recordBytesMin);
    this.#bytes = hasRecord ? 0 : this.#bytes + bytes;
    this.#lines = hasRecord ? 0 : this.#lines + lines;
    if (this.#lines > recordlessLinesMax)
      return new LockwardenError(
        'StorageFailed',
        'it has more than 2,000,000 lines in a row that are too short for a record; check which file it is',
      );
    if (this.#bytes > recordlessBytesMax)
      return new LockwardenError('StorageFailed', `for 100 MiB, ${longLinesMessage}`);
    return null;
  }
}
