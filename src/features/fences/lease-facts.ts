/**
 * Derives what the check for a fence's weaknesses needs to know about the Leases of its namespace: the holder of the fence's lock, and the
 * other unexpired Leases. Replicas and CLI commands both use this file. Pure.
 */
import type { Pod } from '../../kube-client/objects.ts';
import { expiryOf, isLeaseWithDurationAndTime } from '../../core/expiry.ts';
import type { RenewalObservation, PodRef } from '../../core/facts.ts';
import { resolveHolderPod } from '../../core/holder-pod.ts';
import type { LockMemory } from '../../core/lock-memory.ts';
import type { LockRef, LockState } from '../../core/lock.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import { holderPodsOf, holderPodOf } from '../../core/stored.ts';
import type { Interval } from '../../core/time.ts';
import { identityStartsWithPodName } from './pods.ts';

export interface FenceNamespaceLeases {
  /** The holder of the fence's lock. Null if nobody holds it, or that is not known. */
  readonly holder: FenceLockHolder | null;
  /** The Leases of the namespace that are held and have not expired. */
  readonly liveLeases?: readonly UnexpiredLease[];
}

export interface FenceLockHolder {
  readonly identity: string;
  /** The ServiceAccount user name of the pod that holds the lock; null if unknown. */
  readonly username: string | null;
  /** Whether the holder is known to use credentials that are not bound to its pod. A fence cannot tell such candidates apart. */
  readonly lacksPodToken?: boolean;
  /** The holder's last renew time, if its lease has certainly expired. */
  readonly expiredRenewal?: string | undefined;
}

interface UnexpiredLease {
  readonly name: string;
  readonly identity: string;
}

/** The evidence for a lease's age: when a watch showed its last renewal, and bounds on the API server's current time. */
interface LeaseAgeEvidence {
  readonly observation: RenewalObservation | null;
  readonly now: Interval | null;
}

/** LIMIT: the most Leases of a namespace that are searched for a fenced workload's second lock. Most namespaces have a handful. */
export const leasesSearchedForSecondLockMax = 500;

/** Returns a list with the Lease's name and holder if it is held and not known to have expired, and an empty list otherwise. */
export function leaseIfUnexpired(
  name: string,
  state: LockState,
  { observation, now }: LeaseAgeEvidence,
): UnexpiredLease[] {
  const expiry = expiryOf(state, observation, now, 0);
  return isLeaseWithDurationAndTime(expiry) && expiry.verdict !== 'expired'
    ? [{ name, identity: expiry.holder }]
    : [];
}

/**
 * The holder's pod, which must be read to learn its ServiceAccount. Null if the holder's identity does not begin with the name of a pod.
 */
export function holderPodNamedInIdentity(lock: LockRef, { stored, known }: LockMemory): PodRef | null {
  if (stored?.holder == null) return null;
  const pod = resolveHolderPod(lock, stored.holder, holderPodOf(stored, known.asserted));
  // A pod that only wrote another pod's identity into the lock is not the holder.
  return pod !== null && identityStartsWithPodName(pod.name, stored.holder) ? pod : null;
}

export type PodServiceAccountInfo = Required<Pick<FenceLockHolder, 'username' | 'lacksPodToken'>>;

/** The user that a pod writes as, and whether it lacks a pod-bound token. `pod` is null if it could not be read. */
export function podServiceAccountInfoOf(pod: Pod | null): PodServiceAccountInfo {
  const [namespace, account] = [pod?.metadata?.namespace ?? '', pod?.spec?.serviceAccountName ?? ''];
  const volumes = pod?.spec?.volumes ?? [];
  const hasToken = volumes
    .flatMap((volume) => volume.projected?.sources ?? [])
    .some((source) => source.serviceAccountToken !== undefined);
  // A missing pod-bound token alone does not prove that the pod uses other credentials, because test control planes mount no token at all.
  // So the pod must also turn off the token mount, or mount a Secret.
  const bringsItsOwn =
    pod?.spec?.automountServiceAccountToken === false ||
    volumes.some((volume) => volume.secret !== undefined);
  return {
    username: account === '' ? null : `system:serviceaccount:${namespace}:${account}`,
    lacksPodToken: !hasToken && bringsItsOwn,
  };
}

/** What the check for a fence's weaknesses needs to know about the holder of its lock. Null if nobody holds the lock. */
export function fenceLockHolderOf(
  memory: LockMemory,
  account: PodServiceAccountInfo,
  age: LeaseAgeEvidence,
): FenceLockHolder | null {
  const { stored, known } = memory;
  if (stored?.holder == null) return null;
  const { state, holder: identity } = stored;
  const hasRunOut = expiryOf(state, age.observation, age.now, 0).verdict === 'expired';
  const author = holderPodsOf(stored, known.asserted).at(-1);
  // If different field managers own the holder and the renew time, the client that wrote the holder has only appointed it, as coordinated
  // leader election does. That client's credentials then say nothing about the holder's.
  const renewsItself = state.stamps.entries.some(
    ({ ownsHolder, ownsRenewTime }) => ownsHolder && ownsRenewTime,
  );
  // If the webhook has seen the holder's write, the credentials in that write decide whether the holder has a pod-bound token. The pod's
  // volumes are weaker evidence, because a program can load other credentials than the mounted ones.
  const isSeen = author === null ? renewsItself : author !== undefined && author.isFound !== true;
  return {
    identity,
    username: account.username,
    lacksPodToken: isSeen ? author === null : account.lacksPodToken,
    expiredRenewal: hasRunOut ? lockRecordOf(state)?.renewTime?.raw : undefined,
  };
}
