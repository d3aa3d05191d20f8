/** All commands read audit logs here. The logs may be rotated, exported in any order, or come from several API servers. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { LockwardenError, usageError } from '../../runtime/errors.ts';
import { inputFileName, streamLogAsUtf8, unreadableFileError } from '../../text/input/files.ts';
import { splitLog } from '../../text/input/log-pieces.ts';
import { isWriteVerb } from './audit-event.ts';
import { filterFieldsOf, type AuditEventFilter } from './audit-filters.ts';
import { sortAuditEvents, UnparsedAuditLine, type AuditEntry } from './audit-order.ts';
import { AuditFileReader, AuditLogCounts } from './audit-reader.ts';
import { measureDisorder, type SizedFile } from './audit-scan.ts';
import type { AuditEvent } from './audit-check.ts';

/** LIMIT: about 500 events. Smaller reads are slower, and larger ones gain nothing. */
const highWaterMark = 2 ** 20;
/**
 * LIMIT: the writes to Leases that are sampled for `onMetadataOnly`. They include every Lease of a small cluster, whose namespaces may have
 * different audit levels.
 */
const sampleSize = 500;

export interface AuditLogSource {
  /** The paths of the logs. `-` is standard input. */
  readonly files: readonly string[];
  readonly stdin: () => AsyncIterable<Buffer>;
  readonly progress?: { begin(describe: () => string): void; end(): void };
  /** Called once if the first writes to Leases all have the level Metadata, to warn early that the log lacks objects. */
  readonly onMetadataOnly?: () => void;
}

/**
 * Passes on the matching events in the API server's own format, and in the order in which their writes were stored.
 *
 * @throws LockwardenError if a file cannot be read, or if none is an audit log
 */
export async function readAuditLogs(
  source: AuditLogSource,
  filter: AuditEventFilter,
  onEvent: (event: AuditEvent) => void,
  counts = new AuditLogCounts(),
): Promise<AuditLogCounts> {
  const reading = await ReadProgress.begin(source);
  const sortedLineReader = new AuditFileReader(counts, filter);
  try {
    // If the files are nearly in order, their events are sorted while they are read. Otherwise `reach` is null.
    const reach = await measureDisorder(reading.files);
    reading.isStreamed = reach !== null;
    await sortAuditEvents(entriesOf(source, reading, counts, filter), reach, {
      parse: (text, lineNumber) => sortedLineReader.eventsInLine(text, lineNumber),
      onRepeated: () => (counts.skipped.repeated += 1),
      onEvent: (event) => {
        reading.checked += 1;
        onEvent(event);
      },
    });
  } finally {
    source.progress?.end();
  }
  return counts;
}

export function unusableLogError(files: readonly string[], why: string): LockwardenError {
  const names = files.map((file) => `\`${inputFileName(file)}\``).join(', ');
  return new LockwardenError('StorageFailed', `the audit log ${names} cannot be used: ${why}`);
}

async function* entriesOf(
  { files, stdin, onMetadataOnly }: AuditLogSource,
  reading: ReadProgress,
  counts: AuditLogCounts,
  filter: AuditEventFilter,
): AsyncGenerator<readonly AuditEntry[], void, void> {
  const { wrongFiles } = counts;
  const levels: string[] = [];
  for (const { path: file, size } of reading.files) {
    const reader = new AuditFileReader(counts, filter);
    // Lines that were added after the order was measured may be in any order.
    const end = reading.isStreamed ? size - 1 : Infinity;
    const chunks = file === '-' ? stdin() : createReadStream(file, { highWaterMark, end });
    for await (const pieces of splitLog(streamLogAsUtf8(file, reading.counted(chunks)))) {
      const entries: AuditEntry[] = [];
      for (const piece of pieces) for (const entry of reader.entriesIn(piece)) entries.push(entry);
      reading.found += entries.length;
      if (levels.length < sampleSize) {
        levels.push(...entries.flatMap(levelOfLeaseWrite).slice(0, sampleSize));
        if (levels.length >= sampleSize && levels.every((level) => level === 'Metadata')) onMetadataOnly?.();
      }
      yield entries;
    }
    const { whyNothing } = reader.format;
    if (whyNothing !== null)
      wrongFiles.push(`\`${inputFileName(file)}\` holds no audit events: ${whyNothing}`);
  }
  if (wrongFiles.length === files.length) throw new LockwardenError('StorageFailed', wrongFiles.join('; '));
}

function levelOfLeaseWrite(entry: AuditEntry): readonly string[] {
  const { resource, verb, level } =
    entry instanceof UnparsedAuditLine ? entry.outline : { ...filterFieldsOf(entry), level: entry.level };
  return resource === 'leases' && isWriteVerb(verb) ? [level] : [];
}

/**
 * Tracks the progress. A full sort has two phases: all files are read first, because the last may be the oldest, and then the events are
 * checked.
 */
class ReadProgress {
  readonly files: readonly SizedFile[];
  isStreamed = false;
  found = 0;
  checked = 0;
  #bytes = 0;
  readonly #bytesTotal: number;

  private constructor(files: readonly SizedFile[]) {
    this.files = files;
    this.#bytesTotal = files.reduce((sum, { size }) => sum + size, 0);
  }

  static async begin({ files, progress }: AuditLogSource): Promise<ReadProgress> {
    if (files.filter((file) => file === '-').length > 1) throw usageError('give `-` once only');
    const reading = new ReadProgress(
      await Promise.all(files.map(async (path) => ({ path, size: await sizeOf(path) }))),
    );
    progress?.begin(() => reading.#describe());
    return reading;
  }

  async *counted(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      this.#bytes += chunk.length;
      yield chunk;
    }
  }

  /** Words the progress. Of a compressed file, the compressed bytes are counted. */
  #describe(): string {
    const share = (part: number, whole: number): string => `(${Math.floor((100 * part) / whole)} %)`;
    if (this.checked > 0 && !this.isStreamed)
      return `checked ${this.checked} of ${this.found} events ${share(this.checked, this.found)}`;
    const [read, total] = [this.#bytes, this.#bytesTotal].map((bytes) => Math.round(bytes / 2 ** 20));
    if (Number.isNaN(this.#bytesTotal) || this.#bytesTotal === 0) return `read ${String(read)} MiB`;
    return `read ${String(read)} of ${String(total)} MiB ${share(this.#bytes, this.#bytesTotal)}`;
  }
}

/** A file's size in bytes. NaN for standard input and pipes. */
async function sizeOf(file: string): Promise<number> {
  if (file === '-') return NaN;
  const found = await stat(file).catch((error: unknown) => {
    throw unreadableFileError(file, error, 'StorageFailed');
  });
  return found.isFile() ? found.size : NaN;
}
