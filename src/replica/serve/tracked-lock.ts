/**
 * The part of a lock's entry in `LockMemories` that is about its renewals. Failover keeps its state in `holding` and `declaration`,
 * incidents in `trouble`, and near misses in `suspect`. These four are usually null while the lock is renewed on time.
 */
import type { LockRef } from '../../core/lock.ts';
import type { ResourceVersion } from '../../core/resource-version.ts';
import type { ObservedStoredLock } from '../../core/stored.ts';
import type { DiagnosisFact, LockLoss } from '../../reports/diagnosis/evidence.ts';
import { emptyLeadershipHistory, type LockLeadershipHistory } from '../../reports/history/history.ts';
import type { LeadershipTerm } from '../../reports/history/term.ts';
import type {
  LockTrackedForEarlyRelease,
  LateHolderInvestigation,
  HolderRenewalTiming,
} from '../../enforcement/failover/holding.ts';
import type { HolderDeclaredDead } from '../../enforcement/failover/self-check.ts';
import type { LockEntry } from '../../enforcement/judge/lock-table.ts';
import type { IntervalBetweenRenewals } from '../../reports/records/near-miss.ts';
import type { SharedIdentityDetector } from '../../reports/records/shared-identity.ts';

export class TrackedLock implements LockTrackedForEarlyRelease {
  /** The lock's terms as the watch shows them. The history stays empty if the lock elects nobody. */
  history: LockLeadershipHistory = emptyLeadershipHistory;
  /** The renewals of the present term that this replica has allowed. Only their reviews name the pods. */
  reviewed: LockLeadershipHistory = emptyLeadershipHistory;
  /** The state of the term's last renewal, if it is not the latest, as after a release. */
  renewed: ObservedStoredLock | null = null;
  pace: HolderRenewalTiming | null = null;
  holding: LateHolderInvestigation | null = null;
  declaration: HolderDeclaredDead | null = null;
  trouble: LockLossEvidence | null = null;
  suspect: LongRenewalGap | null = null;
  /** Looks for several processes behind one identity. Null until an election is seen to be written. */
  sharing: SharedIdentityDetector | null = null;
  /** Whether a free Lease belongs to a program that writes no lease duration. */
  isLeaseless = false;
  readonly #entry: LockEntry;

  constructor(entry: LockEntry) {
    this.#entry = entry;
  }

  get lock(): LockRef {
    return this.#entry.lock;
  }

  /** The term of the last holder. Null if there was none, or its record has no lease duration. */
  get term(): LeadershipTerm | null {
    const { term } = this.history;
    return term?.leaseMs === Infinity ? null : term;
  }

  get latest(): ObservedStoredLock | null {
    return this.#entry.memory.stored;
  }
}

/** A write that the tracker passes to its listeners. `before` and `after` are null if the lock is absent or unknown. */
export interface LockChange {
  readonly lock: LockRef;
  readonly before: ObservedStoredLock | null;
  readonly after: ObservedStoredLock | null;
  readonly tracked: TrackedLock;
  /** Set if the write shows that somebody leads. `loss` says how the previous term ended or paused, and `renewed` is its last renewal. */
  readonly leads: { readonly loss: LockLoss | null; readonly renewed: ObservedStoredLock } | null;
}

/** The evidence about a lock that may lose its leader. */
export interface LockLossEvidence {
  /** The writes that this replica has rejected since the last one that was stored. */
  rejections: readonly DiagnosisFact[];
  /** The last release or deletion that this replica has allowed to somebody other than the holder. */
  foreignEnd: NonHolderReleaseOrDeletion | null;
  /** The search for the cause, while nobody leads. */
  vacancy: LockLossInvestigation | null;
}

export interface NonHolderReleaseOrDeletion {
  readonly by: 'stranger' | 'deleter';
  readonly atMs: number;
  /**
   * The resource version that the write replaces. Its time would not identify it, because such a write may have no stamp, and the watch may
   * lag.
   */
  readonly version: ResourceVersion | null;
}

/** A lost lock whose cause is being looked for. */
export interface LockLossInvestigation {
  readonly tracked: TrackedLock;
  readonly renewed: ObservedStoredLock;
  loss: LockLoss;
  facts: readonly DiagnosisFact[];
  /** The time of the next lookup, and the number of lookups since the lock was taken or should have been. */
  dueMs: number;
  looks: number;
  /** How many reads have failed to confirm the loss. An unconfirmed loss is never reported. */
  doubts: number;
  /** A direct read from the API server has shown that the lock expired. */
  isConfirmed: boolean;
  /** Until this time, the lock counts as leaderless if nobody takes it. Null until the loss is reported. */
  countsUntilMs: number | null;
}

/** A long gap between renewals. It is a near miss once the holder has gone on with much shorter ones. */
export interface LongRenewalGap {
  readonly gap: IntervalBetweenRenewals;
  /** The version of the renewal that ended the gap. All replicas agree on it. */
  readonly version: ResourceVersion;
  readonly laterGapsMs: readonly number[];
}
