/**
 * Finds out how far the lines of audit logs are from the order of time, without parsing them. An API server writes them nearly in order,
 * and such files need not be sorted on disk.
 */
import { open } from 'node:fs/promises';

/** LIMIT: that many events are held in memory. A busy API server writes them in about a second, and delays a line by far less. */
const reachMax = 4_096;
/** LIMIT: a line may hold a ConfigMap of a mebibyte twice. A file with a longer line is sorted on disk. */
const blockBytes = 4 * 2 ** 20;

export interface FilePathAndSize {
  readonly path: string;
  /** The size in bytes; NaN for what can be read only once, such as a pipe. */
  readonly size: number;
}

/**
 * The most lines that an event may have to be moved back by, in the first `size` bytes of each file. Null if that is too many, or if a line
 * is not in the API server's own layout.
 */
export async function maxLinesOutOfTimeOrder(files: readonly FilePathAndSize[]): Promise<number | null> {
  if (!files.every(({ size }) => size > 0)) return null;
  const [times, block] = [new Disorder(), Buffer.allocUnsafe(blockBytes)];
  for (const file of files) {
    // The reader meets the same error, and explains it.
    if (!(await scan(file, block, times).catch(() => false))) return null;
  }
  return times.reach;
}

class Disorder {
  reach = 0;
  /** A ring with the latest time up to each event. */
  readonly #latest: string[] = [];
  #count = 0;

  /** Events with equal times may change places too. Returns whether the reach is still within its limit. */
  add(time: string): boolean {
    while (this.reach < reachMax && this.#latestBefore(this.reach) >= time) this.reach += 1;
    const latest = this.#latestBefore(0);
    this.#latest[this.#count % reachMax] = time > latest ? time : latest;
    this.#count += 1;
    return this.reach < reachMax;
  }

  #latestBefore(events: number): string {
    return events < this.#count ? (this.#latest[(this.#count - 1 - events) % reachMax] ?? '') : '';
  }
}

async function scan({ path, size }: FilePathAndSize, block: Buffer, times: Disorder): Promise<boolean> {
  const handle = await open(path);
  try {
    for (let position = 0; position < size;) {
      const { bytesRead } = await handle.read(block, 0, Math.min(blockBytes, size - position), position);
      const bytes = block.subarray(0, bytesRead);
      const end = position + bytesRead === size ? bytesRead : bytes.lastIndexOf(lineFeed) + 1;
      if (end === 0 || !scanLines(bytes.subarray(0, end), times)) return false;
      position += end;
    }
    return true;
  } finally {
    await handle.close();
  }
}

const [lineFeed, closingBrace] = [0x0a, 0x7d];
const lineStart = '{"kind":"Event","apiVersion":"audit.k8s.io/v1",';
const timeKey = Buffer.from('stageTimestamp":"');
/** Matches a time with its closing quote, which does not change the sort order. */
const quotedTime = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z"$/;
const quotedTimeBytes = 28;

/** Takes every time in a line, because it may hold several events. One that a client has put into its object can only raise the reach. */
function scanLines(bytes: Buffer, times: Disorder): boolean {
  let keyAt = bytes.indexOf(timeKey);
  for (let start = 0; start < bytes.length;) {
    const lineEnd = bytes.indexOf(lineFeed, start);
    const end = lineEnd === -1 ? bytes.length : lineEnd;
    if (bytes.toString('latin1', start, start + lineStart.length) !== lineStart) return false;
    // Only a last line that is still being written may lack its time.
    if (keyAt === -1 || keyAt > end) return lineEnd === -1 && bytes.at(-1) !== closingBrace;
    while (keyAt !== -1 && keyAt < end) {
      const timeAt = keyAt + timeKey.length;
      const time = bytes.toString('latin1', timeAt, timeAt + quotedTimeBytes);
      if (!quotedTime.test(time) || !times.add(time)) return false;
      keyAt = bytes.indexOf(timeKey, timeAt);
    }
    start = end + 1;
  }
  return true;
}
