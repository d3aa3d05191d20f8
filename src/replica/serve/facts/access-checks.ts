/**
 * Tries the requests that stop a theft in two steps: lookups of pods, and writes of shared facts. A quiet cluster needs neither, so without
 * these checks a missing permission or a full quota would first be noticed by a thief. They store nothing, and do not call the webhook.
 */
import type { KubeClient } from '../../../api-server/client.ts';
import {
  isKubeErrorOfKind,
  isObjectNotFoundError,
  KubeError,
  nullOnErrorKind,
  describeMissingPermission,
} from '../../../api-server/errors.ts';
import { collectionPath } from '../../../api-server/paths.ts';
import { sendObjectRequest, getOrThrow } from '../../../api-server/requests.ts';
import { configMaps, pods } from '../../../api-server/resources.ts';
import { Loop } from '../../../runtime/loop.ts';
import { messageOf } from '../../../runtime/errors.ts';
import type { ReplicaTask } from '../../../enforcement/claims/failures.ts';
import {
  factsConfigMapNames,
  buildFactsConfigMap,
  type LabelsAndAnnotations,
} from '../../../stored/fact-shard.ts';
import type { PickDependencies } from '../context.ts';

/** LIMIT: with one retry and two timeouts, a failure is known within 30 s. */
const intervalMs = 20_000;
export const accessCheckRetryMs = 5_000;
const timeoutMs = 2_000;
/** LIMIT: only the lookup of a deleted pod needs a watch, so every third check tries one. */
const watchEvery = 3;

/** A pod and a namespace that do not exist. Only a permission for the whole cluster covers them. */
const missingName = 'lockwarden-access-check';
const missingPod = { ...pods, namespace: missingName, name: missingName };

/** The name under which an access check reports, so that its success does not hide a failure of the task's real requests. */
export const accessCheckFailureKey = 'check';

/** A loop that repeats `attempt`, and reports its outcome as that of `task`. */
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
      // Without a version, the API server may wait for seconds until its cache of pods is known to be fresh.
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

/** Removes the made-up namespace from the error, so that nobody grants the permission only there. Real lookups would still fail. */
function rethrowForCluster(error: unknown): never {
  if (!isKubeErrorOfKind(error, 'forbidden') || error.missing === null) throw error;
  throw new KubeError('forbidden', describeMissingPermission({ ...error.missing, namespace: null }), {
    cause: error,
  });
}

/** Creates one ConfigMap of facts and updates another, in dry runs. A quota or a role may allow only one of the two. @throws KubeError */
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
