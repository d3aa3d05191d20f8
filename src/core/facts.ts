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
  /**
   * Set if the watch has not shown the lock's current renewal yet, so that this observation is about the previous renewal. The current
   * renewal is younger.
   */
  readonly isOfEarlierPair?: true;
}

/** A pod's namespace, name and uid, as a bound ServiceAccount token or the API server gives them. */
export interface PodRef {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /**
   * Set if no webhook replica saw this pod write to the lock. The pod was looked up instead, because the holder identity contains its name.
   */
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
   * Set if another holder may have taken and released the lock since this lease, in writes that the watch has not shown. Early takeovers
   * then only cause warnings.
   */
  readonly mayBeOver?: true;
}

/** A request to look up whether the holder's process still runs, in the pod that took or renewed the lock. */
export interface HolderProcessLookup {
  readonly pod: PodRef;
  readonly tenancy: HolderAcquireAndRenewTimes;
  /** The resource version at which the lock was last renewed. Null if it is not known. */
  readonly version: ResourceVersion | null;
  /**
   * Set if the holder identity may be the UID of a resource that any pod can renew for, and the lock's last write was a renewal. If the
   * holder's pod was already gone at that resource version, another pod has renewed.
   */
  readonly mayBeCarriedOn?: true;
  /** If set, the holder's process counts as ended only if it died, and not if its pod completed and left the lock held on purpose. */
  readonly asksForDeath?: true;
  /**
   * Set if the lookup's result may reject a second pod that uses the holder's identity (P5). The caller must then also read the ConfigMap
   * that replicas share, and check that it names the same pod as the holder's.
   */
  readonly needsConfirmation?: true;
}

/** The replica's knowledge of which pods have taken or renewed a lock, and under which holder identities. */
export interface KnownHolderPods {
  /** The pod that last took or renewed the lock for the current holder. Null if that pod is not known. */
  readonly holderPod: PodRef | null;
  /**
   * The pod whose write made the current holder the holder, or null if no webhook replica saw that write. A renewal by another pod never
   * changes this field.
   */
  readonly takenBy: PodRef | null;
  /**
   * Whether the holder's process still runs in the holder's pod. The value is `unasked` until a decision has requested a lookup of that
   * pod.
   */
  readonly holderProcess: HolderProcessState | 'unasked';
  /** The holder identity that the requester's pod last wrote into this lock. */
  readonly requesterAsserted: string | null;
  /** Whether the requester's pod once took or renewed the lock under the current holder's identity, and another pod has done so since. */
  readonly requesterSuperseded: boolean;
  /**
   * Set if another pod may lead under the same holder identity by now: since the holder's pod was last seen writing, the lease has expired
   * or a new leadership term has begun.
   */
  readonly isHolderPodOutdated?: true;
  /**
   * Set if the ConfigMap that webhook replicas share did not confirm the holder's pod: the ConfigMap could not be read, or names another
   * pod.
   */
  readonly isUnconfirmed?: true;
}

/** A lock with the same namespace and name as the lock being written, but of another kind, such as a ConfigMap lock beside a new Lease. */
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
  /**
   * The renew times (Unix milliseconds) that the holder in the request's new object has stored in this lock before. They reveal a replayed
   * renew time.
   */
  readonly storedRenewTimes: readonly number[];
  /**
   * The ConfigMap and Endpoints locks with the same namespace and name as the lock being written. They are given only for a Lease that
   * nobody has held yet.
   */
  readonly namesakes?: readonly SameNamedLockOfOtherKind[];
}

/** The input for a decision by a replica that knows nothing about the lock or the API server's time. */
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
