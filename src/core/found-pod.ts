/**
 * The pod of a holder that no replica saw take its lock, because it was there first or no replica ran. Its identity usually names the pod.
 * That is weaker evidence than a token: the pod may be a namesake, may write with a kubeconfig, or may have an operator that writes for it.
 */
import type { PodRef } from './facts.ts';
import { isCollector, podOf } from './identity.ts';
import type { LockWrite } from './lock.ts';
import { areReplicas, hasNodeName, hasPodName, hostOf } from './pod-names.ts';
import { outlastsPod, processState, type PodReport, type Tenancy } from './process.ts';
import { isByAnotherManager } from './stamps.ts';
import { stampResolutionMs } from './time.ts';

/** `not yet`: a StatefulSet's next pod, which goes on under the same identity with the next renewal. */
export type PodMatch = 'yes' | 'no' | 'not yet';

/** Whether a pod can be the holder: the identity names it, it existed when the identity was made, and it still ran at the last renewal. */
export function matchOf(pod: PodReport, tenancy: Tenancy): PodMatch {
  const { holder, acquiredAt, renewedAt } = tenancy;
  if (!hasPodName(holder, pod.name) || processState(pod, tenancy) === 'outlived') return 'no';
  const existedAt = (at: number | null): boolean =>
    at === null || pod.createdAt === null || pod.createdAt <= at + stampResolutionMs;
  if (outlastsPod(holder, pod.name)) return existedAt(renewedAt) ? 'yes' : 'not yet';
  return existedAt(acquiredAt ?? renewedAt) ? 'yes' : 'no';
}

/** Whether the requester may be the one that really writes as `holder`, although `found` is another pod. */
export function mayWriteFor(found: PodRef, holder: string, write: LockWrite): boolean {
  if (isByAnotherManager(write.before, write.after) || isCollector(write.requester)) return false;
  const pod = podOf(write.requester);
  // The found pod may have a kubeconfig, or the holder may run in another cluster.
  if (pod === null) return true;
  // On the host's network a process goes by the name of its node, and a pod may have that name too.
  if (hasNodeName(holder, write.requester.pod?.node ?? '')) return true;
  // It is a namesake in another namespace, or the identity contains both names.
  if (hasPodName(holder, pod.name) && (pod.name === found.name || !found.name.includes(pod.name)))
    return true;
  // An operator may keep the lock in the pod's name. But no replica of the pod does, and `HOST_UUID` is made up by its own process.
  return hostOf(holder) === null && !areReplicas(pod, found);
}
