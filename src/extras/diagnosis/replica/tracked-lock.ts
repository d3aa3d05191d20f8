/** What the diagnosis keeps about one lock. `trouble` and `longGap` are usually null while the lock is renewed on time. */
import type { LockRef } from '../../../core/lock.ts';
import type { ResourceVersion } from '../../../core/memory/resource-version.ts';
import type { ObservedStoredLock } from '../../../core/memory/stored.ts';
import { emptyHistory, type TermHistory } from '../../../history/history.ts';
import type { LeadershipTerm } from '../../../history/term.ts';
import type { LockEntry } from '../../../webhook/judge/lock-table.ts';
import type { RenewalGap } from '../../../symptoms/near-miss.ts';
import type { SharedIdentityDetector } from '../../../symptoms/shared-identity.ts';
import type { DiagnosisFact, LockLoss } from '../../../symptoms/loss.ts';

export class TrackedLock {
  /** From the watch. Empty if the diagnosis does not cover the lock. */
  history: TermHistory = emptyHistory;
  /** The renewals of the current term that this replica has allowed. They are kept apart, because only admission requests name the pod. */
  allowedRenewals: TermHistory = emptyHistory;
  /** The lock at its last renewal, if a later write such as a release has changed it; otherwise null. */
  renewed: ObservedStoredLock | null = null;
  trouble: LockTrouble | null = null;
  longGap: LongRenewalGap | null = null;
  /** Looks for several processes under one identity. Null until the watch shows an update of a held lock. */
  sharing: SharedIdentityDetector | null = null;
  readonly #entry: LockEntry;

  constructor(entry: LockEntry) {
    this.#entry = entry;
  }

  get lock(): LockRef {
    return this.#entry.lock;
  }

  /** The latest holder's term. Null if there was none, or it wrote no lease duration. */
  get term(): LeadershipTerm | null {
    const { term } = this.history;
    return term?.leaseMs === Infinity ? null : term;
  }

  get latest(): ObservedStoredLock | null {
    return this.#entry.memory.stored;
  }
}

export function trackedLockOf(entry: LockEntry | undefined): TrackedLock | undefined {
  return entry?.notes instanceof TrackedLock ? entry.notes : undefined;
}

/** A change of a lock, as the tracker passes it to its listeners. `before` or `after` is null if the lock is absent or unknown. */
export interface TrackedLockChange {
  readonly lock: LockRef;
  readonly before: ObservedStoredLock | null;
  readonly after: ObservedStoredLock | null;
  readonly tracked: TrackedLock;
  /**
   * Set if the write is an acquisition or a renewal. `loss` says how the previous term ended or was interrupted, if it was, and `renewed`
   * is the lock at the previous renewal.
   */
  readonly leaderWrite: { readonly loss: LockLoss | null; readonly renewed: ObservedStoredLock } | null;
}

/** What a replica has learned about a lock since its last renewal that may explain a loss. */
export interface LockTrouble {
  /** The earliest and the latest of this replica's rejections since the lock was last renewed or acquired. */
  rejections: readonly DiagnosisFact[];
  /** The last release or deletion by somebody else than the holder that this replica has allowed. */
  foreignEnd: ForeignEnd | null;
  /** The case that is open because the lock has no leader; null while it has one. */
  vacancy: LockLossInvestigation | null;
}

/** A release or deletion of a lock by somebody else than its holder. */
export interface ForeignEnd {
  readonly by: 'stranger' | 'deleter';
  readonly user: string;
  readonly atMs: number;
  /**
   * The version before the write, which matches the admission request to its watch event. A time could not: such a write may have no
   * managedFields timestamp, and the watch may lag.
   */
  readonly version: ResourceVersion | null;
}

/** A case: one loss, the facts found about it so far, and the state of the search. */
export interface LockLossInvestigation {
  readonly tracked: TrackedLock;
  readonly renewed: ObservedStoredLock;
  loss: LockLoss;
  facts: readonly DiagnosisFact[];
  /** When the next look, a round of reads, is due. `looks` counts those since a successor took the lock, or should have. */
  dueMs: number;
  looks: number;
  /** How many direct reads have not confirmed that nobody leads. An unconfirmed loss is reported only once there is a new holder. */
  failedConfirmations: number;
  /** Whether a direct read has confirmed that nobody leads. */
  isConfirmed: boolean;
  /** Whether the lock counts in the metric of leaderless locks. Null until the loss is reported. */
  isOutage: boolean | null;
  /** When any replica last rejected a candidate for the vacant lock. */
  rejectedAtMs?: number;
}

/**
 * A renewal interval that used up most of the lease. It is reported as a near miss once later renewals show that the usual one is much
 * shorter.
 */
export interface LongRenewalGap {
  readonly gap: RenewalGap;
  /** The resourceVersion of the late renewal. All replicas derive the same Event name from it. */
  readonly version: ResourceVersion;
  readonly laterGapsMs: readonly number[];
}
