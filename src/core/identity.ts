/**
 * Decides whether a write comes from the holder. Replicas share a ServiceAccount and the object records no author. So the only evidence is
 * the pod in a bound token (`authentication.kubernetes.io/pod-uid`), compared with the pod that wrote the holder's identity. A mismatch
 * alone proves nothing, for two reasons. Some holders are not pods but a component, node or job, for which any pod of an operator may
 * write. And a holder may restart under the same identity (a StatefulSet's pod: same name, new uid) and renew unnoticed, because renewals
 * usually do not reach lockwarden.
 */
import type { KnownHolderPods, PodRef } from './facts.ts';
import { possiblePodNamesInIdentity } from './holder-pod.ts';
import type { LockWrite, Requester } from './lock.ts';
import { identityContainsPodName, hostNameOf, hostInIdentity, uuidsIn } from './pod-names.ts';

/**
 * How a requester relates to a holder. `own`: its pod took or renewed the lock for the holder, or is the pod that the identity names.
 * `foreign`: the holder is another pod, whose process may still run. `ask`: the result depends on whether that process runs. `unknown`: no
 * evidence either way.
 */
export type RequesterRelationToHolder = 'own' | 'foreign' | 'ask' | 'unknown';

/**
 * How `requester` relates to the identity `holder` (null: nobody), from the identities that its pod and the holder's pod have written
 * before.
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
  // A StatefulSet's old and new pod have the same name. The identity means the new one, which has superseded the old.
  const isOlder = requesterSuperseded && identityContainsPodName(holder, holderPod.name);
  if (pod !== null && identityRefersToPod(holder, pod, holderPod) && !isOlder) return 'own';
  if (isSharedIdentity(holder, bindings)) return 'unknown';
  switch (holderProcess) {
    case 'running':
    case 'outlived':
      return 'foreign';
    case 'abandoned':
      // Requesters without a pod are allowed: whoever force-deletes a pod is expected to make sure that its process has stopped.
      return pod === null ? 'unknown' : 'foreign';
    case 'unasked':
      return 'ask';
    case 'unknown':
      return requesterUsedAnotherIdentity(holder, requester, bindings) ? 'foreign' : 'unknown';
    case 'ended':
      return 'unknown';
  }
}

/** Whether the pod's name is the likeliest one in the identity. `hasPodName` comes first because it is cheap, and nearly always false. */
function namesFirst(holder: string, { name }: PodRef): boolean {
  return identityContainsPodName(holder, name) && possiblePodNamesInIdentity(holder)[0] === name;
}

/** Whether the requester's pod last used an identity other than `holder` on this lock. */
export function requesterUsedAnotherIdentity(
  holder: string | null,
  requester: Requester,
  { requesterAsserted }: KnownHolderPods,
): boolean {
  return requester.pod !== null && requesterAsserted !== null && requesterAsserted !== holder;
}

/** Whether an identity belongs to `pod` alone: it contains the pod's name, or a UUID, which each process generates for itself. */
export function isIdentityOfOnePod(holder: string, pod: PodRef): boolean {
  return identityContainsPodName(holder, pod.name) || uuidsIn(holder).length > 0;
}

/** Whether the UUID in an identity may be the UID of a resource, such as a job. That is ruled out if the identity also names a pod or a host. */
export function identityMayBeResourceUid(holder: string, holderPod: PodRef): boolean {
  return !identityContainsPodName(holder, holderPod.name) && hostInIdentity(holder) === null;
}

/**
 * Whether an identity belongs to every pod that uses it: it names a component, a node or a job, or it is a UUID that another pod has
 * rightly renewed. A UUID that outlives its process names a resource, not a process.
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
 * Whether an identity means `pod`, although `holderPod` stored it. `pod` then has the same name, or was appointed. If both names occur in
 * the identity, it means the longer one: `db-1.db.svc` is not the pod `db`.
 */
export function identityRefersToPod(holder: string, pod: PodRef, holderPod: PodRef): boolean {
  if (!identityContainsPodName(holder, pod.name)) return false;
  if (!identityContainsPodName(holder, holderPod.name)) return true;
  return pod.namespace === holderPod.namespace && pod.name.includes(hostNameOf(holderPod.name));
}

/** Whether `pod` appointed the holder: it stored another pod's identity, and that pod has renewed since. */
function hasAppointed(holder: string, pod: PodRef, { holderPod, takenBy }: KnownHolderPods): boolean {
  if (takenBy?.uid !== pod.uid || holderPod === null) return false;
  return identityContainsPodName(holder, holderPod.name) && !identityContainsPodName(holder, pod.name);
}

/** The requester's ServiceAccount, or null for other users. */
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

/** The API server itself, which elects in coordinated elections. */
export const apiServerUser = 'system:apiserver';
export const garbageCollectorUser = 'system:serviceaccount:kube-system:generic-garbage-collector';
/** The user of all controllers if kube-controller-manager runs without `--use-service-account-credentials`. */
const controllerManager = 'system:kube-controller-manager';
/** The API server, and the controllers that remove objects whose owner or namespace is gone. */
export const controlPlaneDeleterUsers: readonly string[] = [
  apiServerUser,
  garbageCollectorUser,
  'system:serviceaccount:kube-system:namespace-controller',
  controllerManager,
];

/** Whether `requester` may be the garbage collector. Anybody who may write a lock can have it collected, with an owner that does not exist. */
export function mayBeGarbageCollector({ username }: Requester): boolean {
  return username === garbageCollectorUser || username === controllerManager;
}

/** Whether a deletion by `requester` is the system's housekeeping, which is never rejected. */
export function isControlPlaneDeleter(requester: Requester): boolean {
  return controlPlaneDeleterUsers.includes(requester.username);
}

/**
 * The group for releasing a lock by hand, as `lockwarden release --force` does. Only users who may impersonate the group can
 * act as its members, so RBAC has decided this before a write arrives here.
 * SOURCE: https://kubernetes.io/docs/reference/access-authn-authz/user-impersonation/
 */
export const forcedReleaseUserGroup = 'lockwarden:releasers';

export function withReleasersGroup(write: LockWrite): LockWrite {
  const { requester } = write;
  return { ...write, requester: { ...requester, groups: [...requester.groups, forcedReleaseUserGroup] } };
}

/** Whether violations by `requester` only warn: the API server itself, and whomever the policy exempts. */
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
