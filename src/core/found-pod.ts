/**
 * Finds the pod of a holder whose takeover no webhook replica saw, because the holder led before lockwarden was installed or while no
 * replica ran. The holder identity usually contains the pod's name. A name is weaker evidence than a ServiceAccount token: the pod may only
 * share the name, may write with a kubeconfig, or may have an operator that writes for it.
 */
import type { PodRef } from './facts.ts';
import { mayBeGarbageCollector, requesterPodOf } from './identity.ts';
import type { LockWrite } from './lock.ts';
import {
  arePodsOfSameWorkload,
  identityContainsNodeName,
  identityContainsPodName,
  hostInIdentity,
} from './pod-names.ts';
import {
  identitySurvivesPodRecreation,
  holderProcessStateOf,
  type PodProcessStatus,
  type HolderAcquireAndRenewTimes,
} from './process.ts';
import { isByAnotherFieldManager } from './stamps.ts';
import { serverTimestampResolutionMs } from './time.ts';

/**
 * Whether a pod that was looked up by name is the holder's pod. `not yet`: the pod is a recreated StatefulSet pod, which continues under
 * the same identity with its next renewal.
 */
type HolderPodMatch = 'yes' | 'no' | 'not yet';

/**
 * Whether a pod can be the lock's holder: the holder identity contains the pod's name, the pod existed when the identity was written, and
 * the pod still ran at the last renewal.
 */
export function matchPodToHolder(pod: PodProcessStatus, tenancy: HolderAcquireAndRenewTimes): HolderPodMatch {
  const { holder, acquiredAt, renewedAt } = tenancy;
  if (!identityContainsPodName(holder, pod.name) || holderProcessStateOf(pod, tenancy) === 'outlived')
    return 'no';
  const existedAt = (at: number | null): boolean =>
    at === null || pod.createdAt === null || pod.createdAt <= at + serverTimestampResolutionMs;
  if (identitySurvivesPodRecreation(holder, pod.name)) return existedAt(renewedAt) ? 'yes' : 'not yet';
  return existedAt(acquiredAt ?? renewedAt) ? 'yes' : 'no';
}

/** Whether the requester may be the real holder, although a lookup of the name in the holder identity found another pod. */
export function requesterMayBeRealHolder(found: PodRef, holder: string, write: LockWrite): boolean {
  if (isByAnotherFieldManager(write.before, write.after) || mayBeGarbageCollector(write.requester))
    return false;
  const pod = requesterPodOf(write.requester);
  // A requester whose token is bound to no pod may still be the holder: the pod in the holder identity may write with a kubeconfig, or the
  // holder may run in another cluster.
  if (pod === null) return true;
  // The requester may be a holder with `hostNetwork`, whose identity is its node's name. The pod that was found under that name is then
  // unrelated.
  if (identityContainsNodeName(holder, write.requester.pod?.node ?? '')) return true;
  // The holder identity may also mean the requester's pod: that pod has the same name as the found pod but another namespace, or the
  // identity contains the names of both pods.
  if (
    identityContainsPodName(holder, pod.name) &&
    (pod.name === found.name || !found.name.includes(pod.name))
  )
    return true;
  // The requester may be an operator that holds the lock in the name of the pod which the identity names. That is ruled out if the
  // requester is a replica of that pod, or if the identity is `HOST_UUID`, which a process generates for itself.
  return hostInIdentity(holder) === null && !arePodsOfSameWorkload(pod, found);
}
