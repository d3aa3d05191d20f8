/**
 * The answer to one write: pure data, so that it can be logged, replayed and compared.
 */
import type { Expiry } from './expiry.ts';
import type { PodRef, HolderProcessLookup } from './facts.ts';
import type { LockState } from './lock.ts';
import type { Enforcement, ViolationReason } from './reasons.ts';
import type { ResourceVersion } from './resource-version.ts';
import type { LockWriteKind } from './transition.ts';

/** Clauses of docs/semantics.md, one or more to a rule. */
export type SpecClauseId =
  | 'C3' | 'C4' | 'U3' | 'U6' | 'U7' | 'U8' | 'U11' | 'U12' | 'U13' | 'U14' | 'U15' | 'U16' | 'U17' | 'U18' | 'U19'
  | 'U20' | 'U21' | 'D4' | 'S1' | 'S2' | 'W1' | 'W2' | 'W3' | 'W4' | 'P1' | 'P2' | 'P3' | 'P4' | 'P5'; // prettier-ignore

/** A rule's finding, with its enforcement under the effective settings. `message` is one human-readable sentence. */
export interface Violation {
  readonly clause: SpecClauseId;
  readonly reason: ViolationReason;
  readonly enforcement: Enforcement;
  readonly message: string;
  /** The violation would not reject the write even if its rule were set to `Deny`: the evidence is weak, or the requester is exempt. */
  readonly isCapped?: true;
}

/** Who deleted, released or shortened a held lock. It decides whether the old lease stays protected by a tombstone. */
export type LeaseEndedBy = 'holder' | 'system' | 'other' | 'unknown';

/**
 * Who deleted, released or shortened a lock, before the lookup of the holder's pod has finished. `suspected` becomes `other` if the
 * holder's process was running.
 */
export type LeaseEndedByOrSuspected = LeaseEndedBy | 'suspected';

/** The object and resource version that a write was made for. The API server can store the write only in their place. */
export interface WriteTargetVersion {
  /** The object's uid. Empty if it is not known. */
  readonly uid: string;
  /** The resource version that the write replaces: `nothing` for a creation, and null if it is not known. */
  readonly replaces: ResourceVersion | 'nothing' | null;
}

/**
 * A fact for this replica to remember once it sees the write stored: which identity the requester's pod wrote, or who deleted the lock.
 * Dry runs, rejected writes and writes that show neither have no effect.
 */
export type WriteEffectOnLockMemory =
  | (WriteTargetVersion & {
      readonly kind: 'asserted';
      readonly holder: string;
      readonly renewTime: string | null;
      /** The requester's pod. Null if its token is bound to no pod, or if it renews an identity that belongs to another pod. */
      readonly pod: PodRef | null;
      /** The write is a renewal: the lock had this holder before. */
      readonly renews?: true;
      /**
       * The rule of one pod per identity (P5) applies, and needs a shared fact from the present term. So an outdated fact is replaced, even
       * if it names the same pod.
       */
      readonly refreshes?: true;
    })
  /**
   * The write leaves the lock without a holder, while a tombstone protects an earlier lease. `traces`: see `holderTracesOf`. `frees`:
   * a forced release ends that protection.
   */
  | (WriteTargetVersion & { readonly kind: 'vacant'; readonly traces: string; readonly frees?: true })
  /**
   * The write removes the lease in `state` from the object: it deletes the lock, or it releases it or shortens its lease (`isEmptying`).
   */
  | {
      readonly kind: 'ended';
      readonly state: LockState;
      readonly attribution: LeaseEndedByOrSuspected;
      readonly isEmptying?: true;
    };

export interface Decision {
  readonly outcome: 'Allow' | 'Deny';
  /** The policy that is responsible for the first violation. Without a violation, the most specific policy, or `built-in defaults`. */
  readonly policy: string;
  readonly transition: LockWriteKind;
  /** Sorted by enforcement: Deny, Warn, Audit. Empty for nearly every write. */
  readonly violations: readonly Violation[];
  /** The state of the lease before the write, from the lock itself or from its tombstone. */
  readonly expiry: Expiry;
  readonly effect: WriteEffectOnLockMemory | null;
  /** If not null, the caller should look up this process and decide again, because its state can change the decision. */
  readonly question: HolderProcessLookup | null;
}
