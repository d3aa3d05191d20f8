/**
 * Decides whether a write comes from the lock's holder. Candidates share a ServiceAccount, and the lock records no author. So the only
 * evidence is the pod in a bound token (`authentication.kubernetes.io/pod-uid`), compared with the pod that wrote the holder identity. A
 * mismatch alone proves nothing, for two reasons. Some holders are not pods but a component, node or job, for which any pod of an operator
 * may write. And a holder may restart under the same identity (a StatefulSet's pod: same name, new uid) and renew unnoticed, because
 * renewals usually do not reach lockwarden.
 */
import type { KnownHolderPods, PodRef } from './facts.ts';
import { possiblePodNamesInIdentity } from './holder-pod.ts';
import type { LockWrite, Requester } from './lock.ts';
import { identityContainsPodName, hostNameOf, hostInIdentity, uuidsIn } from './pod-names.ts';

/**
 * Whether a requester is the lock's holder. `own`: the requester's pod took or renewed the lock for the holder, or is the pod that the
 * identity names. `foreign`: the holder is another pod, whose process may still run. `ask`: a lookup must first show whether the holder's
 * process runs. `unknown`: there is no evidence either way.
 */
export type RequesterRelationToHolder = 'own' | 'foreign' | 'ask' | 'unknown';

/**
 * Decides whether a requester is the lock's holder or another pod, from the holder identities that the requester's pod and the holder's pod
 * have written before. The result is `unknown` if the lock has no holder.
 */
export function relationToHolder(
  holder: string | null,
  requester: Requester,
  bindings: KnownHolderPods,
): RequesterRelationToHolder {
  const { holderPod, holderProcess, requesterSuperseded } = bindings;
  if (holder === null) return 'unknown';
  const pod = requesterPodOf(requester);
  if (holderPod === null) return pod !== null && namesFirst(holder, pod) ? 'own' : 'unknown';
  if (pod !== null && (pod.uid === holderPod.uid || hasAppointed(holder, pod, bindings))) return 'own';
  // A recreated StatefulSet pod has the same name as the old pod. Once the new pod has written the holder identity, the old pod does not
  // count as the holder.
  const isOlder = requesterSuperseded && identityContainsPodName(holder, holderPod.name);
  if (pod !== null && identityRefersToPod(holder, pod, holderPod) && !isOlder) return 'own';
  if (isSharedIdentity(holder, bindings)) return 'unknown';
  switch (holderProcess) {
    case 'running':
    case 'outlived':
      return 'foreign';
    case 'abandoned':
      // The holder's pod was force-deleted. A requester that is not a pod is not treated as a thief, because whoever force-deletes a pod is
      // expected to make sure that its process has stopped.
      return pod === null ? 'unknown' : 'foreign';
    case 'unasked':
      return 'ask';
    case 'unknown':
      return requesterUsedAnotherIdentity(holder, requester, bindings) ? 'foreign' : 'unknown';
    case 'ended':
      return 'unknown';
  }
}

/** Whether a pod's name is the likeliest one in a holder identity. The substring test comes first: it is cheap, and rarely true. */
function namesFirst(holder: string, { name }: PodRef): boolean {
  return identityContainsPodName(holder, name) && possiblePodNamesInIdentity(holder)[0] === name;
}

export function requesterUsedAnotherIdentity(
  holder: string | null,
  requester: Requester,
  { requesterAsserted }: KnownHolderPods,
): boolean {
  return requester.pod !== null && requesterAsserted !== null && requesterAsserted !== holder;
}

/** Whether a holder identity belongs to this pod alone: it contains the pod's name, or a UUID, which a process generates itself. */
export function isIdentityOfOnePod(holder: string, pod: PodRef): boolean {
  return identityContainsPodName(holder, pod.name) || uuidsIn(holder).length > 0;
}

/**
 * Whether a holder identity may be the UID of a resource, such as a job, and not a UUID that a process generated. That is ruled out if the
 * identity contains the name of the holder's pod, or has the form `HOST_UUID`.
 */
export function identityMayBeResourceUid(holder: string, holderPod: PodRef): boolean {
  return !identityContainsPodName(holder, holderPod.name) && hostInIdentity(holder) === null;
}

