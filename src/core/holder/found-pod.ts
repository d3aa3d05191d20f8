/**
 * Finds the pod of a holder whose takeover no replica saw, because it led before lockwarden was installed or while no replica ran. The
 * identity usually contains the pod's name. A name is weaker evidence than a token: the pod may only share the name, may write with a
 * kubeconfig, or may have an operator that writes for it.
 */
import type { PodRef } from '../facts.ts';
import { mayBeGarbageCollector, requesterPodOf } from './identity.ts';
import type { LockWrite } from '../lock.ts';
import { isSameWorkload, containsNodeName, containsPodName, hostInIdentity } from './pod-names.ts';
import {
  survivesPodRecreation,
  holderProcessStateOf,
  type PodProcessStatus,
  type Tenancy,
} from './process.ts';
import { isByAnotherManager } from '../time/stamps.ts';
import { stampResolutionMs } from '../time/time.ts';

/** `not yet`: a recreated StatefulSet pod, which continues under the same identity with its next renewal. */
type HolderPodMatch = 'yes' | 'no' | 'not yet';

/** The identity must contain the pod's name. The pod must have existed when the identity was written, and still run at the last renewal. */
export function matchPodToHolder(pod: PodProcessStatus, tenancy: Tenancy): HolderPodMatch {
  const { holder, acquiredAt, renewedAt } = tenancy;
  if (!containsPodName(holder, pod.name) || holderProcessStateOf(pod, tenancy) === 'outlived') return 'no';
  const existedAt = (at: number | null): boolean =>
    at === null || pod.createdAt === null || pod.createdAt <= at + stampResolutionMs;
  if (survivesPodRecreation(holder, pod.name)) return existedAt(renewedAt) ? 'yes' : 'not yet';
  return existedAt(acquiredAt ?? renewedAt) ? 'yes' : 'no';
}

/** Whether the requester may be the holder, although a lookup by name found another pod. */
export function mayBeRealHolder(found: PodRef, holder: string, write: LockWrite): boolean {
  if (isByAnotherManager(write.before, write.after) || mayBeGarbageCollector(write.requester)) return false;
  const pod = requesterPodOf(write.requester);
  // The holder's pod may write with a kubeconfig, or the holder may run in another cluster.
  if (pod === null) return true;
  // With `hostNetwork`, a holder's identity is its node's name. The pod found under that name is then unrelated.
  if (containsNodeName(holder, write.requester.pod?.node ?? '')) return true;
  // The requester's pod has the found pod's name in another namespace, or the identity contains both names.
  if (containsPodName(holder, pod.name) && (pod.name === found.name || !found.name.includes(pod.name)))
    return true;
  // An operator may hold the lock in the name of the found pod. That is ruled out if the requester is a replica of that pod, or if the
  // identity is `HOST_UUID`, which a process generates for itself.
  return hostInIdentity(holder) === null && !isSameWorkload(pod, found);
}
