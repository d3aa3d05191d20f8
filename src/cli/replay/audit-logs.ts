/** Reads audit logs into a history in time order. The logs may be rotated, or come from several API servers. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { LockwardenError, usageError } from '../../errors.ts';
import type { LoggedWrite } from '../../history/audit-event.ts';
import { AuditReader, ReadCounts } from '../../history/audit-reader.ts';
import type { History } from '../../history/history.ts';
import { whyUnusable } from '../../history/limits.ts';
import { nameOf, readLog, unreadable } from '../../input/files.ts';
import { piecesByChunk } from '../../input/log-pieces.ts';
import type { Io } from '../io.ts';
import { Progress } from '../progress.ts';

/** LIMIT: all are open at once, and a process may have 1,024 files open; API servers keep ten logs each by default. */
const filesMax = 256;
/** LIMIT: about 80 events per read. 256 files need 64 MiB. */
const highWaterMark = 256 * 1024;

type Writes = AsyncGenerator<LoggedWrite, undefined, void>;

interface Bytes {
  read: number;
  readonly total: number;
}

/**
 * Passes the logged writes to `history`. Each file is read in its own order, and the files are merged by time. So it does not matter how
 * the writes are split across files, or in which order the files are given.
 *
 * @throws LockwardenError if the logs cannot be read, or contain nothing that can be judged
 */
export async function judgeAuditLogs(
  files: readonly string[],
  history: History,
  io: Io,
): Promise<ReadCounts> {
  if (files.length > filesMax)
    throw usageError(`give ${filesMax} files at most; concatenate them in time order (cat, zcat)`);
  if (files.filter((file) => file === '-').length > 1) throw usageError('give `-` once only');
  const counts = new ReadCounts();
  const logs = files.map((file) => ({ file, reader: new AuditReader(counts) }));
  const sizes = await Promise.all(files.map(sizeOf));
  const bytes = { read: 0, total: sizes.reduce((sum, size) => sum + size, 0) };
  const progress = new Progress(io.stderr, 'looking at locks');
  progress.begin(() => {
    return `${shareOf(bytes)}, ${counts.lines} lines, ${history.locks.size} locks, ${history.counts.writes} writes`;
  });
  try {
    const sources = logs.map(({ file, reader }) => writesIn(file, reader, bytes, io));
    for await (const write of mergeByTime(sources)) history.logged(write);
  } finally {
    progress.end();
  }

  const { wrongFiles } = counts;
  for (const { file, reader } of logs) {
    const { whyNothing } = reader.format;
    if (whyNothing !== null) wrongFiles.push(`\`${nameOf(file)}\` holds no audit events: ${whyNothing}`);
  }
  if (wrongFiles.length === files.length) throw new LockwardenError('StorageFailed', wrongFiles.join('; '));
  const why = whyUnusable(counts, history);
  if (why === null) return counts;
  const names = files.map((file) => `\`${nameOf(file)}\``).join(', ');
  throw new LockwardenError('StorageFailed', `the audit log ${names} cannot be used: ${why}`);
}

/** NaN for standard input, whose size is unknown. */
async function sizeOf(file: string): Promise<number> {
  if (file === '-') return NaN;
  const { size } = await stat(file).catch((error: unknown) => {
    throw unreadable(file, error, 'StorageFailed');
  });
  return size;
}

async function* writesIn(file: string, reader: AuditReader, bytes: Bytes, io: Io): Writes {
  const chunks = file === '-' ? io.stdin() : createReadStream(file, { highWaterMark });
  for await (const pieces of piecesByChunk(readLog(file, countBytes(chunks, bytes))))
    yield* pieces.flatMap((piece) => reader.read(piece));
}

async function* countBytes(chunks: AsyncIterable<Buffer>, bytes: Bytes): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    bytes.read += chunk.length;
    yield chunk;
  }
}

/** `512 of 1024 MiB (50 %)`. Compressed files count with their compressed size. */
function shareOf({ read, total }: Bytes): string {
  const mebibytes = (bytes: number): number => Math.round(bytes / 2 ** 20);
  if (Number.isNaN(total) || total === 0) return `${mebibytes(read)} MiB`;
  return `${mebibytes(read)} of ${mebibytes(total)} MiB (${Math.floor((100 * read) / total)} %)`;
}

async function* mergeByTime(sources: readonly Writes[]): Writes {
  const heads = [];
  for (const source of sources) heads.push({ source, write: (await source.next()).value });
  const timeOf = (write: LoggedWrite | undefined): number => write?.storedAt ?? Infinity;
  for (;;) {
    const earliest = heads.reduce((a, b) => (timeOf(b.write) < timeOf(a.write) ? b : a));
    if (earliest.write === undefined) return;
    yield earliest.write;
    earliest.write = (await earliest.source.next()).value;
  }
}
