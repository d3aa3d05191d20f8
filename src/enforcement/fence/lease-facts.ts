/**
 * The facts about a namespace's Leases on which the gaps of a fence depend: the holder of its lock, and the other live Leases. Replicas and
 * commands derive both here. Pure.
 */
import type { Pod } from '../../api-server/objects.ts';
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
  readonly liveLeases?: readonly LiveLease[];
}

export interface FenceLockHolder {
  readonly identity: string;
  /** The user name of the pod that holds the lock; null: not known. */
  readonly username: string | null;
  /** Whether the holder is known to write with credentials that name no pod. */
  readonly lacksPodToken?: boolean;
  /** The holder's last renew time, if its lease has certainly expired. */
  readonly expiredRenewal?: string | undefined;
}

export interface LiveLease {
  readonly name: string;
  readonly identity: string;
}

/** The evidence for the age of a lease. `now` bounds the API server's time. */
export interface LeaseAgeEvidence {
  readonly observation: RenewalObservation | null;
  readonly now: Interval | null;
}

/** LIMIT: each fence compares its workload with this many Leases. An ordinary namespace has a handful. */
export const leasesComparedPerFenceMax = 500;

/** The Lease as a list of one, if it is live. */
export function leaseIfLive(
  name: string,
  state: LockState,
  { observation, now }: LeaseAgeEvidence,
): LiveLease[] {
  const expiry = expiryOf(state, observation, now, 0);
  return isLeaseWithDurationAndTime(expiry) && expiry.verdict !== 'expired'
    ? [{ name, identity: expiry.holder }]
    : [];
}

/** The holder's pod, which must be read to learn its ServiceAccount. Null if the holder names none. */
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
  // Control planes for tests mount no token at all, so a missing token alone does not prove that the pod uses other credentials.
  const bringsItsOwn =
    pod?.spec?.automountServiceAccountToken === false ||
    volumes.some((volume) => volume.secret !== undefined);
  return {
    username: account === '' ? null : `system:serviceaccount:${namespace}:${account}`,
    lacksPodToken: !hasToken && bringsItsOwn,
  };
}

/** The holder of a fence's lock. Null if nobody holds it. */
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
  // If another manager renews, the author has only appointed the holder, as coordinated leader election does.
  const renewsItself = state.stamps.entries.some(
    ({ ownsHolder, ownsRenewTime }) => ownsHolder && ownsRenewTime,
  );
  // A write that a replica has seen counts more than the pod's volumes, because a program can load other credentials than those.
  const isSeen = author === null ? renewsItself : author !== undefined && author.isFound !== true;
  return {
    identity,
    username: account.username,
    lacksPodToken: isSeen ? author === null : account.lacksPodToken,
    expiredRenewal: hasRunOut ? lockRecordOf(state)?.renewTime?.raw : undefined,
  };
}