/**
 * Whether any pod may use a holder identity: the identity names a component, a node or a job, or is a UUID that a second pod has
 * legitimately renewed. A UUID that outlives its process names a resource, not a process.
 */
export function isSharedIdentity(
  holder: string,
  { holderPod, holderProcess, takenBy }: KnownHolderPods,
): boolean {
  if (holderPod === null) return false;
  if (!isIdentityOfOnePod(holder, holderPod)) return true;
  const isCarriedOn = holderProcess === 'outlived' || (takenBy !== null && takenBy.name !== holderPod.name);
  return isCarriedOn && identityMayBeResourceUid(holder, holderPod);
}

/**
 * Whether a holder identity refers to `pod`, although `holderPod` wrote it: `pod` was recreated under the same name, or `holderPod` wrote
 * the identity on its behalf. If the identity contains both names, the longer name counts: `db-1.db.svc` does not mean the pod `db`.
 */
export function identityRefersToPod(holder: string, pod: PodRef, holderPod: PodRef): boolean {
  if (!identityContainsPodName(holder, pod.name)) return false;
  if (!identityContainsPodName(holder, holderPod.name)) return true;
  return pod.namespace === holderPod.namespace && pod.name.includes(hostNameOf(holderPod.name));
}

/** Whether a pod made another pod the holder: it wrote that pod's identity into the lock, and that pod has renewed since. */
function hasAppointed(holder: string, pod: PodRef, { holderPod, takenBy }: KnownHolderPods): boolean {
  if (takenBy?.uid !== pod.uid || holderPod === null) return false;
  return identityContainsPodName(holder, holderPod.name) && !identityContainsPodName(holder, pod.name);
}

export function serviceAccountOf(
  requester: Requester,
): { readonly namespace: string; readonly name: string } | null {
  const [, namespace, name] = /^system:serviceaccount:([^:]+):([^:]+)$/.exec(requester.username) ?? [];
  return namespace === undefined || name === undefined ? null : { namespace, name };
}

/** The pod a requester's token is bound to. Bound tokens belong to a ServiceAccount, whose namespace is the pod's. */
export function requesterPodOf(requester: Requester): PodRef | null {
  const account = serviceAccountOf(requester);
  if (requester.pod === null || account === null) return null;
  return { namespace: account.namespace, name: requester.pod.name, uid: requester.pod.uid };
}

/** The user name of the API server itself, which writes the holder in coordinated leader elections. */
export const apiServerUser = 'system:apiserver';
export const garbageCollectorUser = 'system:serviceaccount:kube-system:generic-garbage-collector';
/** The user of all controllers if kube-controller-manager runs without `--use-service-account-credentials`. */
const controllerManager = 'system:kube-controller-manager';
/** Deletions of locks by these users are never rejected: the API server, and the controllers that remove orphans and namespaces. */
export const controlPlaneDeleterUsers: readonly string[] = [
  apiServerUser,
  garbageCollectorUser,
  'system:serviceaccount:kube-system:namespace-controller',
  controllerManager,
];

/**
 * Whether a requester may be the garbage collector. Its deletions are not trusted blindly: anybody who may write a lock can have it
 * collected, by adding an owner that does not exist.
 */
export function mayBeGarbageCollector({ username }: Requester): boolean {
  return username === garbageCollectorUser || username === controllerManager;
}

export function isControlPlaneDeleter(requester: Requester): boolean {
  return controlPlaneDeleterUsers.includes(requester.username);
}

/**
 * The user group whose members may release any lock, as `lockwarden release --force` does. Only users who may impersonate the group can act
 * as its members, so RBAC has authorised them before a write reaches the webhook.
 * SOURCE: https://kubernetes.io/docs/reference/access-authn-authz/user-impersonation/
 */
export const forcedReleaseUserGroup = 'lockwarden:releasers';

export function withForcedReleaseUserGroup(write: LockWrite): LockWrite {
  const { requester } = write;
  return { ...write, requester: { ...requester, groups: [...requester.groups, forcedReleaseUserGroup] } };
}

/** Whether a requester's violations only cause warnings: it is the API server itself, or the policy lists its user or group. */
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
