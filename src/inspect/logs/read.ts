/** Reads or follows lockwarden's records: from files, standard input, pod logs (`--cluster`) or the read API (`--live`). */
import { open, stat } from 'node:fs/promises';
import { mergePeriods } from '../../features/summary/coverage.ts';
import { Backoff } from '../../runtime/backoff.ts';
import { LockwardenError, messageOf, usageError } from '../../runtime/errors.ts';
import { inputFileName, readLogFile, streamLogAsUtf8 } from '../../text/input/files.ts';
import { emptyInputMessage } from '../../text/input/looks-like.ts';
import { countWithNoun } from '../../text/print/words.ts';
import type { LogCollector } from './collector.ts';
import { LogPeriods } from './periods.ts';
import { podLogSource } from './pod-logs.ts';
import {
  LogSession,
  type LogReaderIo,
  type LogSourceOptions,
  type ReplicaRef,
  type ReplicaSource,
} from './source.ts';
import { nullOnKubeError } from '../../kube-client/errors.ts';
import { liveSources } from './seams.ts';

/** LIMIT: how often a followed file is polled. Users do not notice this delay. */
const tailEveryMs = 250;
/** LIMIT: a new replica gets no requests until it is ready, which takes about this long. */
const findEveryMs = 5_000;
/** LIMIT: an excerpt of this length, as from `kubectl logs --since=1h`, usually has only lines about locks. */
const excerptMs = 3_600_000;

export class NoReplicasError extends LockwardenError {
  constructor(source: ReplicaSource) {
    super('StorageFailed', source.noReplicas);
  }
}

/**
 * Reads the existing records from the session's source into the collector.
 *
 * @throws LockwardenError if there is no log of lockwarden to read; KubeError
 */
export async function readLogs(session: LogSession, collector: LogCollector): Promise<void> {
  const { signal } = new AbortController();
  const source = await replicaSourceOf(session, collector);
  if (source) {
    const replicas = await source.find(signal);
    if (replicas.length === 0) throw new NoReplicasError(source);
    await source.read(replicas, signal);
  } else await readFiles(session, collector, signal);
  warnOfDamage(collector, session.io);
}

/**
 * Like `readLogs`, but passes records on as they are written, until `until` aborts. The summary's violations come first, as totals.
 * `NewestLogEntries` removes what they share with the logs.
 */
export async function followLogs(
  options: LogSourceOptions,
  io: LogReaderIo,
  collector: LogCollector,
  until: AbortSignal,
  { withSummary } = { withSummary: true },
): Promise<void> {
  const session = new LogSession(options, io);
  const source = await replicaSourceOf(session, collector);
  const followFile = (file: string) =>
    collector.addLog(streamLogAsUtf8(file, file === '-' ? io.stdin(until) : tail(file, io, until)));
  const followCluster = async (cluster: ReplicaSource): Promise<void> => {
    // An unreadable summary is no error: only the logs decide which times count as covered, so the report then claims nothing false.
    if (withSummary) await nullOnKubeError(cluster.readSummary(until));
    await followReplicas(cluster, io, until);
  };
  if (source) await followCluster(source).finally(() => session.close());
  else await Promise.all(filesOf(session).map(followFile));
  warnOfDamage(collector, io);
}

async function replicaSourceOf(session: LogSession, collector: LogCollector): Promise<ReplicaSource | null> {
  const [extra] = session.options.live ? await liveSources.load() : [];
  if (extra !== undefined) return extra.liveSource(session, collector);
  return session.options.cluster ? podLogSource(session, collector) : null;
}

function warnOfDamage({ lines, incompleteLines, repairedLines }: LogCollector, io: LogReaderIo): void {
  const share = `${incompleteLines} of ${countWithNoun(lines, 'line')}`;
  if (incompleteLines > 0) io.onCaveat(`${share} cut short or incomplete: those records are missing`);
  if (repairedLines > 0)
    io.onCaveat(
      `a collector has overwritten \`namespace\`, \`name\` or \`pod\` in ${countWithNoun(repairedLines, 'line')}: the lock is taken from the other keys if they name it, and the writer’s pod is not known`,
    );
}

function filesOf({ options: { files }, io }: LogSession): readonly string[] {
  if (files.indexOf('-') !== files.lastIndexOf('-')) throw usageError('give `-` once only');
  if (files.length > 0) return files;
  if (!io.stdinIsTerminal) return ['-'];
  throw usageError('there is no log to read: give files, `-` for standard input, or --cluster');
}

