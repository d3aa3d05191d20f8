/**
 * Finds the pod of a holder whose takeover no replica saw, because it led before lockwarden was installed or while no replica ran. The
 * identity usually contains the pod's name. A name is weaker evidence than a token: the pod may only share the name, may write with a
 * kubeconfig, or may have an operator that writes for it.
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

/** `not yet`: a recreated StatefulSet pod, which continues under the same identity with its next renewal. */
type HolderPodMatch = 'yes' | 'no' | 'not yet';

/** The identity must contain the pod's name. The pod must have existed when the identity was written, and still run at the last renewal. */
export function matchPodToHolder(pod: PodProcessStatus, tenancy: HolderAcquireAndRenewTimes): HolderPodMatch {
  const { holder, acquiredAt, renewedAt } = tenancy;
  if (!identityContainsPodName(holder, pod.name) || holderProcessStateOf(pod, tenancy) === 'outlived')
    return 'no';
  const existedAt = (at: number | null): boolean =>
    at === null || pod.createdAt === null || pod.createdAt <= at + serverTimestampResolutionMs;
  if (identitySurvivesPodRecreation(holder, pod.name)) return existedAt(renewedAt) ? 'yes' : 'not yet';
  return existedAt(acquiredAt ?? renewedAt) ? 'yes' : 'no';
}

/** Whether the requester may be the holder, although a lookup by name found another pod. */
export function requesterMayBeRealHolder(found: PodRef, holder: string, write: LockWrite): boolean {
  if (isByAnotherFieldManager(write.before, write.after) || mayBeGarbageCollector(write.requester))
    return false;
  const pod = requesterPodOf(write.requester);
  // The holder's pod may write with a kubeconfig, or the holder may run in another cluster.
  if (pod === null) return true;
  // With `hostNetwork`, a holder's identity is its node's name. The pod found under that name is then unrelated.
  if (identityContainsNodeName(holder, write.requester.pod?.node ?? '')) return true;
  // The requester's pod has the found pod's name in another namespace, or the identity contains both names.
  if (
    identityContainsPodName(holder, pod.name) &&
    (pod.name === found.name || !found.name.includes(pod.name))
  )
    return true;
  // An operator may hold the lock in the name of the found pod. That is ruled out if the requester is a replica of that pod, or if the
  // identity is `HOST_UUID`, which a process generates for itself.
  return hostInIdentity(holder) === null && !arePodsOfSameWorkload(pod, found);
}
