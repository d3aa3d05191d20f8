/** Reads the logs of lockwarden's pods through the API server, as `kubectl logs` does. */
import { text } from 'node:stream/consumers';
import type { KubeClient } from '../../kube-client/client.ts';
import { isKubeError, KubeError, nullOnKubeError } from '../../kube-client/errors.ts';
import type { Pod } from '../../kube-client/objects.ts';
import { objectPath } from '../../kube-client/paths.ts';
import { get, type RequestOptions } from '../../kube-client/requests.ts';
import { pods } from '../../kube-client/resources.ts';
import { parseTimestampMs } from '../../core/locks/recorded-time.ts';
import { savedViolationsIn } from '../../features/summary/saved.ts';
import { parseSummary, summaryConfigMapRef } from '../../features/summary/summary.ts';
import { inlineStep } from '../../text/print/advice.ts';
import type { LogCollector } from './collector.ts';
import type { ReplicaLog } from './coverage.ts';
import { LogPeriods } from './periods.ts';
import { parseLogLine, type SignOfLife } from './entry.ts';
import { readingStartOf, type LogSession, type ReplicaRef, type ReplicaSource } from './source.ts';
import { totalsOfSummary } from './totals.ts';
import type { NamespacedName } from '../../kube-client/login/identity.ts';

interface ReplicaPod extends ReplicaRef {
  readonly namespace: string;
  readonly container: string;
  readonly hasRestarted: boolean;
  /** When its container started. Null if the container is not running. */
  readonly startedMs: number | null;
  /** If it is not running: since when it cannot have answered any request. */
  readonly idleSinceMs: number | null;
  /** The timestamp of the last line read, from which a broken stream resumes. Duplicate lines are removed later. */
  sinceTime?: string;
}

type Query = Record<string, string>;

/** LIMIT: a kubelet is slow to find the starting point in a long log. */
const timeoutMs = 30_000;
/** LIMIT: more than the longest line. */
const firstLineBytes = 16 * 1024;
/** LIMIT: the length of the kubelet's timestamp before a line, with nanoseconds and a time zone offset. */
const timestampLengthMax = 36;
/**
 * The kinds of error that are not retried. `invalid` is not among them, because the API server returns it for a container that has not
 * started yet.
 */
export const permanentErrors = ['forbidden', 'unauthorized', 'not-found', 'malformed'];

/** The source that reads and follows the logs of lockwarden's pods, for `--cluster`. */
export function podLogSource(session: LogSession, collector: LogCollector): ReplicaSource<ReplicaPod> {
  const { lockwardenNamespace: namespace, period } = session.options;

  function open(pod: ReplicaPod, query: Query, signal: AbortSignal) {
    const sinceTime = pod.sinceTime ?? readingStartOf(period);
    return openLog(session.client, pod, sinceTime === null ? query : { ...query, sinceTime }, signal);
  }

  /** Reads one log. If its pod is gone or has not started, it warns and returns the error, so that the other logs are still read. */
  async function tryRead(
    pod: ReplicaPod,
    query: Query,
    signal: AbortSignal,
    lines?: LogPeriods,
  ): Promise<KubeError | null> {
    try {
      const chunks = await open(pod, query, signal);
      await collector.addLog(chunks, { isRunning: pod.isRunning && !('previous' in query) }, lines);
      return null;
    } catch (error) {
      if (!(error instanceof KubeError) || error.kind === 'forbidden' || signal.aborted) throw error;
      session.io.onCaveat(`the log of ${pod.name} is left out: ${error.message}`);
      return error;
    }
  }

  return {
    noReplicas: `there is no pod of lockwarden in the namespace \`${namespace}\`: run ${inlineStep`lockwarden status`} to see whether it is installed`,
    attemptsMax: Infinity,
    isTransient: (error) => error instanceof KubeError && !permanentErrors.includes(error.kind),

    async find(signal) {
      const replicas = (await session.replicaPods(signal)).map((pod) => replicaPodOf(pod, namespace));
      collector.expect(replicas);
      return replicas;
    },

    async read(replicas, callersSignal) {
      const errors = await readTogether(replicas, callersSignal, async (pod, signal) => {
        const previousError = pod.hasRestarted ? await tryRead(pod, { previous: 'true' }, signal) : null;
        const hasPrevious = pod.hasRestarted && previousError === null;
        const lines = new LogPeriods();
        const error = await tryRead(pod, {}, signal, lines);
        if (!error || !pod.isRunning)
          collector.cover(await readLogPeriods(session.client, pod, { withPrevious: hasPrevious }, lines));
        return error;
      });
      // The reading fails only if no log could be read.
      if (!errors[0] || errors.includes(null)) return;
      const advice = `run ${inlineStep`lockwarden status`} to see whether its pods work`;
      throw new KubeError(errors[0].kind, `${errors[0].message}; ${advice}`, { cause: errors[0] });
    },

    async readSummary(signal) {
      const configMap = await get(session.client, summaryConfigMapRef(namespace), { signal });
      const summary = configMap && parseSummary(configMap);
      if (summary === null) return;
      const asked = { namespace: session.options.namespace ?? null, sinceMs: period.fromMs };
      for (const total of totalsOfSummary(savedViolationsIn(summary, asked))) collector.add(total);
    },

    async follow(pod, signal, onProgress) {
      try {
        const chunks = await open(pod, { follow: 'true' }, signal);
        if (!pod.sinceTime)
          collector.cover(await readLogPeriods(session.client, pod, { withPrevious: false }));
        await collector.addLog(trackSinceTime(chunks, pod, onProgress), { isRunning: true });
        return 'ended';
      } catch (error) {
        if (isKubeError(error, 'not-found')) return 'deleted';
        throw error;
      }
    },
  };
}

