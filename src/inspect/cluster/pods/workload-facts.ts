/**
 * Finds out whether the workloads of leaderless locks were deleted, scaled to zero or moved to another lock, so that an abandoned lock is
 * not mistaken for an outage.
 */
import type { KubeClient } from '../../../kube-client/client.ts';
import { nullOnErrorKind } from '../../../kube-client/errors.ts';
import { listWithoutPaging } from '../../../kube-client/list.ts';
import { get } from '../../../kube-client/requests.ts';
import { replicaSets } from '../../../kube-client/resources.ts';
import { deploymentPodSuffixPattern, workloadOf } from '../../../core/pod-names.ts';
import {
  factThatWorkloadHoldsLockFromState,
  namespacedWorkloadKey,
  apiResourceByWorkloadKind,
} from '../../../features/diagnosis/abandoned.ts';
import type { DiagnosisFact, LockLoss } from '../../../features/diagnosis/evidence.ts';
import type { LockLoader } from '../lock-loader.ts';
import type { HolderPodLoader } from './holder-pods.ts';
import { currentHolderOfLock } from './holder.ts';

export const abandonedLocksUnknownMessage = 'whether locks were abandoned is not known';

/**
 * LIMIT: at most this many workloads are checked for having been deleted or scaled down, because each takes a request, and all are sent at
 * once. The locks that lost their leader most recently come first.
 */
const workloadsMax = 30;

/** Evidence of which running pod holds each unexpired lock, from which a diagnosis sees that a workload has changed locks. */
export function evidenceOfPodsHoldingLocks(loader: LockLoader): readonly DiagnosisFact[] {
  const [{ index }, now] = [loader.pods, loader.now()];
  return [...loader.locks.all()].flatMap((history) => {
    const holder = currentHolderOfLock(history, now);
    const pod = holder?.isLive === true ? index.resolve(holder) : null;
    if (pod?.state !== 'runs' || history.last === null) return [];
    return factThatWorkloadHoldsLockFromState(
      history.lock,
      history.last.state,
      `${pod.namespace}/${pod.name}`,
    );
  });
}

/**
 * Finds the workloads of leaderless locks that have been deleted or scaled to zero. A workload that merely fails to create its pods is not
 * included, because that is an outage. @throws KubeError
 */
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
 * Whether the ReplicaSet that owned a pod has been deleted. A missing Deployment alone proves nothing, because the workload's kind and
 * namespace are guessed from the pod's name, and an operator, a Job or an Argo Rollout may have made the pod. The name of a ReplicaSet's
 * pod gives its owner exactly, unless Kubernetes has shortened it.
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
  // Ignore ReplicaSets of that name in other namespaces if the pod's namespace is known: one Helm chart produces the same name in each
  // namespace.
  return (
    found?.every(({ metadata }) => knownNamespace !== null && metadata?.namespace !== knownNamespace) === true
  );
}
