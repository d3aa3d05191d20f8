/**
 * Tests two permissions that are needed to stop a thief who first releases or deletes a lock: reading pods, and writing shared facts. A
 * quiet cluster uses neither, so a missing permission or a full quota would otherwise show only during a theft. The tests store nothing,
 * and do not call the webhook.
 */
import type { KubeClient } from '../../kube-client/client.ts';
import {
  isKubeError,
  KubeError,
  nullIfObjectNotFound,
  nullOnErrorKind,
  describeMissingPermission,
} from '../../kube-client/errors.ts';
import { collectionPath } from '../../kube-client/paths.ts';
import { sendObjectRequest, getOrThrow } from '../../kube-client/requests.ts';
import { configMaps, pods } from '../../kube-client/resources.ts';
import { Loop } from '../../runtime/loop.ts';
import { messageOf } from '../../runtime/errors.ts';
import type { ReplicaTask } from '../replica/tasks.ts';
import { factShardNames, buildFactShard, type LabelsAndAnnotations } from './fact-shard.ts';
import type { PickDependencies } from '../replica/context.ts';

/** LIMIT: with one retry and two timeouts, a failure is known within 30 s. */
const intervalMs = 20_000;
export const accessCheckRetryMs = 5_000;
const timeoutMs = 2_000;
/** LIMIT: not every check opens a watch, because a decision needs one only to look up a deleted pod. */
const watchEvery = 3;

/** No pod or namespace has this name, so only a cluster-wide permission covers them. */
const missingName = 'lockwarden-access-check';
const missingPod = { ...pods, namespace: missingName, name: missingName };

/**
 * The key under which access checks report failures. They have their own, so that a successful check does not hide a failure of the task's
 * real requests.
 */
export const accessCheckFailureKey = 'check';

/** Creates a loop that runs `attempt` regularly, and reports its result as the state of `task`. */
export function createAccessCheck(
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

/** Creates the loop that tests whether lockwarden may get and watch pods in all namespaces. */
export function createPodAccessCheck(
  options: PickDependencies<'client' | 'failures' | 'logger' | 'sleep'>,
): Loop {
  const { client, failures, logger } = options;
  let successes = 0;
  let isLogged = false;
  const attempt = async (signal: AbortSignal): Promise<void> => {
    await getOrThrow(client, missingPod, { timeoutMs, signal }).catch(nullIfObjectNotFound);
    if (successes % watchEvery === 0) {
      // Without a resourceVersion, the API server may wait for seconds until its pod cache is known to be fresh.
      const query = { watch: 'true', resourceVersion: '0', fieldSelector: `metadata.name=${missingName}` };
      const path = collectionPath(missingPod);
      const watch = await client.stream({ method: 'GET', path, query, timeoutMs, signal });
      watch.close();
    }
    successes += 1;
    isLogged = false;
  };
  return createAccessCheck(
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

/** Drops the made-up namespace from a Forbidden error, or an administrator might grant the permission only there. */
function rethrowForCluster(error: unknown): never {
  if (!isKubeError(error, 'forbidden') || error.missing === null) throw error;
  const missing = { ...error.missing, namespace: null };
  throw new KubeError('forbidden', describeMissingPermission(missing), { missing, cause: error });
}

/**
 * Tests in dry runs whether shards can be written. It tries both to create and to update, because a quota or a role may allow only one.
 * @throws KubeError
 */
export async function dryRunFactWrites(
  client: KubeClient,
  namespace: string,
  shards: ReadonlyMap<string, { readonly marks?: LabelsAndAnnotations }>,
  signal: AbortSignal,
): Promise<void> {
  const query = { fieldManager: 'lockwarden', dryRun: 'All' };
  const bodyOf = (name: string) => buildFactShard(name, namespace, new Map(), '', shards.get(name)?.marks);
  const exists = (name: string) => shards.has(name);
  const send = (method: 'POST' | 'PUT', name: string) =>
    sendObjectRequest(
      client,
      { ...configMaps, namespace, name },
      { method, query, body: bodyOf(name), timeoutMs, signal },
    );
  const missing = factShardNames.find((name) => !exists(name));
  const existing = factShardNames.find(exists);
  if (missing !== undefined) await send('POST', missing).catch(nullOnErrorKind('already-exists'));
  if (existing !== undefined) await send('PUT', existing).catch(nullOnErrorKind('not-found'));
}
