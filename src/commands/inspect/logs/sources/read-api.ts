/** Reads recent rejections directly from the replicas, for `--live`. All are asked, because each knows only its own. */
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

/** LIMIT: the counts of at most this many repeated rejections are remembered, which is as many as ten replicas keep. */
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
    const rejection = logEntryForNewViolatingWrites(raw, counts);
    if (rejection === null) return;
    collector.lines += 1;
    collector.add(rejection);
  }

  /**
   * Records the period that a replica's answer covers: all time since the replica started. With `--server`, no period counts as covered,
   * because neither the start time nor the other replicas are known.
   */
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
    // LIMIT: a replica is given up after this many failed connections, about 15 s with the back-off, because a failed port-forward does not
    // show whether the pod still exists.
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
 * Turns a record from a replica's read API into a log record for only the writes that are new since the last call, and updates `counts`.
 * The API reports the total count of each repeated rejection, and sends all records again after a reconnection. Null if nothing is new or
 * the record is invalid.
 */
export function logEntryForNewViolatingWrites(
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
  // INVARIANT: a count that is lower than before means that the replica forgot this repeated rejection and began counting again, so all
  // counted writes are new.
  const count = record.count > previous ? record.count - previous : record.count;
  return { ...rejection, atMs: lastMs, record: { ...record, count, firstSeen: record.lastSeen } };
}
