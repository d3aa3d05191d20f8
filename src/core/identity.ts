/**
 * Decides whether a write comes from the holder. Replicas share a ServiceAccount and the object records no author. So the only evidence is
 * the pod in a bound token (`authentication.kubernetes.io/pod-uid`), compared with the pod that asserted the holder's identity. A mismatch
 * alone proves nothing, for two reasons. Some holders are not pods but a component, node or job, for which any pod of an operator may
 * write. And a holder may restart under the same identity (a StatefulSet's pod: same name, new uid) and renew unnoticed, because renewals
 * usually do not reach lockwarden.
 */
import type { Bindings, PodRef } from './facts.ts';
import type { Requester } from './lock.ts';
import { uuidsIn } from './process.ts';

/**
 * How a requester relates to a holder.
 * `own`: its pod asserted the holder, or is the one that the holder names. `foreign`: the holder is another pod, whose process
 * may still run. `ask`: the result depends on whether that process runs. `unknown`: no evidence either way.
 */
export type HolderRelation = 'own' | 'foreign' | 'ask' | 'unknown';

/** How `requester` relates to the identity `holder` (null: nobody), from what its pod and the holder's have asserted before. */
export function relationTo(holder: string | null, requester: Requester, bindings: Bindings): HolderRelation {
  const { holderPod, holderProcess, requesterSuperseded } = bindings;
  if (holder === null || holderPod === null) return 'unknown';
  const pod = podOf(requester);
  if (pod !== null && pod.uid === holderPod.uid) return 'own';
  const isNamed = pod !== null && pod.namespace === holderPod.namespace && hasPodName(holder, pod.name);
  // If two pods had the same name, the superseded one is the older.
  if (isNamed && !requesterSuperseded) return 'own';
  if (!isOfOnePod(holder, holderPod)) return 'unknown';
  switch (holderProcess) {
    case 'running':
      return 'foreign';
    case 'abandoned':
      // People are allowed: whoever force-deletes a pod is expected to make sure that its process has stopped.
      return pod === null ? 'unknown' : 'foreign';
    case 'unasked':
      return 'ask';
    case 'unknown':
      return hasAnotherIdentity(holder, requester, bindings) ? 'foreign' : 'unknown';
    case 'ended':
      return 'unknown';
  }
}

/** Whether the requester's pod last used an identity other than `holder` on this lock. */
export function hasAnotherIdentity(
  holder: string | null,
  requester: Requester,
  { requesterAsserted }: Bindings,
): boolean {
  return requester.pod !== null && requesterAsserted !== null && requesterAsserted !== holder;
}

/** Whether an identity belongs to `pod` alone: it contains the pod's name, or a UUID, which each process generates for itself. */
export function isOfOnePod(holder: string, pod: PodRef): boolean {
  return hasPodName(holder, pod.name) || uuidsIn(holder).length > 0;
}

/** LIMIT: a host name has at most 63 characters, so a process sees a longer pod name truncated. */
const hostNameMax = 63;

/** Whether an identity contains a pod's name as a whole word: `web-1` does not match `web-10_uuid`, nor `web` `web-1`. */
export function hasPodName(holder: string, podName: string): boolean {
  // `indexOf` always finds an empty string, so the loop below would never end.
  if (podName === '') return false;
  const name = podName.slice(0, hostNameMax);
  const isInWord = (character: string | undefined): boolean => /^[a-z0-9.-]$/i.test(character ?? '');
  for (let at = holder.indexOf(name); at !== -1; at = holder.indexOf(name, at + 1))
    if (!isInWord(holder[at - 1]) && !isInWord(holder[at + name.length])) return true;
  return false;
}

/** The requester's ServiceAccount, or null for other users. */
export function accountOf(
  requester: Requester,
): { readonly namespace: string; readonly name: string } | null {
  const [, namespace, name] = /^system:serviceaccount:([^:]+):([^:]+)$/.exec(requester.username) ?? [];
  return namespace === undefined || name === undefined ? null : { namespace, name };
}

/** The pod a requester's token is bound to. Bound tokens belong to a ServiceAccount, whose namespace is the pod's. */
export function podOf(requester: Requester): PodRef | null {
  const account = accountOf(requester);
  if (requester.pod === null || account === null) return null;
  return { namespace: account.namespace, name: requester.pod.name, uid: requester.pod.uid };
}

/** The API server itself, which elects in coordinated elections. */
export const apiServer = 'system:apiserver';
/** The API server, and the controllers that remove objects whose owner or namespace is gone. */
export const systemDeleters: readonly string[] = [
  apiServer,
  'system:serviceaccount:kube-system:generic-garbage-collector',
  'system:serviceaccount:kube-system:namespace-controller',
  // The user of all controllers if kube-controller-manager runs without `--use-service-account-credentials`.
  'system:kube-controller-manager',
];

/** Whether a deletion by `requester` is the system's housekeeping: the lock's object or namespace is going away anyway. */
export function isSystemDeleter(requester: Requester): boolean {
  return systemDeleters.includes(requester.username);
}

/**
 * The group for releasing a lock by hand, as `lockwarden release --force` does. Only users who may impersonate the group can
 * act as its members, so RBAC has decided this before a write arrives here.
 * SOURCE: https://kubernetes.io/docs/reference/access-authn-authz/user-impersonation/
 */
export const releasersGroup = 'lockwarden:releasers';

/** Whether violations by `requester` only warn: the API server itself, and whomever the policy exempts. */
export function isExempt(
  requester: Requester,
  exempt: { readonly usernames: readonly string[]; readonly groups: readonly string[] },
): boolean {
  return (
    requester.username === apiServer ||
    exempt.usernames.includes(requester.username) ||
    requester.groups.some((group) => exempt.groups.includes(group))
  );
}
