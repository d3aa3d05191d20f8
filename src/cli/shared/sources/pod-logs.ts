/** `--cluster`: the logs of all replicas, as `kubectl logs` reads them. */
import { isKind, KubeError } from '../../../api-server/errors.ts';
import { isObject, listAt, objectAt, textAt } from '../../../locks/json.ts';
import { LockwardenError } from '../../../errors.ts';
import { printable } from '../../../print/text.ts';
import { parseSince, type ReviewIo, type ReviewSourceOptions } from '../review-io.ts';
import type { Collector } from './collector.ts';
import type { Cluster, Replica, ReplicaSource } from './replicas.ts';

interface Pod extends Replica {
  readonly container: string;
  readonly hasRestarted: boolean;
  /** The time of the last line, from which a broken stream resumes. Repeated lines are removed later by `entryKey`. */
  sinceTime?: string;
}

/** LIMIT: a kubelet finds the beginning of a long log slowly. */
const timeoutMs = 30_000;
/** LIMIT: the timestamp of a log line, with nanoseconds and an offset. */
const timestampLengthMax = 36;
/** `invalid` is not among them, because that is the answer for a container that has not started yet. */
const permanentErrors = ['forbidden', 'unauthorized', 'not-found', 'malformed'];

export function podLogSource(
  cluster: Cluster,
  options: ReviewSourceOptions,
  io: ReviewIo,
  collector: Collector,
): ReplicaSource<Pod> {
  const namespace = options.lockwardenNamespace;
  const sinceMs = parseSince(options.since);

  async function openLog(pod: Pod, flags: object, signal: AbortSignal): Promise<AsyncIterable<Buffer>> {
    const path = `/api/v1/namespaces/${namespace}/pods/${encodeURIComponent(pod.name)}/log`;
    const query: Record<string, string> = { timestamps: 'true', ...flags };
    if (pod.container !== '') query['container'] = pod.container;
    // The API server accepts sinceTime or sinceSeconds, but not both.
    if (pod.sinceTime !== undefined) query['sinceTime'] = pod.sinceTime;
    else if (sinceMs !== null) query['sinceSeconds'] = String(Math.ceil(sinceMs / 1_000));
    const accept = 'application/json, */*';
    return (await cluster.client.stream({ method: 'GET', path, query, accept, signal, timeoutMs })).chunks;
  }

  /** Reports and returns the error if a replica is gone or has not started, so that the other logs are still read. */
  async function tryRead(pod: Pod, flags: object, signal: AbortSignal): Promise<KubeError | null> {
    try {
      await collector.addLog(await openLog(pod, flags, signal));
      return null;
    } catch (error) {
      if (!(error instanceof KubeError) || error.kind === 'forbidden') throw error;
      io.stderr.write(`lockwarden: the log of ${pod.name} is left out: ${printable(error.message)}\n`);
      return error;
    }
  }

  return {
    noReplicas: new LockwardenError(
      'StorageFailed',
      `there is no pod of lockwarden in the namespace \`${namespace}\`: name another with --lockwarden-namespace, or give its log as a file`,
    ),
    attemptsMax: Infinity,
    find: async (signal) => (await cluster.replicaPods(signal)).map(parsePod),
    isTransient: (error) => error instanceof KubeError && !permanentErrors.includes(error.kind),

    async readAll(pods, signal) {
      const reads = pods.map(async (pod) => {
        if (options.previous && pod.hasRestarted) await tryRead(pod, { previous: 'true' }, signal);
        return tryRead(pod, {}, signal);
      });
      const errors = await Promise.all(reads);
      if (errors[0] != null && !errors.includes(null)) throw errors[0];
    },

    async stream(pod, signal, onProgress) {
      try {
        await collector.addLog(trackTime(await openLog(pod, { follow: 'true' }, signal), pod, onProgress));
        return 'ended';
      } catch (error) {
        if (isKind(error, 'not-found')) return 'deleted';
        throw error;
      }
    },
  };
}

function parsePod(pod: unknown): Pod {
  const metadata = objectAt(pod, 'metadata');
  const containers = listAt(objectAt(pod, 'spec'), 'containers').map((each) => textAt(each, 'name'));
  const container = containers.find((name) => name === 'lockwarden') ?? containers[0] ?? '';
  const hasRestarted = listAt(objectAt(pod, 'status'), 'containerStatuses')
    .filter(isObject)
    .some(({ name, restartCount }) => name === container && Number(restartCount) > 0);
  return { id: textAt(metadata, 'uid'), name: textAt(metadata, 'name'), container, hasRestarted };
}

/** Passes the chunks through, and sets `pod.sinceTime` to the timestamp of the last line that starts in each. */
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
