/** `--live`: rejections from the read API. All replicas are asked, because each knows only its own. */
import { KubeError } from '../../../../api-server/errors.ts';
import { enforcementActions } from '../../../../core/reasons.ts';
import type { JsonObject } from '../../../../core/locks/json.ts';
import { messageOf, usageError } from '../../../../runtime/errors.ts';
import { setInLruMap } from '../../../../reports/records/lru.ts';
import { logPeriodStartMs, type LogSourceOptions, type LogReaderIo } from './options.ts';
import { parseLoggedViolation, type LoggedViolation } from '../entry.ts';
import { repeatedRejectionKey } from '../rejections.ts';
import type { LogEntryCollector } from './collector.ts';
import { fetchReadApiToken, findReadApiEndpoints } from './read-api-access.ts';
import {
  listRejectionRecords,
  ReadApiError,
  watchRejectionRecords,
  type ReadApiEndpoint,
  type ReadApiQuery,
} from './read-api-client.ts';
import { NoReplicasError, type LazyClusterConnection, type ReplicaLogSource } from './replicas.ts';

/** LIMIT: as many groups as ten replicas keep. */
const groupsMax = 10_000;
const permanentErrors = ['forbidden', 'unauthorized', 'not-found', 'malformed', 'invalid'];

export function createReadApiRejectionSource(
  cluster: LazyClusterConnection,
  options: LogSourceOptions,
  io: LogReaderIo,
  collector: LogEntryCollector,
): ReplicaLogSource<ReadApiEndpoint> {
  if (options.serviceAccount === undefined && options.tokenFile === undefined)
    throw usageError('--live needs a token: give --service-account NAME (with -n), or --token-file');
  const counts = new Map<string, number>();

  function onRecord(raw: JsonObject): void {
    const rejection = entryForNewlyCountedWrites(raw, counts);
    if (rejection === null) return;
    collector.lines += 1;
    collector.add(rejection);
  }

  /** A replica remembers violations since its start. Behind `--server`, neither that time nor the other replicas are known. */
  function covered({ name: replica, startedMs = null }: ReadApiEndpoint): void {
    const periods = startedMs === null ? [] : [{ fromMs: startedMs, toMs: Infinity }];
    collector.covered({ replica, isRunning: true, periods });
  }

  async function createQuery(signal: AbortSignal): Promise<ReadApiQuery> {
    const startMs = logPeriodStartMs(options, io);
    const params = {
      ...(options.namespace !== undefined && { namespace: options.namespace }),
      ...(startMs !== null && { since: new Date(startMs).toISOString() }),
    };
    return { token: await fetchReadApiToken(cluster, options), params, signal };
  }

  return {
    noReplicas: new NoReplicasError(
      `there is no pod of lockwarden that is ready in the namespace \`${options.lockwardenNamespace}\`: name another with --lockwarden-namespace, or give --server`,
    ),
    // LIMIT: about 15 s with the back-off. A failed port-forward does not show whether the pod still exists.
    attemptsMax: 5,
    async find(signal) {
      const endpoints = await findReadApiEndpoints(cluster, options, signal);
      collector.expectLogs(endpoints.map(({ name }) => ({ name, isRunning: true })));
      return endpoints;
    },

    async readAll(endpoints, signal) {
      const query = await createQuery(signal);
      const results = await Promise.allSettled(
        endpoints.map((each) => listRejectionRecords(each, query, onRecord).then(() => covered(each))),
      );
      const failures = results.filter((result) => result.status === 'rejected');
      if (failures.length === endpoints.length) throw failures[0]?.reason;
      for (const { reason } of failures) io.onCaveat(`left out: ${messageOf(reason)}`);
    },

    async stream(endpoint, signal, onProgress) {
      await watchRejectionRecords(endpoint, await createQuery(signal), onRecord, () => {
        covered(endpoint);
        onProgress();
      });
      return 'ended';
    },

    isTransient(error) {
      if (error instanceof ReadApiError) return error.isTransient;
      return error instanceof KubeError && !permanentErrors.includes(error.kind);
    },
  };
}

/**
 * The read API reports the total count of each group, and repeats all groups after a reconnection. This returns an entry for the new
 * writes only, like a summary line of a log, and updates `counts`. Null if nothing is new or the record is invalid.
 */
export function entryForNewlyCountedWrites(
  raw: JsonObject,
  counts: Map<string, number>,
): LoggedViolation | null {
  const enforcement = enforcementActions.find((each) => each === raw['enforcement']);
  const rejection = enforcement === undefined ? null : parseLoggedViolation(raw, enforcement, null);
  if (rejection === null) return null;
  const { record, lastMs } = rejection;
  const key = repeatedRejectionKey(rejection);
  const previous = counts.get(key);
  setInLruMap(counts, key, record.count, groupsMax);
  if (previous === undefined) return rejection;
  if (previous === record.count) return null;
  // INVARIANT: a lower count means that the replica forgot the group and restarted it, so all its writes are new.
  const count = record.count > previous ? record.count - previous : record.count;
  return { ...rejection, atMs: lastMs, record: { ...record, count, firstSeen: record.lastSeen } };
}
