/** The one reader of audit logs. They may be rotated, exported in any order, or come from several API servers. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { LockwardenError, usageError } from '../../errors.ts';
import { inStorageOrder } from '../../history/audit-order.ts';
import {
  AuditReader,
  lockAndPodEvents,
  lockWrites,
  ReadCounts,
  writesIn,
  type EventFilter,
} from '../../history/audit-reader.ts';
import { caveatsOfAuditLog, leftOut, whyGateFails, whyUnusable } from '../../history/caveats.ts';
import type { History } from '../../history/history.ts';
import { nameOf, readLog, unreadable } from '../../input/files.ts';
import { piecesByChunk } from '../../input/log-pieces.ts';
import type { JsonObject } from '../../locks/json.ts';
import { printable } from '../../print/text.ts';
import type { Io } from '../io.ts';
import { Progress } from '../progress.ts';

/** LIMIT: about 80 events per read. */
const highWaterMark = 256 * 1024;

interface Bytes {
  read: number;
  readonly total: number;
}

/**
 * Passes the logged writes to `history`, in the order in which they were stored. So it does not matter how they are split across files,
 * or in which order they are given.
 *
 * @param onEvent also gets every request for a kind of lock, failed ones too, and writes to pods. A log without objects is then no error
 * @throws LockwardenError if the logs cannot be read, or contain nothing that can be judged
 */
export async function judgeAuditLogs(
  files: readonly string[],
  history: History,
  io: Io,
  onEvent?: (event: JsonObject) => void,
): Promise<ReadCounts> {
  const counts = new ReadCounts();
  const sizes = await Promise.all(files.map(sizeOf));
  const bytes = { read: 0, total: sizes.reduce((sum, size) => sum + size, 0) };
  const progress = new Progress(io.stderr, 'looking at locks');
  progress.begin(() => {
    return `${shareOf(bytes)}, ${counts.lines} lines, ${history.locks.size} locks, ${history.counts.writes} writes`;
  });
  const filter = onEvent === undefined ? lockWrites : lockAndPodEvents;
  let hasEvents = false;
  try {
    const events = auditEvents(files, io, { counts, filter, bytes });
    for await (const event of inStorageOrder(events, () => (counts.skipped.repeated += 1))) {
      hasEvents = true;
      onEvent?.(event);
      for (const write of writesIn(event, counts)) history.logged(write);
    }
  } finally {
    progress.end();
  }
  const why = onEvent !== undefined && hasEvents ? null : whyUnusable(counts, history);
  if (why !== null) throw unusable(files, why);
  return counts;
}

interface Reading {
  readonly counts: ReadCounts;
  readonly filter: EventFilter;
  readonly bytes?: Bytes;
}

/**
 * Yields the matching events of the files in batches, as an API server writes them, but in the order of the files.
 *
 * @throws LockwardenError if a file cannot be read, or if none is an audit log
 */
export async function* auditEvents(
  files: readonly string[],
  { stdin }: Pick<Io, 'stdin'>,
  { counts, filter, bytes = { read: 0, total: NaN } }: Reading,
): AsyncGenerator<readonly JsonObject[], void, void> {
  if (files.filter((file) => file === '-').length > 1) throw usageError('give `-` once only');
  const { wrongFiles } = counts;
  for (const file of files) {
    const reader = new AuditReader(counts, filter);
    const chunks = file === '-' ? stdin() : createReadStream(file, { highWaterMark });
    for await (const pieces of piecesByChunk(readLog(file, countBytes(chunks, bytes))))
      yield pieces.flatMap((piece) => reader.eventsIn(piece));
    const { whyNothing } = reader.format;
    if (whyNothing !== null) wrongFiles.push(`\`${nameOf(file)}\` holds no audit events: ${whyNothing}`);
  }
  if (wrongFiles.length === files.length) throw new LockwardenError('StorageFailed', wrongFiles.join('; '));
}

/** For commands whose exit code is a gate. @throws LockwardenError if no write was judged, or events were damaged */
export function refuseUnjudged(files: readonly string[], read: ReadCounts, history: History): void {
  const why = whyGateFails(read, history);
  if (why !== null) throw unusable(files, why);
}

/** Says on standard error which writes were left out. A table has the other caveats in it, so they are added for other formats. */
export function printLeftOut(read: ReadCounts, history: History, format: string, { stderr }: Io): void {
  const isTable = format === 'table' || format === 'wide';
  for (const line of [leftOut(read, history), ...(isTable ? [] : caveatsOfAuditLog(read, history))])
    if (line !== null) stderr.write(`lockwarden: ${printable(line)}\n`);
}

export function unusable(files: readonly string[], why: string): LockwardenError {
  const names = files.map((file) => `\`${nameOf(file)}\``).join(', ');
  return new LockwardenError('StorageFailed', `the audit log ${names} cannot be used: ${why}`);
}

/** NaN for standard input, whose size is unknown. */
async function sizeOf(file: string): Promise<number> {
  if (file === '-') return NaN;
  const { size } = await stat(file).catch((error: unknown) => {
    throw unreadable(file, error, 'StorageFailed');
  });
  return size;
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
