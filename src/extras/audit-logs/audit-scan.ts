/**
 * Measures the *reach* of audit logs, without parsing their JSON: the most lines by which an event is out of time order. An API server
 * writes nearly in order, and such files can be sorted in memory instead of on disk.
 */
import { open } from 'node:fs/promises';

/** LIMIT: as many events must be buffered. A busy API server writes that many in about a second, and delays a line by far less. */
const reachMax = 4_096;
/** LIMIT: fits a line with a 1 MiB ConfigMap as request and response. Logs with longer lines are sorted on disk. */
const blockBytes = 4 * 2 ** 20;

export interface SizedFile {
  readonly path: string;
  /** In bytes. NaN for input that can be read only once, such as a pipe. */
  readonly size: number;
}

/**
 * Measures the reach of the files, read one after another. Only the first `size` bytes of each file count. Null if the reach is too large,
 * or a line is not in the API server's own format.
 */
export async function measureDisorder(files: readonly SizedFile[]): Promise<number | null> {
  if (!files.every(({ size }) => size > 0)) return null;
  const times = new Disorder();
  const block = Buffer.allocUnsafe(blockBytes);
  for (const file of files) {
    // A read error happens again when the events are read, and is reported then.
    if (!(await scan(file, block, times).catch(() => false))) return null;
  }
  return times.reach;
}

class Disorder {
  reach = 0;
  /** A ring buffer. For each recent event, it has the latest timestamp among that event and all before it. */
  readonly #latest: string[] = [];
  #count = 0;

  /**
   * Adds the next event's timestamp. Equal timestamps count as out of order, because sorting may swap them. Returns false once the reach is
   * too large.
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

async function scan({ path, size }: SizedFile, block: Buffer, times: Disorder): Promise<boolean> {
  await using handle = await open(path);
  for (let position = 0; position < size;) {
    const { bytesRead } = await handle.read(block, 0, Math.min(blockBytes, size - position), position);
    const bytes = block.subarray(0, bytesRead);
    const end = position + bytesRead === size ? bytesRead : bytes.lastIndexOf(lineFeed) + 1;
    if (end === 0 || !scanLines(bytes.subarray(0, end), times)) return false;
    position += end;
  }
  return true;
}

const lineFeed = 0x0a;
const closingBrace = 0x7d;
const lineStart = '{"kind":"Event","apiVersion":"audit.k8s.io/v1",';
const timeKey = Buffer.from('stageTimestamp":"');
/** Matches a timestamp with its closing quote, which does not change how timestamps compare. */
const quotedTime = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z"$/;
const quotedTimeBytes = 28;

/**
 * Adds every `stageTimestamp`, because a line may hold several events. The same key inside a logged object can only make the log seem less
 * sorted. Returns false if the log cannot be sorted in memory.
 */
function scanLines(bytes: Buffer, times: Disorder): boolean {
  let keyAt = bytes.indexOf(timeKey);
  for (let start = 0; start < bytes.length;) {
    const lineEnd = bytes.indexOf(lineFeed, start);
    const end = lineEnd === -1 ? bytes.length : lineEnd;
    if (bytes.toString('latin1', start, start + lineStart.length) !== lineStart) return false;
    // Only a last line that is still being written may lack the timestamp.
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
