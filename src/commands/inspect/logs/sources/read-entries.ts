/** Reads or follows lockwarden's log records, from files, standard input or the replicas of a cluster. */
import { createReadStream } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { LockwardenError, usageError } from '../../../../runtime/errors.ts';
import { displayNameOfInputFile, streamLogAsUtf8 } from '../../../../text/input/files.ts';
import { emptyInputMessage } from '../../../../text/input/looks-like.ts';
import type { LogSourceOptions, LogReaderIo } from './options.ts';
import type { LogEntryCollector } from './collector.ts';
import { ReplicaPodLogs } from './pod-logs.ts';
import { createReadApiRejectionSource } from './read-api.ts';
import { LazyClusterConnection, readOrFollowReplicaLogs } from './replicas.ts';

/** LIMIT: how often a followed log file is polled for new lines. Users do not notice this delay. */
const tailEveryMs = 250;
const chunkBytes = 64 * 1024;

/** @throws LockwardenError if the user has given more than one of log files, --cluster and --live */
export function validateLogSourceFlags({ live = false, cluster, files }: LogSourceOptions): void {
  if (live && (cluster || files.length > 0))
    throw usageError('--live reads no logs: give neither files nor --cluster');
  if (cluster && files.length > 0) throw usageError('give files or --cluster, not both');
}

/**
 * Passes each record of the selected logs to the collector. If `until` is given, keeps following the logs until that signal aborts.
 *
 * @throws LockwardenError if there is no lockwarden log to read; KubeError if a request to the cluster fails
 */
export async function readLogEntries(
  cluster: LazyClusterConnection,
  sources: LogSourceOptions,
  io: LogReaderIo,
  collector: LogEntryCollector,
  until?: AbortSignal,
): Promise<void> {
  if (sources.live === true)
    await readOrFollowReplicaLogs(createReadApiRejectionSource(cluster, sources, io, collector), io, until);
  else if (sources.cluster)
    await readOrFollowReplicaLogs(new ReplicaPodLogs(cluster, sources, io, collector), io, until);
  else if (until === undefined) await readFiles(filesOf(sources, io), io, collector);
  else {
    const logs = filesOf(sources, io).map((file) =>
      streamLogAsUtf8(file, file === '-' ? io.stdin(until) : tail(file, io, until)),
    );
    await Promise.all(logs.map((log) => collector.addLog(log)));
  }
  if (collector.caveat !== null) io.onCaveat(collector.caveat);
}

/** Validates the log options, and passes log records to the collector as they are written, until `until` aborts. */
export async function followLogEntries(
  sources: LogSourceOptions,
  io: LogReaderIo,
  collector: LogEntryCollector,
  until: AbortSignal,
): Promise<void> {
  validateLogSourceFlags(sources);
  const cluster = new LazyClusterConnection(sources);
  await readLogEntries(cluster, sources, io, collector, until).finally(() => cluster.close());
}

function filesOf({ files }: LogSourceOptions, { stdinIsTerminal }: LogReaderIo): readonly string[] {
  if (files.filter((file) => file === '-').length > 1) throw usageError('give `-` once only');
  if (files.length > 0) return files;
  if (!stdinIsTerminal) return ['-'];
  throw usageError('there is no log to read: give files, `-` for standard input, or --cluster');
}

async function readFiles(
  files: readonly string[],
  io: LogReaderIo,
  collector: LogEntryCollector,
): Promise<void> {
  const skipped: string[] = [];
  let empty = 0;
  for (const file of files) {
    const chunks = file === '-' ? io.stdin(new AbortController().signal) : createReadStream(file);
    const why = await collector.addLog(streamLogAsUtf8(file, chunks));
    // Empty input is no error: a quiet day, a `grep` without a match and a replay without violations all produce it.
    if (why === emptyInputMessage) {
      empty += 1;
      io.onCaveat(`${displayNameOfInputFile(file)} is empty`);
    } else if (why !== null)
      skipped.push(`\`${displayNameOfInputFile(file)}\` holds nothing that lockwarden has logged: ${why}`);
  }
  if (skipped.length > 0 && skipped.length + empty === files.length)
    throw new LockwardenError('StorageFailed', skipped.join('; '));
  for (const message of skipped) io.onCaveat(`left out: ${message}`);
}

/** Follows a file like `tail -F`. Starts from the beginning again if the file is replaced or truncated. */
async function* tail(path: string, io: LogReaderIo, signal: AbortSignal): AsyncGenerator<Buffer> {
  let file = await open(path);
  let position = 0;
  try {
    for (;;) {
      const { bytesRead, buffer } = await file.read(Buffer.allocUnsafe(chunkBytes), 0, chunkBytes, position);
      if (bytesRead > 0) {
        position += bytesRead;
        yield buffer.subarray(0, bytesRead);
        continue;
      }
      await io.sleep(tailEveryMs, signal);
      if (signal.aborted) return;
      const [atPath, opened] = await Promise.all([stat(path).catch(() => null), file.stat()]);
      if (atPath !== null && atPath.ino !== opened.ino && opened.size <= position) {
        await file.close();
        file = await open(path);
        position = 0;
      } else if (opened.size < position) position = 0;
    }
  } finally {
    await file.close();
  }
}