/** Reads all pods at once. A failure ends the other reads, which would otherwise warn, or add records, after the caller has gone on. */
function readTogether<Result>(
  replicas: readonly ReplicaPod[],
  callersSignal: AbortSignal,
  read: (pod: ReplicaPod, signal: AbortSignal) => Promise<Result>,
): Promise<Result[]> {
  const ended = new AbortController();
  const signal = AbortSignal.any([callersSignal, ended.signal]);
  const reads = replicas.map((pod) => read(pod, signal));
  return Promise.all(reads).finally(() => ended.abort());
}

export function replicaPodOf({ metadata, spec, status }: Pod, namespace: string): ReplicaPod {
  const containers = spec?.containers?.map(({ name }) => name) ?? [];
  const container = containers.includes('lockwarden') ? 'lockwarden' : (containers[0] ?? '');
  const {
    state,
    lastState,
    restartCount = 0,
  } = status?.containerStatuses?.find(({ name }) => name === container) ?? {};
  const ms = (time?: string | null) => parseTimestampMs(time ?? '');
  const startedMs = ms(state?.running?.startedAt);
  return {
    id: metadata?.uid ?? '',
    name: metadata?.name ?? '',
    namespace,
    container,
    hasRestarted: restartCount > 0,
    isRunning: startedMs !== null,
    startedMs,
    idleSinceMs:
      ms(state?.terminated?.finishedAt) ??
      ms(lastState?.terminated?.finishedAt) ??
      ms(metadata?.creationTimestamp),
  };
}

export async function openPodLog(
  client: KubeClient,
  pod: NamespacedName,
  options: RequestOptions,
): Promise<AsyncIterable<Buffer>> {
  const path = objectPath({ ...pods, namespace: pod.namespace, name: pod.name, subresource: 'log' });
  return (await client.stream({ ...options, method: 'GET', path, accept: 'application/json, */*' })).chunks;
}

function openLog(client: KubeClient, pod: ReplicaPod, flags: Query, signal?: AbortSignal) {
  const query = { timestamps: 'true', ...(pod.container !== '' && { container: pod.container }), ...flags };
  return openPodLog(client, pod, { query, signal, timeoutMs });
}

/** The periods that a pod's log covers; none if it cannot be read. Call this after reading the log, which may be rotated meanwhile. */
export async function readLogPeriods(
  client: KubeClient,
  pod: ReplicaPod,
  { withPrevious }: { readonly withPrevious: boolean },
  read = new LogPeriods(),
): Promise<ReplicaLog> {
  const { name: replica, startedMs, idleSinceMs, isRunning } = pod;
  if (startedMs === null)
    return {
      replica,
      isRunning,
      periods: idleSinceMs === null ? [] : [{ fromMs: idleSinceMs, toMs: Infinity }],
    };
  const [start, [previous]] = await Promise.all([
    firstLinesOf(client, pod, {}),
    withPrevious && pod.hasRestarted ? firstLinesOf(client, pod, { previous: 'true' }) : [],
  ]);
  const [first] = start;
  const periods = [];
  // A log that does not begin with the start message was rotated.
  if (first) periods.push({ fromMs: first.isStart ? startedMs : first.atMs, toMs: Infinity });
  if (previous) periods.push({ fromMs: previous.atMs, toMs: startedMs });
  const levels = [...start.map(({ level }) => level), ...read.runs.flatMap((run) => [...run.levels])];
  return { replica, isRunning, periods, levels };
}

async function firstLinesOf(client: KubeClient, pod: ReplicaPod, flags: Query) {
  const query = { ...flags, limitBytes: String(firstLineBytes) };
  const start = await nullOnKubeError(openLog(client, pod, query).then(text));
  const signs: SignOfLife[] = [];
  for (const line of start?.split('\n') ?? []) parseLogLine(line, (sign) => signs.push(sign));
  return signs;
}

/** Passes a log through, and keeps the timestamp of its last line in `pod.sinceTime`. */
async function* trackSinceTime(chunks: AsyncIterable<Buffer>, pod: ReplicaPod, onLine: () => void) {
  let isAtLineStart = true;
  for await (const chunk of chunks) {
    const lastLine = chunk.lastIndexOf('\n', chunk.length - timestampLengthMax) + 1;
    const start = chunk.toString('latin1', lastLine, lastLine + timestampLengthMax);
    const time = /^\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)(?= )/.exec(start)?.[0];
    if (time && (lastLine > 0 || isAtLineStart)) {
      pod.sinceTime = time;
      onLine();
    }
    isAtLineStart = chunk.at(-1) === 0x0a;
    yield chunk;
  }
}
