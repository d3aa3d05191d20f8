/**
 * Periodically tests two permissions that are needed to stop a thief who first releases or deletes a lock: reading pods, and writing the
 * ConfigMaps in which replicas share what they know about locks. A quiet cluster uses neither, so a missing permission or a full quota
 * would otherwise show only during a theft. The tests store nothing, and do not call the webhook.
 */
import type { KubeClient } from '../../kube-client/client.ts';
import {
  isKubeErrorOfKind,
  isObjectNotFoundError,
  KubeError,
  nullOnErrorKind,
  describeMissingPermission,
} from '../../kube-client/errors.ts';
import { collectionPath } from '../../kube-client/paths.ts';
import { sendObjectRequest, getOrThrow } from '../../kube-client/requests.ts';
import { configMaps, pods } from '../../kube-client/resources.ts';
import { Loop } from '../../runtime/loop.ts';
import { messageOf } from '../../runtime/errors.ts';
import type { ReplicaTask } from '../replica/tasks.ts';
import { factsConfigMapNames, buildFactsConfigMap, type LabelsAndAnnotations } from './fact-shard.ts';
import type { PickDependencies } from '../replica/context.ts';

/** LIMIT: the interval between permission checks. Including one retry and two timeouts, a failure is known within 30 s. */
const intervalMs = 20_000;
export const accessCheckRetryMs = 5_000;
const timeoutMs = 2_000;
/** LIMIT: only every third permission check also opens a watch on pods, because only the lookup of a deleted pod needs a watch. */
const watchEvery = 3;

/**
 * The name of the nonexistent pod and namespace that lockwarden reads to test its permission to read pods. Only a cluster-wide permission
 * covers them.
 */
const missingName = 'lockwarden-access-check';
const missingPod = { ...pods, namespace: missingName, name: missingName };

/**
 * The key under which `TaskFailureTracker` records the result of a periodic permission check. It is separate, so that a successful check
 * does not hide a failure of a background task's real requests.
 */
export const accessCheckFailureKey = 'check';

export function createAccessCheckLoop(
  { failures, sleep }: PickDependencies<'failures' | 'sleep'>,
  task: ReplicaTask,
  attempt: (signal: AbortSignal) => Promise<void>,
  log: (error: unknown) => void,
): Loop {
  return new Loop({
    check: async (signal) => {
      await attempt(signal);
      failures.worked(task, accessCheckFailureKey);
      return intervalMs;
    },
    onError: (error) => {
      failures.failed(task, error, accessCheckFailureKey);
      log(error);
    },
    retryMs: accessCheckRetryMs,
    sleep,
  });
}

export function createPodAccessCheckLoop(
  options: PickDependencies<'client' | 'failures' | 'logger' | 'sleep'>,
): Loop {
  const { client, failures, logger } = options;
  let successes = 0;
  let isLogged = false;
  const attempt = async (signal: AbortSignal): Promise<void> => {
    await getOrThrow(client, missingPod, { timeoutMs, signal }).catch((error: unknown) => {
      if (!isObjectNotFoundError(error)) throw error;
    });
    if (successes % watchEvery === 0) {
      // The test watch uses resourceVersion 0. Without a version, the API server may wait for seconds until its pod cache is known to be
      // fresh.
      const query = { watch: 'true', resourceVersion: '0', fieldSelector: `metadata.name=${missingName}` };
      (
        await client.stream({ method: 'GET', path: collectionPath(missingPod), query, timeoutMs, signal })
      ).close();
    }
    successes += 1;
    isLogged = false;
  };
  return createAccessCheckLoop(
    options,
    'PodLookups',
    (signal) => attempt(signal).catch(rethrowForCluster),
    (error) => {
      if (isLogged || !failures.current.some(({ task }) => task === 'PodLookups')) return;
      logger.warn({ reason: messageOf(error) }, 'pods cannot be looked up');
      isLogged = true;
    },
  );
}

/**
 * Rethrows a Forbidden error without the made-up namespace of the permission check. Otherwise an administrator might grant the permission
 * only in that namespace, and real pod lookups would still fail.
 */
function rethrowForCluster(error: unknown): never {
  if (!isKubeErrorOfKind(error, 'forbidden') || error.missing === null) throw error;
  throw new KubeError('forbidden', describeMissingPermission({ ...error.missing, namespace: null }), {
    cause: error,
  });
}

/**
 * Tests in dry runs that lockwarden may both create and update the ConfigMaps in which replicas share what they know about locks. A quota
 * or a role may allow only one of the two.
 * @throws KubeError
 */
export async function dryRunSharedLockFactsWrites(
  client: KubeClient,
  namespace: string,
  shards: ReadonlyMap<string, { readonly marks?: LabelsAndAnnotations }>,
  signal: AbortSignal,
): Promise<void> {
  const query = { fieldManager: 'lockwarden', dryRun: 'All' };
  const bodyOf = (name: string) =>
    buildFactsConfigMap(name, namespace, new Map(), '', shards.get(name)?.marks);
  const exists = (name: string) => shards.has(name);
  const send = (method: 'POST' | 'PUT', name: string) =>
    sendObjectRequest(
      client,
      { ...configMaps, namespace, name },
      { method, query, body: bodyOf(name), timeoutMs, signal },
    );
  const [missing, existing] = [
    factsConfigMapNames.find((name) => !exists(name)),
    factsConfigMapNames.find(exists),
  ];
  if (missing !== undefined) await send('POST', missing).catch(nullOnErrorKind('already-exists'));
  if (existing !== undefined) await send('PUT', existing).catch(nullOnErrorKind('not-found'));
}
