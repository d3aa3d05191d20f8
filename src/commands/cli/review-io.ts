/** The options and I/O that `lockwarden review` shares with other commands that read logs. */
import { parseNamespace } from '../../webhook/replica/config.ts';
import type { AskedPeriod } from '../../inspect/logs/asked-period.ts';
import {
  readsCluster,
  requireOneSource,
  type LogSourceOptions,
  type LogReaderIo,
} from '../../inspect/logs/source.ts';
import { printable } from '../../text/print/text.ts';
import { readClusterClock } from './cluster-clock.ts';
import type { CommandIo } from './io.ts';
import { localTimeZone } from './local-time-zone.ts';
import { ownNamespaceOf } from './own-namespace.ts';
import { parsePeriod, type PeriodFlags } from './period.ts';

/** Where rejections are read from: log files, pod logs, or the read API. */
export interface SourceFlags extends Omit<LogSourceOptions, 'period'>, PeriodFlags {}

type PeriodIo = Pick<CommandIo, 'clock' | 'stderr'>;

/**
 * Reads `--since` and `--until`. It says on standard error how it has understood dates and times, so that users see that with every format.
 * @throws LockwardenError
 */
export function askedPeriodOf(flags: PeriodFlags, { clock, stderr }: PeriodIo): AskedPeriod {
  const { period, note } = parsePeriod(flags, { nowMs: clock.wallMs(), zone: localTimeZone() });
  if (note !== null) stderr.write(`lockwarden: ${note}\n`);
  return period;
}

/**
 * Turns the flags into the options for reading logs, without contacting a cluster.
 *
 * @throws LockwardenError for an invalid namespace, period or source
 */
export function logSourcesOf({ since, until, ...options }: SourceFlags, io: PeriodIo): LogSourceOptions {
  const namespace = options.namespace === undefined ? undefined : parseNamespace(options.namespace);
  const lockwardenNamespace = parseNamespace(options.lockwardenNamespace);
  const { period } = parsePeriod({ since, until }, { nowMs: io.clock.wallMs(), zone: localTimeZone() });
  const sources = { ...options, namespace, lockwardenNamespace, period };
  requireOneSource(sources);
  return sources;
}

/**
 * Finds lockwarden's namespace, and counts the period by the cluster's clock. That may contact the cluster, so call it after a command's
 * other checks.
 */
export async function resolveInCluster(
  given: LogSourceOptions,
  flags: PeriodFlags,
  io: PeriodIo,
): Promise<LogSourceOptions> {
  const sources = { ...given, lockwardenNamespace: await ownNamespaceOf(given, given.lockwardenNamespace) };
  const needsClock = readsCluster(sources) && (flags.since ?? flags.until) !== undefined;
  const clock = needsClock ? await readClusterClock(sources, io.clock) : io.clock;
  return { ...sources, period: askedPeriodOf(flags, { ...io, clock }) };
}

/** `logSourcesOf` and then `resolveInCluster`, for a command that checks nothing between them. */
export async function locateLogSources(flags: SourceFlags, io: PeriodIo): Promise<LogSourceOptions> {
  return resolveInCluster(logSourcesOf(flags, io), flags, io);
}

/** The I/O of a log reader that prints caveats to standard error, so that users see them with every output format. */
export function withCaveatsPrinted(io: CommandIo): LogReaderIo {
  return { ...io, onCaveat: (sentence) => io.stderr.write(`lockwarden: ${printable(sentence)}\n`) };
}
