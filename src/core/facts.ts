/**
 * The inputs of a decision besides the write itself. They are a replica's observations, and any of them may be missing. Every field has a
 * value for "unknown", which never causes a rejection.
 */
import type { LockKind, LockState } from './lock.ts';
import type { HolderProcessState, HolderAcquireAndRenewTimes } from './process.ts';
import type { ResourceVersion } from './resource-version.ts';
import type { ApiServerTimeBounds } from './server-clock.ts';
import type { Interval, ServerMs } from './time.ts';

/**
 * When the current (holder, renew time) pair was stored, as this replica saw it. `ageMs` bounds the time since then on the monotonic clock.
 * `stampedAt` is the API server's stamp of that write, or null if the replica only found the pair in a list.
 */
export interface RenewalObservation {
  readonly ageMs: Interval;
  readonly stampedAt: ServerMs | null;
  /** The watch has not shown the current renewal yet, so this observation is about the one before. The current renewal is younger. */
  readonly isOfEarlierPair?: true;
}

/** A pod, as bound tokens and the API server identify it. */
export interface PodRef {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /** No replica saw this pod write. It was looked up, because the holder's identity names it. */
  readonly isFound?: true;
}

/**
 * The last lease of a lock that was deleted, released or shortened. `attribution` says who did that. `other`: provably neither the holder
 * nor the system. `suspected`: counts as `other` if the holder's process still runs. `unknown`: no proof, so the tombstone only causes
 * warnings.
 */
export interface LeaseTombstone {
  readonly state: LockState;
  readonly observation: RenewalObservation | null;
  readonly attribution: 'other' | 'suspected' | 'unknown';
  /** The pod that last took or renewed the lock for that holder, if a replica saw the write. */
  readonly holderPod: PodRef | null;
  /** The lock may have been held and released since, by writes that the watch has not shown. So the tombstone only causes warnings. */
  readonly mayBeOver?: true;
}

/** A request to look up whether the holder's process still runs, in the pod that took or renewed the lock. */
export interface HolderProcessLookup {
  readonly pod: PodRef;
  readonly tenancy: HolderAcquireAndRenewTimes;
  /** The resource version at which the lock was last renewed. Null if it is not known. */
  readonly version: ResourceVersion | null;
  /** The identity may be the UID of a resource, and `version` is that of a renewal. If the pod was gone by then, another pod has renewed. */
  readonly mayBeCarriedOn?: true;
  /** The process counts as ended only if it died, and not if its pod completed and left the lock held on purpose. */
  readonly asksForDeath?: true;
  /** The answer may reject a second pod with the holder's identity (P5), so the caller must also check that the shared facts name `pod`. */
  readonly needsConfirmation?: true;
}

/** Which pods have taken or renewed this lock under which holder identities. */
export interface KnownHolderPods {
  /** The pod that last took or renewed the lock for the present holder, if a replica saw that write. */
  readonly holderPod: PodRef | null;
  /** The pod that took the lock for the present holder, if a replica saw that write. A renewal never changes it. */
  readonly takenBy: PodRef | null;
  /** Whether the holder's process still runs in `holderPod`: `unasked` until a decision asks for it. */
  readonly holderProcess: HolderProcessState | 'unasked';
  /** The holder identity that the requester's pod last wrote into this lock. */
  readonly requesterAsserted: string | null;
  /** The requester's pod once wrote the present holder's identity, and another pod has written it since. */
  readonly requesterSuperseded: boolean;
  /**
   * Since `holderPod` was seen writing, the lease has expired or a new term has begun under the same identity. Another pod may lead by now.
   */
  readonly isHolderPodOutdated?: true;
  /** The published facts could not be read, or they name another pod than `holderPod`. */
  readonly isUnconfirmed?: true;
}

/** A lock of another kind, with the namespace and the name of the one that is written. */
export interface SameNamedLockOfOtherKind {
  readonly kind: LockKind;
  readonly state: LockState;
  readonly observation: RenewalObservation | null;
}

export interface DecisionFacts {
  /** Bounds on the API server's present time, in Unix milliseconds; null when the replica has not learnt it yet. */
  readonly serverNow: ApiServerTimeBounds | null;
  /** When this replica saw the holder and renew time in `write.before` stored. */
  readonly observation: RenewalObservation | null;
  readonly tombstone: LeaseTombstone | null;
  readonly bindings: KnownHolderPods;
  /** Renew times (Unix milliseconds) that `write.after`'s holder has stored on this lock before. */
  readonly storedRenewTimes: readonly number[];
  /** The locks of other kinds with the same name. They are given only for a Lease that nobody has held yet. */
  readonly namesakes?: readonly SameNamedLockOfOtherKind[];
}

/** The facts of a replica that has seen nothing. */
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
