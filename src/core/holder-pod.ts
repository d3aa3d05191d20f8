/** Answers "which pod is this holder?", and says how certain the answer is. */
import type { PodRef } from './facts.ts';
import type { LockRef } from './lock.ts';
import { identityContainsPodName, withoutUuids, workloadOf } from './pod-names.ts';

/**
 * `seen`: lockwarden saw the pod's token store the holder. `found`: the identity names a pod that exists and is old enough. `likely`: the
 * identity contains a name as workloads give them to their pods. `possible`: it begins with a host name, which may also be a node's or a
 * laptop's. The last two are guesses: the pod need not exist.
 */
export type PodCertainty = 'seen' | 'found' | 'likely' | 'possible';

/** The pod behind a holder's identity. Its `uid` is empty if it is only a guess. */
export interface ResolvedHolderPod extends PodRef {
  readonly certainty: PodCertainty;
}

/** LIMIT: client-go's identities are a host name (64) and a UUID; four times that is not a name any more. */
export const holderIdentityLengthMax = 256;
/** LIMIT: each name costs a request. The usual identities give one, and those with a prefix or a suffix up to three. */
const namesMax = 4;

/** The static pods behind these locks are called `COMPONENT-NODE`, and their identities begin with the node's name. */
const controlPlaneLocks: readonly string[] = ['kube-scheduler', 'kube-controller-manager'];

/**
 * The pod behind the holder of a lock. Null if the identity cannot name one.
 *
 * @param known the pod that replicas have seen or found for this holder, if any
 */
export function resolveHolderPod(
  lock: Pick<LockRef, 'namespace' | 'name'>,
  holder: string,
  known: PodRef | null = null,
): ResolvedHolderPod | null {
  if (known !== null) return { ...known, certainty: known.isFound === true ? 'found' : 'seen' };
  const name = staticPodName(lock, holder) ?? possiblePodNamesInIdentity(holder)[0];
  if (name === undefined) return null;
  const isLikely = workloadOf(name) !== null && identityContainsPodName(holder, name);
  return { namespace: lock.namespace, name, uid: '', certainty: isLikely ? 'likely' : 'possible' };
}

/** The names that the pod behind an identity may have, the most likely first. */
export function possiblePodNamesInIdentity(holder: string): readonly string[] {
  if (holder.length > holderIdentityLengthMax) return [];
  const [first = [], ...later] = withoutUuids(holder)
    .split(/[^-a-zA-Z0-9]/)
    .map((word) => word.split('-').filter((part) => part !== ''));
  const [whole = '', ...beginnings] = beginningsOf(first);
  const others = [...beginnings, ...later.flatMap(beginningsOf), ...endingsOf(first)];
  const names = [whole, ...others.filter((each) => workloadOf(each) !== null)].filter(
    (each) => /^[-a-z0-9]+$/.test(each) && /[a-z]/.test(each) && identityContainsPodName(holder, each),
  );
  // Names of a Deployment's pods come first, because no other text has their form by chance.
  const ofDeployments = names.filter((each) => workloadOf(each)?.kind === 'Deployment');
  return [...new Set([...ofDeployments, ...names])].slice(0, namesMax);
}

/** `a-b-c`, `a-b` and `a`. */
function beginningsOf(parts: readonly string[]): readonly string[] {
  return parts.map((_, cut) => parts.slice(0, parts.length - cut).join('-'));
}

/** `b-c` and `c`. */
function endingsOf(parts: readonly string[]): readonly string[] {
  return parts.slice(1).map((_, cut) => parts.slice(cut + 1).join('-'));
}

/** The name that kubeadm gives to the pod of a holder in the control plane; null for other locks. */
export function staticPodName(
  { namespace, name }: Pick<LockRef, 'namespace' | 'name'>,
  holder: string,
): string | null {
  if (namespace !== 'kube-system' || !controlPlaneLocks.includes(name)) return null;
  const [host = ''] = holder.slice(0, holderIdentityLengthMax).split('_');
  if (!/^[-.a-z0-9]+$/.test(host)) return null;
  return host.startsWith(name) ? host : `${name}-${host}`;
}
