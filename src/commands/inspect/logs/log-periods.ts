/** Finds the periods that a log of lockwarden covers: a file's from its lines, a pod's from the oldest line that is left. */
import { text } from 'node:stream/consumers';
import type { KubeClient } from '../../../api-server/client.ts';
import { KubeError } from '../../../api-server/errors.ts';
import type { ContainerState, Pod } from '../../../api-server/objects.ts';
import { objectPath } from '../../../api-server/paths.ts';
import { pods } from '../../../api-server/resources.ts';
import { parseTimestampMs } from '../../../core/locks/recorded-time.ts';
import type { TimePeriod } from '../../../reports/records/coverage.ts';
import { parseLockwardenLogLine, type LockwardenLogLineTime } from './entry.ts';

/**
 * LIMIT: at most this many process runs are tracked in one log file, enough for a restart every five minutes for a month. Later runs count
 * as not covered by the log.
 */
const periodsMax = 10_000;

/**
 * Tracks the periods that a saved log of lockwarden covers, one for each process. The log proves nothing about the time before its first
 * line, after its last line, or between two processes.
 */
export class PeriodsCoveredByLogFile {
  readonly periods: { fromMs: number; toMs: number }[] = [];
  #current: { fromMs: number; toMs: number } | null = null;

  add({ atMs, isStart }: LockwardenLogLineTime): void {
    if (this.#current !== null && !isStart) {
      this.#current.fromMs = Math.min(this.#current.fromMs, atMs);
      this.#current.toMs = Math.max(this.#current.toMs, atMs);
      return;
    }
    this.#current = { fromMs: atMs, toMs: atMs };
    if (this.periods.length < periodsMax) this.periods.push(this.#current);
  }
}

/** The periods for which all that one replica has logged can still be read. One that includes the present ends at infinity. */
export interface PeriodsCoveredByReplicaLog {
  readonly replica: string;
  readonly isRunning: boolean;
  readonly periods: readonly TimePeriod[];
}

export interface ReplicaPod {
  readonly name: string;
  readonly namespace: string;
  readonly container: string;
  readonly hasRestarted: boolean;
  /** When the pod's running container started; null if none runs. */
  readonly startedMs: number | null;
  /** If the replica's container is not running: the time since which the pod cannot have answered any admission request. */
  readonly idleSinceMs: number | null;
}

export function replicaPodOf(pod: Pod, namespace: string): ReplicaPod {
  const containers = pod.spec?.containers?.map(({ name }) => name) ?? [];
  const container = containers.find((name) => name === 'lockwarden') ?? containers[0] ?? '';
  const status = pod.status?.containerStatuses?.find(({ name }) => name === container);
  const endedMs = (state?: ContainerState) => parseTimestampMs(state?.terminated?.finishedAt ?? '');
  return {
    name: pod.metadata?.name ?? '',
    namespace,
    container,
    hasRestarted: (status?.restartCount ?? 0) > 0,
    startedMs: parseTimestampMs(status?.state?.running?.startedAt ?? ''),
    idleSinceMs:
      endedMs(status?.state) ??
      endedMs(status?.lastState) ??
      parseTimestampMs(pod.metadata?.creationTimestamp ?? ''),
  };
}

export function podLogApiPath(namespace: string, name: string): string {
  return objectPath({ ...pods, namespace, name, subresource: 'log' });
}

/** LIMIT: the timeout of a request for a replica's log. A kubelet is slow to find the starting point in a long log. */
const timeoutMs = 30_000;

/** Opens the log of a lockwarden pod as a stream, with timestamps. @throws KubeError */
export async function openReplicaPodLog(
  client: KubeClient,
  pod: ReplicaPod,
  flags: Readonly<Record<string, string>>,
  signal?: AbortSignal,
): Promise<AsyncIterable<Buffer>> {
  const path = podLogApiPath(pod.namespace, pod.name);
  const query = { timestamps: 'true', ...(pod.container !== '' && { container: pod.container }), ...flags };
  const accept = 'application/json, */*';
  return (await client.stream({ method: 'GET', path, query, accept, signal, timeoutMs })).chunks;
}

/**
 * Finds the periods that the log of a lockwarden pod covers; none if the log cannot be read. Call this after reading the log, so that a log
 * rotation during the read is taken into account.
 */
export async function readPeriodsCoveredByReplicaLog(
  client: KubeClient,
  pod: ReplicaPod,
  withPrevious: boolean,
): Promise<PeriodsCoveredByReplicaLog> {
  const { name: replica, startedMs, idleSinceMs } = pod;
  if (startedMs === null) {
    const periods = idleSinceMs === null ? [] : [{ fromMs: idleSinceMs, toMs: Infinity }];
    return { replica, isRunning: false, periods };
  }
  const [first, previous] = await Promise.all([
    firstLineOf(client, pod, {}),
    withPrevious && pod.hasRestarted ? firstLineOf(client, pod, { previous: 'true' }) : null,
  ]);
  const periods: TimePeriod[] = [];
  // A log that does not begin with lockwarden's start message was rotated, and covers only the time from its first line on.
  if (first !== null) periods.push({ fromMs: first.isStart ? startedMs : first.atMs, toMs: Infinity });
  if (previous !== null) periods.push({ fromMs: previous.atMs, toMs: startedMs });
  return { replica, isRunning: true, periods };
}

/** LIMIT: this many bytes are requested to get the first line of a replica's log. That is more than the longest line. */
const limitBytes = String(16 * 1024);

async function firstLineOf(
  client: KubeClient,
  pod: ReplicaPod,
  flags: object,
): Promise<LockwardenLogLineTime | null> {
  const lines: LockwardenLogLineTime[] = [];
  try {
    const start = await text(await openReplicaPodLog(client, pod, { ...flags, limitBytes }));
    for (const line of start.split('\n')) parseLockwardenLogLine(line, (own) => lines.push(own));
  } catch (error) {
    if (!(error instanceof KubeError)) throw error;
  }
  return lines[0] ?? null;
}
