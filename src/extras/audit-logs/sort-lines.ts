/** Sorts more lines than fit into memory: a merge sort with compressed runs in one temporary file. */
import { randomUUID } from 'node:crypto';
import { open, unlink, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { LockwardenError, messageOf } from '../../runtime/errors.ts';

/** LIMIT: this many characters are sorted in memory, so that an audit log with up to 5,000 writes to locks needs no temporary file. */
const runLengthDefault = 16 * 2 ** 20;
/**
 * LIMIT: the merge keeps one block in memory for each run that overlaps the current line. Few runs overlap if the log is sorted, reversed
 * or joined from sorted parts. For shuffled lines all do, and the merge then holds a 256th of the input.
 */
const blocksPerRun = 256;

/** Sorted lines in the temporary file, as compressed blocks that each start with their length. */
interface Run {
  readonly first: string;
  readonly start: number;
  readonly end: number;
}

/**
 * Sorts any number of lines, and yields them in batches. The lines must not contain line feeds.
 * @throws LockwardenError `StorageFailed` if a temporary file is needed and cannot be used
 */
export async function* sortLines(
  batches: AsyncIterable<readonly string[]>,
  runLength = runLengthDefault,
): AsyncGenerator<readonly string[], void, void> {
  await using file = new RunFile(runLength / blocksPerRun);
  let lines = [] as string[];
  let length = 0;
  for await (const batch of batches) {
    for (const line of batch) {
      lines.push(line);
      length += line.length;
    }
    if (length < runLength) continue;
    await file.write(lines.sort());
    lines = [];
    length = 0;
  }
  if (file.runs.length === 0) yield lines.sort();
  else {
    await file.write(lines.splice(0).sort());
    yield* merge(file);
  }
}

/**
 * Sorts lines of which none is more than `reach` positions later than its sorted place. It needs no temporary file, and yields while it
 * still reads.
 * @throws LockwardenError `StorageFailed` if a line is later than that
 */
export async function* sortNearlySorted(
  batches: AsyncIterable<readonly string[]>,
  reach: number,
): AsyncGenerator<readonly string[], void, void> {
  let held: string[] = [];
  let lastYielded = '';
  for await (const batch of batches) {
    const lines = held.concat(batch).sort();
    if ((lines[0] ?? lastYielded) < lastYielded) throw new LockwardenError('StorageFailed', changedWhileRead);
    held = lines.splice(Math.max(0, lines.length - reach));
    lastYielded = lines.at(-1) ?? lastYielded;
    yield lines;
  }
  yield held;
}

const changedWhileRead =
  'the log was replaced or rotated while it was read; try again, or give it on standard input';

async function* merge(file: RunFile): AsyncGenerator<readonly string[], void, void> {
  // One head for each run. `lines` are the unread lines of its current block, in descending order, and `line` is a lower bound for all its
  // unread lines.
  const heads = file.runs.map((run) => ({ line: run.first, lines: [] as string[], blocks: file.read(run) }));
  // The smallest line is last, where removing and reinserting a head is cheap.
  heads.sort((a, b) => (a.line < b.line ? 1 : -1));
  const merged: string[] = [];
  for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
    const taken = head.lines.pop();
    if (taken !== undefined) merged.push(taken);
    if (head.lines.length === 0) {
      yield merged.splice(0);
      head.lines = (await head.blocks.next()).value?.reverse() ?? [];
    }
    const next = head.lines.at(-1);
    if (next === undefined) continue;
    head.line = next;
    heads.splice(heads.findLastIndex(({ line }) => line >= next) + 1, 0, head);
  }
}

const fastest = { params: { [constants.ZSTD_c_compressionLevel]: 1 } };
const headerBytes = 4;
/** LIMIT: only this much of each run's first line stays in memory. That is safe because a prefix never sorts after its whole line. */
const firstMax = 128;

class RunFile {
  readonly runs: Run[] = [];
  readonly #blockLength: number;
  #handle: FileHandle | null = null;

  constructor(blockLength: number) {
    this.#blockLength = Math.ceil(blockLength);
  }

  async write(sorted: readonly string[]): Promise<void> {
    if (sorted[0] === undefined) return;
    const parts: Buffer[] = [];
    let from = 0;
    let length = 0;
    for (const [index, line] of sorted.entries()) {
      length += line.length;
      if (length < this.#blockLength && index < sorted.length - 1) continue;
      const block = zstdCompressSync(sorted.slice(from, index + 1).join('\n'), fastest);
      const header = Buffer.alloc(headerBytes);
      header.writeUInt32BE(block.length);
      parts.push(header, block);
      from = index + 1;
      length = 0;
    }
    const bytes = Buffer.concat(parts);
    await this.#use((handle) => handle.appendFile(bytes));
    const start = this.runs.at(-1)?.end ?? 0;
    // Cloned, because in V8 a slice keeps the whole string in memory.
    this.runs.push({
      first: structuredClone(sorted[0].slice(0, firstMax)),
      start,
      end: start + bytes.length,
    });
  }

  async *read({ start, end }: Run): AsyncGenerator<string[], undefined, void> {
    let length = (await this.#bytesAt(start, headerBytes)).readUInt32BE();
    for (let position = start + headerBytes; position < end;) {
      // Fetches the length of the next block too, which saves a second read.
      const bytes = await this.#bytesAt(position, length + headerBytes);
      const block = bytes.subarray(0, length);
      position += bytes.length;
      length = bytes.readUInt32BE(length);
      yield zstdDecompressSync(block, { chunkSize: 2 * this.#blockLength + 64 })
        .toString()
        .split('\n');
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#handle?.close();
  }

  async #bytesAt(position: number, length: number): Promise<Buffer> {
    return (await this.#use((handle) => handle.read(Buffer.alloc(length), 0, length, position))).buffer;
  }

  async #use<Result>(action: (handle: FileHandle) => Promise<Result>): Promise<Result> {
    try {
      if (this.#handle === null) {
        const path = join(tmpdir(), `lockwarden-${randomUUID()}`);
        this.#handle = await open(path, 'ax+', 0o600);
        // Unlinked at once, so that the file disappears with the process, even after a crash.
        await unlink(path);
      }
      return await action(this.#handle);
    } catch (cause) {
      const message = `the log is too large to sort in memory, and \`${tmpdir()}\` cannot be used (${messageOf(cause)}); set TMPDIR to a folder with free space`;
      throw new LockwardenError('StorageFailed', message, { cause });
    }
  }
}
