/** The types of the decision on one write to a lock. A decision is pure data, so that it can be logged, replayed and compared. */
import type { Expiry } from './expiry.ts';
import type { PodRef, HolderProcessLookup } from './facts.ts';
import type { LockState } from './lock.ts';
import type { Enforcement, ViolationReason } from './reasons.ts';
import type { ResourceVersion } from './resource-version.ts';
import type { LockWriteKind } from './transition.ts';

/** The ids of the clauses in the specification, docs/semantics.md. Each admission rule implements one or more clauses. */
export type SpecClauseId =
  | 'C3' | 'C4' | 'U3' | 'U6' | 'U7' | 'U8' | 'U11' | 'U12' | 'U13' | 'U14' | 'U15' | 'U16' | 'U17' | 'U18' | 'U19'
  | 'U20' | 'U21' | 'D4' | 'S1' | 'S2' | 'W1' | 'W2' | 'W3' | 'W4' | 'P1' | 'P2' | 'P3' | 'P4' | 'P5'; // prettier-ignore

/** A rule that a write breaks, with the action that the effective policy sets for it. `message` is one human-readable sentence. */
export interface Violation {
  readonly clause: SpecClauseId;
  readonly reason: ViolationReason;
  readonly enforcement: Enforcement;
  readonly message: string;
  /** Set if even `Deny` for this rule would not reject the write, because the evidence is weak or the requester is exempt. */
  readonly isCapped?: true;
}

/**
 * Who deleted, released or shortened a held lock. After the `holder` or the `system`, any candidate may take the lock at once. After some
 * `other` writer, takeovers are rejected until the old lease expires; after an `unknown` writer, they cause a warning.
 */
export type LeaseEndedBy = 'holder' | 'system' | 'other' | 'unknown';

/**
 * Who deleted, released or shortened a lock, with the extra value `suspected` for as long as the lookup of the holder's pod has no result.
 * `suspected` becomes `other` (not the holder) if the holder's process turns out to be running.
 */
export type LeaseEndedByOrSuspected = LeaseEndedBy | 'suspected';

/** The object and resource version that a write replaces. The API server stores the write only if that version is still current. */
export interface WriteTargetVersion {
  /** The uid of the lock object. Empty if it is not known. */
  readonly uid: string;
  /** The resource version that the write replaces: `nothing` for a creation, and null if it is not known. */
  readonly replaces: ResourceVersion | 'nothing' | null;
}

/**
 * The information that a replica remembers from an allowed write, once it sees the write stored: which holder identity the requester's pod
 * wrote, or who deleted or released the lock. Dry runs and rejected writes leave no such information.
 */
export type WriteEffectOnLockMemory =
  | (WriteTargetVersion & {
      readonly kind: 'asserted';
      readonly holder: string;
      readonly renewTime: string | null;
      /**
       * The pod that took or renewed the lock. Null if the requester's token is bound to no pod, or if the requester has renewed under
       * another pod's holder identity.
       */
      readonly pod: PodRef | null;
      /** Set if the write is a renewal and not a takeover: the lock had the same holder before. */
      readonly renews?: true;
      /**
       * Set if this renewal must replace an outdated record of the holder's pod, even a record that names the same pod. The rule of one pod
       * per holder identity (P5) needs a record from the current leadership term.
       */
      readonly refreshes?: true;
    })
  /**
   * A write that leaves a deleted or released lock without a holder, while the last holder's lease still keeps candidates out. `traces` is
   * the written times and transition count, by which the replica recognises the write once it is stored. `frees` marks a forced release,
   * which lets candidates take the lock at once.
   */
  | (WriteTargetVersion & { readonly kind: 'vacant'; readonly traces: string; readonly frees?: true })
  /**
   * A write that ends a lease early: it deletes the lock, or it releases the lock or shortens the lease (`isEmptying`). `state` is the lock
   * before the write.
   */
  | {
      readonly kind: 'ended';
      readonly state: LockState;
      readonly attribution: LeaseEndedByOrSuspected;
      readonly isEmptying?: true;
    };

export interface Decision {
  readonly outcome: 'Allow' | 'Deny';
  /** The policy that set the strictest violated rule. Without a violation, the lock's most specific policy, or `built-in defaults`. */
  readonly policy: string;
  readonly transition: LockWriteKind;
  /** The rules that the write breaks, strictest first: Deny, Warn, Audit. Empty for nearly every write. */
  readonly violations: readonly Violation[];
  /** Whether the lease was live before the write. For a deleted or released lock, this is about its remembered last lease. */
  readonly expiry: Expiry;
  readonly effect: WriteEffectOnLockMemory | null;
  /** If not null, the caller should look up whether the holder's process still runs, and decide again with the answer. */
  readonly question: HolderProcessLookup | null;
}
