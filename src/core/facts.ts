/**
 * The types of what a webhook replica knows about a lock when it decides on a write. Any of this knowledge may be missing: every field has
 * a value for "unknown", which never causes a rejection.
 */
import type { LockKind, LockState } from './lock.ts';
import type { HolderProcessState, HolderAcquireAndRenewTimes } from './process.ts';
import type { ResourceVersion } from './resource-version.ts';
import type { ApiServerTimeBounds } from './server-clock.ts';
import type { Interval, ServerMs } from './time.ts';

/**
 * When a lock's current renewal was stored, as this replica saw it. `ageMs` bounds the time since then on the monotonic clock. `stampedAt`
 * is the API server's managedFields timestamp of that write, or null if the replica only found the renewal in a list.
 */
export interface RenewalObservation {
  readonly ageMs: Interval;
  readonly stampedAt: ServerMs | null;
  /** Set if this observation is about an earlier renewal than the lock's current one, because the watch is behind. */
  readonly isOfEarlierPair?: true;
}

export interface PodRef {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /** Set if no replica saw this pod write to the lock. The pod was looked up because the holder identity contains its name. */
  readonly isFound?: true;
}

/**
 * The remembered last lease of a lock that was deleted, released or shortened, which keeps other candidates out until it expires.
 * `attribution` says who ended the lease. `other`: provably neither the holder nor the system. `suspected`: counts as `other` if the
 * holder's process still runs. `unknown`: there is no proof, so early takeovers only cause warnings.
 */
export interface LeaseTombstone {
  readonly state: LockState;
  readonly observation: RenewalObservation | null;
  readonly attribution: 'other' | 'suspected' | 'unknown';
  /** The pod that last took or renewed the lock before it was deleted, released or shortened. Null if that pod is not known. */
  readonly holderPod: PodRef | null;
  /**
   * Set if this replica may have missed a later holder that took and released the lock. Taking the lock before the remembered lease has
   * expired then only causes a warning.
   */
  readonly mayBeOver?: true;
}

/** A request to look up whether the holder's process still runs, in the pod that took or renewed the lock. */
export interface HolderProcessLookup {
  readonly pod: PodRef;
  readonly tenancy: HolderAcquireAndRenewTimes;
  /** The lock's resource version, which is usually that of its last renewal. Null if it is not known. */
  readonly version: ResourceVersion | null;
  /**
   * Set if the holder identity may be the UID of a resource, such as a job, for which any pod can renew, and the lock's last write was a
   * renewal. If the holder's pod was already gone at the resource version `version`, another pod has made that renewal.
   */
  readonly mayBeCarriedOn?: true;
  /** If set, the pod lookup does not count the holder's process as ended when its pod has completed and left the lock held on purpose. */
  readonly asksForDeath?: true;
  /**
   * Set if this pod lookup may lead to the rejection of a second pod that uses the holder's identity (P5). The caller must then also read
   * the ConfigMap in which replicas share each holder's pod, and check that it names the same pod.
   */
  readonly needsConfirmation?: true;
}

/** The replica's knowledge of which pods have taken or renewed a lock, and under which holder identities. */
export interface KnownHolderPods {
  /** The pod that last took or renewed the lock for the current holder. Null if that pod is not known. */
  readonly holderPod: PodRef | null;
  /** The pod that took the lock for the current holder, or null if no replica saw that write. Renewals never change this field. */
  readonly takenBy: PodRef | null;
  /** Whether the holder's process still runs in its pod. `unasked` until a decision has requested a lookup of that pod. */
  readonly holderProcess: HolderProcessState | 'unasked';
  /** The holder identity that the requester's pod last wrote into this lock. */
  readonly requesterAsserted: string | null;
  /** Whether the requester's pod once took or renewed the lock under the current holder identity, and another pod has since. */
  readonly requesterSuperseded: boolean;
  /**
   * Set if another pod may lead under the same holder identity by now: since the holder's pod was last seen writing, the lease has expired
   * or a new leadership term has begun.
   */
  readonly isHolderPodOutdated?: true;
  /** Set if the ConfigMap that replicas share did not confirm the holder's pod: it could not be read, or names another pod. */
  readonly isUnconfirmed?: true;
}

/** A lock with the namespace and name of the lock being written, but of another kind, such as a ConfigMap beside a new Lease. */
export interface SameNamedLockOfOtherKind {
  readonly kind: LockKind;
  readonly state: LockState;
  readonly observation: RenewalObservation | null;
}

export interface DecisionFacts {
  /** Bounds on the API server's present time, in Unix milliseconds; null when the replica has not learnt it yet. */
  readonly serverNow: ApiServerTimeBounds | null;
  /** When the renewal in the request's old object was stored, as far as this replica observed it. */
  readonly observation: RenewalObservation | null;
  readonly tombstone: LeaseTombstone | null;
  readonly bindings: KnownHolderPods;
  /** The renew times (Unix milliseconds) that the write's holder has stored in this lock before. They reveal a replayed time. */
  readonly storedRenewTimes: readonly number[];
  /** The ConfigMap and Endpoints locks with the same namespace and name. They are given only for a Lease that was never held. */
  readonly namesakes?: readonly SameNamedLockOfOtherKind[];
}

export const emptyDecisionFacts: DecisionFacts = {
  serverNow: null,
  observation: null,
  tombstone: null,
  bindings: {
    holderPod: null,
    takenBy: null,
    holderProcess: 'unasked',
    requesterAsserted: null,
    requesterSuperseded: false,
  },
  storedRenewTimes: [],
};
