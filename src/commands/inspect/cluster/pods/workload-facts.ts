/** Finds out what has become of the workloads whose locks have no leader, so that an abandoned lock is not taken for an outage. */
import type { KubeClient } from '../../../../api-server/client.ts';
import { nullOnErrorKind } from '../../../../api-server/errors.ts';
import { listWithoutPaging } from '../../../../api-server/list.ts';
import { get } from '../../../../api-server/requests.ts';
import { replicaSets } from '../../../../api-server/resources.ts';
import { deploymentPodSuffixPattern, workloadOf } from '../../../../core/pod-names.ts';
import {
  holdsLockFactFromLockState,
  namespacedWorkloadKey,
  apiResourceByWorkloadKind,
} from '../../../../reports/diagnosis/abandoned.ts';
import type { DiagnosisFact, LockLoss } from '../../../../reports/diagnosis/evidence.ts';
import type { LockLoader } from '../lock-loader.ts';
import type { HolderPodLoader } from './holder-pods.ts';
import { currentHolderOfLock } from './holder.ts';

export const abandonedLocksUnknownMessage = 'whether locks were abandoned is not known';

/** LIMIT: each workload takes one small request, and all are sent at once. The locks that were lost last come first. */
const workloadsMax = 30;

/** The live locks, with the pods that hold them. */
export function evidenceOfPodsHoldingLocks(loader: LockLoader): readonly DiagnosisFact[] {
  const [{ index }, now] = [loader.pods, loader.now()];
  return [...loader.locks.all()].flatMap((history) => {
    const holder = currentHolderOfLock(history, now);
    const pod = holder?.isLive === true ? index.resolve(holder) : null;
    if (pod?.state !== 'runs' || history.last === null) return [];
    return holdsLockFactFromLockState(history.lock, history.last.state, `${pod.namespace}/${pod.name}`);
  });
}

/** The workloads of vacant locks that have no pods, and want none. One that fails to create its pods has an outage. @throws KubeError */
export async function readDeletedOrScaledDownWorkloads(
  client: KubeClient,
  losses: readonly LockLoss[],
  { index, workloads }: HolderPodLoader,
): Promise<readonly DiagnosisFact[]> {
  const vacant = losses.filter(({ next, vacantMs }) => next === null && vacantMs !== null);
  const withoutPods = vacant
    .toSorted((a, b) => b.atMs - a.atMs)
    .flatMap(({ pod, atMs, isPodKnown }) => {
      const [namespace = '', name = ''] = pod?.split('/') ?? [];
      const workload = workloadOf(name);
      const isListed = index.namespaces?.includes(namespace) ?? true;
      if (workload === null || !isListed || workloads?.hasReplicaOf({ namespace, name }) !== false) return [];
      const place = { ...apiResourceByWorkloadKind[workload.kind], namespace, name: workload.name };
      const key = namespacedWorkloadKey(namespace, workload);
      return [[key, { place, pod: name, isPodKnown, workload: key, atMs }] as const];
    });
  const reads = [...new Map(withoutPods).values()]
    .slice(0, workloadsMax)
    .map(async ({ place, pod, isPodKnown, ...known }) => {
      const object = await get(client, place);
      const isScaledDown = object?.spec?.replicas === 0;
      const isGone =
        object === null &&
        (await hasLostReplicaSet(client, pod, isPodKnown === true ? place.namespace : null));
      return isGone || isScaledDown ? [{ kind: 'gone', isScaledDown, ...known } as const] : [];
    });
  return (await Promise.all(reads)).flat();
}

/**
 * Whether the ReplicaSet of a pod is gone. The kind and the namespace of a workload are guessed from its pod's name, so another missing
 * object proves nothing: an operator, a Job or an Argo Rollout may have made the pod. Only a pod of a ReplicaSet names its owner exactly,
 * unless Kubernetes has cut the name.
 *
 * @throws KubeError
 */
async function hasLostReplicaSet(
  client: KubeClient,
  pod: string,
  knownNamespace: string | null,
): Promise<boolean> {
  if (!new RegExp(`-${deploymentPodSuffixPattern}$`, 'u').test(pod)) return false;
  const owner = pod.slice(0, pod.lastIndexOf('-'));
  const named = { ...replicaSets, fieldSelector: `metadata.name=${owner}` };
  const found = await listWithoutPaging(client, named).catch(nullOnErrorKind('not-found'));
  // The same chart gives the same name in each namespace.
  return (
    found?.every(({ metadata }) => knownNamespace !== null && metadata?.namespace !== knownNamespace) === true
  );
}
