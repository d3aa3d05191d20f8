/**
 * Decides whether a write comes from the lock's holder. Candidates share a ServiceAccount, and the lock records no author. So the only
 * evidence is the pod in a bound token (`authentication.kubernetes.io/pod-uid`), compared with the pod that wrote the holder identity. A
 * mismatch alone proves nothing, for two reasons. Some holders are not pods but a component, node or job, for which any pod of an operator
 * may write. And a holder may restart under the same identity (a StatefulSet's pod: same name, new uid) and renew unnoticed, because
 * renewals usually do not reach lockwarden.
 */
import type { KnownHolderPods, PodRef } from '../facts.ts';
import { guessPodNames } from './holder-pod.ts';
import type { LockWrite, Requester } from '../lock.ts';
import { containsPodName, hostNameOf, hostInIdentity, uuidsIn } from './pod-names.ts';

/**
 * `own`: the requester's pod took or renewed the lock for the holder, or is the pod that the identity names. `foreign`: the holder is
 * another pod, whose process may still run. `ask`: a lookup must first show whether that process runs. `unknown`: there is no evidence
 * either way, or no holder.
 */
export type HolderRelation = 'own' | 'foreign' | 'ask' | 'unknown';

export function relationToHolder(
  holder: string | null,
  requester: Requester,
  bindings: KnownHolderPods,
): HolderRelation {
  const { holderPod, holderProcess, requesterSuperseded } = bindings;
  if (holder === null) return 'unknown';
  const pod = requesterPodOf(requester);
  if (holderPod === null) return pod !== null && namesFirst(holder, pod) ? 'own' : 'unknown';
  if (pod !== null && (pod.uid === holderPod.uid || hasAppointed(holder, pod, bindings))) return 'own';
  // A recreated StatefulSet pod has the old pod's name. Once it has written the identity, the old pod is no longer the holder.
  const isOlder = requesterSuperseded && containsPodName(holder, holderPod.name);
  if (pod !== null && identityRefersToPod(holder, pod, holderPod) && !isOlder) return 'own';
  if (isSharedIdentity(holder, bindings)) return 'unknown';
  switch (holderProcess) {
    case 'running':
    case 'outlived':
      return 'foreign';
    case 'abandoned':
      // The holder's pod was force-deleted. A requester that is not a pod is no thief, because whoever force-deletes a pod must make sure
      // that its process has stopped.
      return pod === null ? 'unknown' : 'foreign';
    case 'unasked':
      return 'ask';
    case 'unknown':
      return usedAnotherIdentity(holder, requester, bindings) ? 'foreign' : 'unknown';
    case 'ended':
      return 'unknown';
  }
}

/** Whether the pod's name is the likeliest one in the identity. The substring test comes first: it is cheap, and rarely true. */
function namesFirst(holder: string, { name }: PodRef): boolean {
  return containsPodName(holder, name) && guessPodNames(holder)[0] === name;
}

export function usedAnotherIdentity(
  holder: string | null,
  requester: Requester,
  { requesterAsserted }: KnownHolderPods,
): boolean {
  return requester.pod !== null && requesterAsserted !== null && requesterAsserted !== holder;
}

/** A UUID counts too, because a process generates it itself. */
export function isIdentityOfOnePod(holder: string, pod: PodRef): boolean {
  return containsPodName(holder, pod.name) || uuidsIn(holder).length > 0;
}

/** Whether an identity may be the UID of a resource, such as a job, and not a UUID that a process generated. */
export function mayBeResourceUid(holder: string, holderPod: PodRef): boolean {
  return !containsPodName(holder, holderPod.name) && hostInIdentity(holder) === null;
}

/**
 * Whether any pod may use an identity: it names a component, a node or a job, or is a UUID that a second pod has legitimately renewed. A
 * UUID that outlives its process names a resource.
 */
export function isSharedIdentity(
  holder: string,
  { holderPod, holderProcess, takenBy }: KnownHolderPods,
): boolean {
  if (holderPod === null) return false;
  if (!isIdentityOfOnePod(holder, holderPod)) return true;
  const isCarriedOn = holderProcess === 'outlived' || (takenBy !== null && takenBy.name !== holderPod.name);
  return isCarriedOn && mayBeResourceUid(holder, holderPod);
}

/**
 * Whether an identity refers to `pod`, although `holderPod` wrote it: `pod` was recreated under the same name, or `holderPod` wrote on its
 * behalf. If the identity contains both names, the longer counts: `db-1.db.svc` does not mean the pod `db`.
 */
export function identityRefersToPod(holder: string, pod: PodRef, holderPod: PodRef): boolean {
  if (!containsPodName(holder, pod.name)) return false;
  if (!containsPodName(holder, holderPod.name)) return true;
  return pod.namespace === holderPod.namespace && pod.name.includes(hostNameOf(holderPod.name));
}

/** Whether `pod` wrote another pod's identity into the lock, and that pod has renewed since. */
function hasAppointed(holder: string, pod: PodRef, { holderPod, takenBy }: KnownHolderPods): boolean {
  if (takenBy?.uid !== pod.uid || holderPod === null) return false;
  return containsPodName(holder, holderPod.name) && !containsPodName(holder, pod.name);
}

export function serviceAccountOf(
  requester: Requester,
): { readonly namespace: string; readonly name: string } | null {
  const [, namespace, name] = /^system:serviceaccount:([^:]+):([^:]+)$/.exec(requester.username) ?? [];
  return namespace === undefined || name === undefined ? null : { namespace, name };
}

/** A bound token belongs to a ServiceAccount, whose namespace is the pod's. */
export function requesterPodOf(requester: Requester): PodRef | null {
  const account = serviceAccountOf(requester);
  if (requester.pod === null || account === null) return null;
  return { namespace: account.namespace, name: requester.pod.name, uid: requester.pod.uid };
}

/** Writes the holder in coordinated leader elections. */
export const apiServerUser = 'system:apiserver';
export const garbageCollectorUser = 'system:serviceaccount:kube-system:generic-garbage-collector';
/** The user of all controllers if kube-controller-manager runs without `--use-service-account-credentials`. */
const controllerManager = 'system:kube-controller-manager';
/** Their deletions of locks are never rejected. */
export const controlPlaneDeleters: readonly string[] = [
  apiServerUser,
  garbageCollectorUser,
  'system:serviceaccount:kube-system:namespace-controller',
  controllerManager,
];

/** Its deletions are not trusted: anybody who may write a lock can have it collected, by adding an owner that does not exist. */
export function mayBeGarbageCollector({ username }: Requester): boolean {
  return username === garbageCollectorUser || username === controllerManager;
}

export function isControlPlaneDeleter(requester: Requester): boolean {
  return controlPlaneDeleters.includes(requester.username);
}

/**
 * Its members may release any lock, as `lockwarden release --force` does. Only users who may impersonate the group can act as members, so
 * RBAC has authorised them before a write reaches the webhook.
 * SOURCE: https://kubernetes.io/docs/reference/access-authn-authz/user-impersonation/
 */
export const releasersGroup = 'lockwarden:releasers';

export function withReleasersGroup(write: LockWrite): LockWrite {
  const { requester } = write;
  return { ...write, requester: { ...requester, groups: [...requester.groups, releasersGroup] } };
}

/** An exempt requester's violations only cause warnings. */
export function isExempt(
  requester: Requester,
  exempt: { readonly usernames: readonly string[]; readonly groups: readonly string[] },
): boolean {
  return (
    requester.username === apiServerUser ||
    exempt.usernames.includes(requester.username) ||
    requester.groups.some((group) => exempt.groups.includes(group))
  );
}
