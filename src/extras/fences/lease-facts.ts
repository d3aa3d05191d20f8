/** Derives what `gaps.ts` needs to know about the Leases of a fence's namespace. Replicas and commands both use this file. Pure. */
import type { Pod } from '../../kube-client/objects.ts';
import { expiryOf, isTimed } from '../../core/time/expiry.ts';
import type { RenewalObservation, PodRef } from '../../core/facts.ts';
import { resolveHolderPod } from '../../core/holder/holder-pod.ts';
import type { LockMemory } from '../../core/memory/lock-memory.ts';
import type { LockRef, LockState } from '../../core/lock.ts';
import { lockRecordOf } from '../../core/time/stamps.ts';
import { holderPodsOf, holderPodOf } from '../../core/memory/stored.ts';
import type { Interval } from '../../core/time/time.ts';
import { startsWithPodName } from './pods.ts';

export interface FenceLeases {
  /** Null if nobody holds the fence's lock, or that is not known. */
  readonly holder: FenceLockHolder | null;
  readonly liveLeases?: readonly UnexpiredLease[];
}

export interface FenceLockHolder {
  readonly identity: string;
  /** The ServiceAccount user of the holder's pod; null if unknown. */
  readonly username: string | null;
  /** Whether it is known to use credentials that are not bound to its pod. A fence cannot tell such candidates apart. */
  readonly lacksPodToken?: boolean;
  /** Its last renew time, if its lease has certainly expired. */
  readonly expiredRenewal?: string | undefined;
}

interface UnexpiredLease {
  readonly name: string;
  readonly identity: string;
}

/** When a watch showed the last renewal, and bounds on the API server's current time. */
interface LeaseAgeEvidence {
  readonly observation: RenewalObservation | null;
  readonly now: Interval | null;
}

/** LIMIT: the most Leases of a namespace that are searched for a workload's second lock. Most namespaces have a handful. */
export const searchedLeasesMax = 500;

/** A list with the Lease's name and holder, or an empty one if it is free, untimed or certainly expired. */
export function leaseIfUnexpired(
  name: string,
  state: LockState,
  { observation, now }: LeaseAgeEvidence,
): UnexpiredLease[] {
  const expiry = expiryOf(state, observation, now, 0);
  return isTimed(expiry) && expiry.verdict !== 'expired' ? [{ name, identity: expiry.holder }] : [];
}

/** The pod to read for the holder's ServiceAccount. Null if the identity does not begin with its name. */
export function namedHolderPod(lock: LockRef, { stored, known }: LockMemory): PodRef | null {
  if (stored?.holder == null) return null;
  const pod = resolveHolderPod(lock, stored.holder, holderPodOf(stored, known.holderPodFacts));
  // A pod that only wrote another pod's identity into the lock is not the holder.
  return pod !== null && startsWithPodName(pod.name, stored.holder) ? pod : null;
}

export type PodAccount = Required<Pick<FenceLockHolder, 'username' | 'lacksPodToken'>>;

/** The ServiceAccount user of a pod, and whether the pod seems to use other credentials. `pod` is null if it could not be read. */
export function podAccountOf(pod: Pod | null): PodAccount {
  const namespace = pod?.metadata?.namespace ?? '';
  const account = pod?.spec?.serviceAccountName ?? '';
  const volumes = pod?.spec?.volumes ?? [];
  const hasToken = volumes
    .flatMap((volume) => volume.projected?.sources ?? [])
    .some((source) => source.serviceAccountToken !== undefined);
  // A missing token alone does not prove that the pod uses other credentials, because test control planes mount no token at all.
  const bringsItsOwn =
    pod?.spec?.automountServiceAccountToken === false ||
    volumes.some((volume) => volume.secret !== undefined);
  return {
    username: account === '' ? null : `system:serviceaccount:${namespace}:${account}`,
    lacksPodToken: !hasToken && bringsItsOwn,
  };
}

/** Describes the holder of a fence's lock. Null if nobody holds it. */
export function fenceLockHolderOf(
  memory: LockMemory,
  account: PodAccount,
  age: LeaseAgeEvidence,
): FenceLockHolder | null {
  const { stored, known } = memory;
  if (stored?.holder == null) return null;
  const { state, holder: identity } = stored;
  const hasRunOut = expiryOf(state, age.observation, age.now, 0).verdict === 'expired';
  // Null if the holder was written with a token that names no pod, and undefined if no write was seen.
  const author = holderPodsOf(stored, known.holderPodFacts).at(-1);
  // If different field managers own the holder and the renew time, the client that wrote the holder has only appointed it, as coordinated
  // leader election does. That client's credentials then say nothing about the holder's.
  const renewsItself = state.stamps.entries.some(
    ({ ownsHolder, ownsRenewTime }) => ownsHolder && ownsRenewTime,
  );
  // Go by the token of the holder's own write, if the webhook has seen one. Otherwise guess from the pod's volumes, although a program
  // can load other credentials than the mounted ones.
  let { lacksPodToken } = account;
  if (author === null && renewsItself) lacksPodToken = true;
  if (author != null && author.isFound !== true) lacksPodToken = false;
  return {
    identity,
    username: account.username,
    lacksPodToken,
    expiredRenewal: hasRunOut ? lockRecordOf(state)?.renewTime?.raw : undefined,
  };
}
