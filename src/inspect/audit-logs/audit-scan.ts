/**
 * Measures how far the lines of audit logs are out of time order, without parsing their JSON. An API server writes lines nearly in order,
 * and such files can be sorted in memory instead of on disk.
 */
import { open } from 'node:fs/promises';

/**
 * LIMIT: a log is sorted in memory only if no event is more than this many lines out of order, because that many events must be buffered. A
 * busy API server writes that many in about a second, and delays a line by far less.
 */
const reachMax = 4_096;
/** LIMIT: a block of this size fits a line with a 1 MiB ConfigMap as request and response. Logs with longer lines are sorted on disk. */
const blockBytes = 4 * 2 ** 20;

export interface FilePathAndSize {
  readonly path: string;
  /** The file's size in bytes. NaN for input that can be read only once, such as a pipe. */
  readonly size: number;
}

/**
 * Scans audit log files, and returns the largest number of lines by which an event must move back to be in time order. Only the first
 * `size` bytes of each file count. Null if that number is too large for sorting in memory, or if a line is not in the API server's own
 * format.
 */
export async function maxLinesOutOfTimeOrder(files: readonly FilePathAndSize[]): Promise<number | null> {
  if (!files.every(({ size }) => size > 0)) return null;
  const [times, block] = [new Disorder(), Buffer.allocUnsafe(blockBytes)];
  for (const file of files) {
    // A read error is ignored here, because it happens again when the audit log's events are read, and is reported then.
    if (!(await scan(file, block, times).catch(() => false))) return null;
  }
  return times.reach;
}

class Disorder {
  reach = 0;
  /** A ring buffer with an item for each recent audit event: the latest timestamp that was seen up to that event. */
  readonly #latest: string[] = [];
  #count = 0;

  /**
   * Takes the timestamp of the next audit event, and updates the largest number of lines by which an event is out of order. Equal
   * timestamps count as out of order, because sorting may swap such events. Returns false once that number is too large.
   */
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
/** Matches an audit timestamp together with its closing quote. The quote does not change how timestamps compare. */
const quotedTime = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z"$/;
const quotedTimeBytes = 28;

/**
 * Passes every `stageTimestamp` in the bytes to `times`, because a line may hold several events. The same key inside a logged object can
 * only make the log seem less sorted. Returns false if the log cannot be sorted in memory.
 */
function scanLines(bytes: Buffer, times: Disorder): boolean {
  let keyAt = bytes.indexOf(timeKey);
  for (let start = 0; start < bytes.length;) {
    const lineEnd = bytes.indexOf(lineFeed, start);
    const end = lineEnd === -1 ? bytes.length : lineEnd;
    if (bytes.toString('latin1', start, start + lineStart.length) !== lineStart) return false;
    // A line without a `stageTimestamp` rules out sorting in memory, unless it is the file's last line and is still being written.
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