async function readFiles(session: LogSession, collector: LogCollector, signal: AbortSignal): Promise<void> {
  const { io } = session;
  const skipped: string[] = [];
  let hasLog = false;
  for (const file of filesOf(session)) {
    const name = inputFileName(file);
    const chunks = file === '-' ? io.stdin(signal) : readLogFile(file);
    const periods = new LogPeriods();
    const why = await collector.addLog(streamLogAsUtf8(file, chunks), { isRunning: false }, periods);
    warnOfExport(name, periods, io);
    if (why === null) hasLog = true;
    // Empty input is no error: a quiet day, a `grep` without a match and a replay without violations all produce it.
    else if (why === emptyInputMessage) io.onCaveat(`${name} is empty`);
    else skipped.push(`\`${name}\` holds nothing that lockwarden has logged: ${why}`);
  }
  collector.addUnexplainedThefts();
  if (skipped.length > 0 && !hasLog) throw new LockwardenError('StorageFailed', skipped.join('; '));
  for (const message of skipped) io.onCaveat(`left out: ${message}`);
}

function warnOfExport(name: string, { runs, mayBeFiltered }: LogPeriods, io: LogReaderIo): void {
  if (mergePeriods(runs).length > 1)
    io.onCaveat(
      `${name} has gaps between runs of lockwarden. If it mixes pods or is not sorted, export one file for each pod, oldest line first`,
    );
  // Without the level `info`, the report has a gap already.
  if (mayBeFiltered && runs.some((run) => run.levels.has('info') && run.toMs - run.fromMs > excerptMs))
    io.onCaveat(
      `${name} has only lines about locks. If it is filtered, it hides when lockwarden was down, so export all lines`,
    );
}

/** Follows a file like `tail -F`: starts again if it is replaced or truncated. */
async function* tail(path: string, io: LogReaderIo, signal: AbortSignal): AsyncGenerator<Buffer> {
  let file = await open(path);
  let position = 0;
  try {
    for (;;) {
      const { bytesRead, buffer } = await file.read({ buffer: Buffer.allocUnsafe(64 * 1024), position });
      if (bytesRead > 0) {
        position += bytesRead;
        yield buffer.subarray(0, bytesRead);
        continue;
      }
      await io.sleep(tailEveryMs, signal);
      if (signal.aborted) return;
      const [atPath, opened] = await Promise.all([stat(path).catch(() => null), file.stat()]);
      if (atPath && atPath.ino !== opened.ino && opened.size <= position) {
        await file.close();
        file = await open(path);
        position = 0;
      } else if (opened.size < position) position = 0;
    }
  } finally {
    await file.close();
  }
}

/** Follows each replica in a stream of its own, and picks up new ones. The first permanent error ends all streams. */
async function followReplicas(source: ReplicaSource, io: LogReaderIo, until: AbortSignal): Promise<void> {
  const failure = new AbortController();
  const signal = AbortSignal.any([until, failure.signal]);
  const streams = new Map<string, Promise<void>>();
  /** The replicas that were given up, and have not worked since. */
  const outages = new Map<string, { error: unknown; isReported?: true }>();
  /** Aborted when a replica is given up, so that the next search starts at once. */
  let dropped = new AbortController();
  let hasConnected = false;

  function fail(error: unknown): void {
    if (!signal.aborted) failure.abort(error);
  }

  async function follow(replica: ReplicaRef): Promise<void> {
    const backoff = new Backoff();
    const onProgress = (): void => {
      backoff.reset();
      hasConnected = true;
      outages.delete(replica.id);
    };
    let lastError: unknown;
    while (!signal.aborted && backoff.attempts < source.attemptsMax) {
      try {
        if ((await source.follow(replica, signal, onProgress)) === 'deleted') return;
      } catch (error) {
        lastError = error;
        if (!source.isTransient(error)) fail(error);
      }
      await io.sleep(backoff.nextMs(), signal);
    }
    if (signal.aborted) return;
    if (!outages.has(replica.id)) outages.set(replica.id, { error: lastError });
    streams.delete(replica.id);
    dropped.abort();
  }

  /**
   * If no replica has ever worked, the setup is wrong. Later outages only warn: even an untrusted certificate may be due to a rotation of
   * the CA, which each search reads again.
   */
  function reportOutages(replicas: readonly ReplicaRef[]): void {
    const down = replicas.flatMap(({ id }) => outages.get(id) ?? []);
    if (hasConnected)
      for (const outage of down.filter(({ isReported }) => !isReported)) {
        io.onCaveat(`still trying: ${messageOf(outage.error)}`);
        outage.isReported = true;
      }
    else if (down[0] && down.length === replicas.length) fail(down[0].error);
  }

  const backoff = new Backoff();
  while (!signal.aborted) {
    try {
      const replicas = await source.find(signal);
      reportOutages(replicas);
      for (const replica of replicas) if (!streams.has(replica.id)) streams.set(replica.id, follow(replica));
      if (streams.size === 0) fail(new NoReplicasError(source));
      backoff.reset();
      dropped = new AbortController();
      await io.sleep(findEveryMs, AbortSignal.any([signal, dropped.signal]));
    } catch (error) {
      // Without any stream, even a transient error fails the command, because the user would otherwise see nothing at all.
      if (streams.size === 0 || !source.isTransient(error)) fail(error);
      await io.sleep(backoff.nextMs(findEveryMs), signal);
    }
  }
  failure.signal.throwIfAborted();
  await Promise.all(streams.values());
}
