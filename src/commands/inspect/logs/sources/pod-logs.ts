/** Reads the logs of all lockwarden pods through the API server, as `kubectl logs` does, for the flag `--cluster`. */
import { isKubeErrorOfKind, KubeError } from '../../../../api-server/errors.ts';
import {
  openReplicaPodLog,
  readPeriodsCoveredByReplicaLog,
  replicaPodOf,
  type PeriodsCoveredByReplicaLog,
  type ReplicaPod,
} from '../log-periods.ts';
import type { LogEntryCollector } from './collector.ts';
import type { LogSourceOptions, LogReaderIo } from './options.ts';
import {
  NoReplicasError,
  type LazyClusterConnection,
  type ReplicaRef,
  type ReplicaLogSource,
} from './replicas.ts';

interface Pod extends ReplicaRef, ReplicaPod {
  /** The timestamp of the last line that was read, from which a broken stream resumes. Duplicate lines are removed later. */
  sinceTime?: string;
}

/** LIMIT: the maximum length of the timestamp that the kubelet puts before a log line, with nanoseconds and a time zone offset. */
const timestampLengthMax = 36;
/**
 * The kinds of API error after which a pod's log is not requested again. `invalid` is retried, because the API server returns it for a
 * container that has not started yet.
 */
const permanentErrors = ['forbidden', 'unauthorized', 'not-found', 'malformed'];

export class ReplicaPodLogs implements ReplicaLogSource<Pod> {
  readonly attemptsMax = Infinity;
  readonly noReplicas: NoReplicasError;
  readonly #cluster: LazyClusterConnection;
  readonly #sources: LogSourceOptions;
  readonly #io: LogReaderIo;
  readonly #collector: LogEntryCollector;

  constructor(
    cluster: LazyClusterConnection,
    sources: LogSourceOptions,
    io: LogReaderIo,
    collector: LogEntryCollector,
  ) {
    this.#cluster = cluster;
    this.#sources = sources;
    this.#io = io;
    this.#collector = collector;
    this.noReplicas = new NoReplicasError(
      `there is no pod of lockwarden in the namespace \`${sources.lockwardenNamespace}\`: run \`lockwarden status\` to see whether it is installed`,
    );
  }

  async find(signal: AbortSignal): Promise<readonly Pod[]> {
    const pods = (await this.#cluster.replicaPods(signal)).map((pod) => ({
      ...replicaPodOf(pod, this.#sources.lockwardenNamespace),
      id: pod.metadata?.uid ?? '',
    }));
    this.#collector.expectLogs(pods.map(({ name, startedMs }) => ({ name, isRunning: startedMs !== null })));
    return pods;
  }

  isTransient(error: unknown): boolean {
    return error instanceof KubeError && !permanentErrors.includes(error.kind);
  }

  async readAll(pods: readonly Pod[], signal: AbortSignal): Promise<void> {
    const reads = pods.map(async (pod) => {
      const wantsPrevious = this.#sources.previous && pod.hasRestarted;
      const hasPrevious = wantsPrevious && (await this.#tryRead(pod, { previous: 'true' }, signal)) === null;
      const error = await this.#tryRead(pod, {}, signal);
      if (error === null || pod.startedMs === null)
        this.#collector.covered(await this.#logOf(pod, hasPrevious));
      return error;
    });
    const errors = await Promise.all(reads);
    if (errors[0] != null && !errors.includes(null)) throw errors[0];
  }

  async stream(pod: Pod, signal: AbortSignal, onProgress: () => void): Promise<'ended' | 'deleted'> {
    try {
      const chunks = await this.#open(pod, { follow: 'true' }, signal);
      if (pod.sinceTime === undefined) this.#collector.covered(await this.#logOf(pod, false));
      await this.#collector.addLog(trackTime(chunks, pod, onProgress));
      return 'ended';
    } catch (error) {
      if (isKubeErrorOfKind(error, 'not-found')) return 'deleted';
      throw error;
    }
  }

  #logOf(pod: Pod, withPrevious: boolean): Promise<PeriodsCoveredByReplicaLog> {
    return readPeriodsCoveredByReplicaLog(this.#cluster.client, pod, withPrevious);
  }

  #open(pod: Pod, flags: object, signal: AbortSignal): Promise<AsyncIterable<Buffer>> {
    const { sinceMs } = this.#sources;
    const query: Record<string, string> = { ...flags };
    // The API server accepts `sinceTime` or `sinceSeconds`, but not both.
    if (pod.sinceTime !== undefined) query['sinceTime'] = pod.sinceTime;
    else if (sinceMs !== null) query['sinceSeconds'] = String(Math.ceil(sinceMs / 1_000));
    return openReplicaPodLog(this.#cluster.client, pod, query, signal);
  }

  /**
   * Reads the log of one replica. An API error other than an RBAC denial, as for a pod that is gone or has not started, is reported as a
   * warning and returned, so that the other logs are still read.
   */
  async #tryRead(pod: Pod, flags: object, signal: AbortSignal): Promise<KubeError | null> {
    try {
      await this.#collector.addLog(await this.#open(pod, flags, signal));
      return null;
    } catch (error) {
      if (!(error instanceof KubeError) || error.kind === 'forbidden') throw error;
      this.#io.onCaveat(`the log of ${pod.name} is left out: ${error.message}`);
      return error;
    }
  }
}

/** Passes a log stream through, and keeps its last line's timestamp in `pod.sinceTime`, where a broken stream resumes. */
async function* trackTime(
  chunks: AsyncIterable<Buffer>,
  pod: Pod,
  onLine: () => void,
): AsyncIterable<Buffer> {
  let isAtLineStart = true;
  for await (const chunk of chunks) {
    const lastLine = chunk.lastIndexOf('\n', chunk.length - timestampLengthMax) + 1;
    const start = chunk.toString('latin1', lastLine, lastLine + timestampLengthMax);
    const time = /^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)(?= )/.exec(start)?.[0];
    if (time !== undefined && (lastLine > 0 || isAtLineStart)) {
      pod.sinceTime = time;
      onLine();
    }
    isAtLineStart = chunk.at(-1) === 0x0a;
    yield chunk;
  }
}
