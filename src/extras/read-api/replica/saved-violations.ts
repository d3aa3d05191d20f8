/** Reads older violations for the read API from the ConfigMap `lockwarden-summary`, because those in a replica's memory end with its pod. */
import type { KubeClient } from '../../../kube-client/client.ts';
import { nullOnKubeError } from '../../../kube-client/errors.ts';
import { get } from '../../../kube-client/requests.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { parseSummary, summaryConfigMapRef } from '../../../features/summary/summary.ts';
import { savedViolationsIn, type SavedViolation } from '../../../features/summary/saved.ts';
import { AnswerCache } from './answer-cache.ts';
import type { ReadQuery } from './query.ts';

/** LIMIT: however many readers there are, a replica gets the summary only this often. Replicas save less often. */
const cachedMs = 5_000;
/** LIMIT: a slow API server must not hold up the records that the replica has itself. */
const timeoutMs = 5_000;

export type SavedViolationReader = (query: ReadQuery) => Promise<readonly SavedViolation[]>;

/** The reader gives nothing if the summary is missing, damaged or cannot be read. */
export function savedViolationReader(
  client: KubeClient,
  ownNamespace: string,
  clock: Clock,
): SavedViolationReader {
  const load = async () => {
    const configMap = await nullOnKubeError(get(client, summaryConfigMapRef(ownNamespace), { timeoutMs }));
    return configMap && parseSummary(configMap);
  };
  const cache = new AnswerCache<Awaited<ReturnType<typeof load>>>(1, clock);
  return async (query) => {
    const summary = await cache.get('summary', load, () => cachedMs);
    return summary === null ? [] : savedViolationsIn(summary, query);
  };
}
