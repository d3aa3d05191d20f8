/** What the diagnosis keeps about one lock. `trouble` and `suspect` are usually null while the lock is renewed on time. */
import type { LockRef } from '../../../core/lock.ts';
import type { ResourceVersion } from '../../../core/resource-version.ts';
import type { ObservedStoredLock } from '../../../core/stored.ts';
import type { DiagnosisFact, LockLoss } from '../evidence.ts';
import { emptyLeadershipHistory, type LockLeadershipHistory } from '../../history/history.ts';
import type { LeadershipTerm } from '../../history/term.ts';
import type { LockEntry } from '../../../webhook/judge/lock-table.ts';
import type { IntervalBetweenRenewals } from '../near-miss.ts';
import type { SharedIdentityDetector } from '../shared-identity.ts';

export class TrackedLock {
  /** The lock's leadership terms, as derived from watch events. Empty if the lock is not used for leader election. */
  history: LockLeadershipHistory = emptyLeadershipHistory;
  /**
   * The renewals in the current leadership term that this replica's webhook has allowed. They are kept apart from the watch's history,
   * because only admission requests name the writing pod.
   */
  reviewed: LockLeadershipHistory = emptyLeadershipHistory;
  /** The lock's state at the holder's last renewal, kept if a later write, such as a release, has changed the lock. Otherwise null. */
  renewed: ObservedStoredLock | null = null;
  trouble: LockLossEvidence | null = null;
  suspect: LongRenewalGap | null = null;
  /** Detects several processes that renew under one holder identity. Null until the watch shows an update of a held lock. */
  sharing: SharedIdentityDetector | null = null;
  readonly #entry: LockEntry;

  constructor(entry: LockEntry) {
    this.#entry = entry;
  }

  get lock(): LockRef {
    return this.#entry.lock;
  }

  /** The leadership term of the lock's most recent holder. Null if there was none, or if it wrote no lease duration. */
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

/** A change of a lock, for the renewal tracker's listeners. `before` or `after` is null if the lock is absent or unknown. */
export interface TrackedLockChange {
  readonly lock: LockRef;
  readonly before: ObservedStoredLock | null;
  readonly after: ObservedStoredLock | null;
  readonly tracked: TrackedLock;
  /**
   * Non-null if the write shows that somebody leads, as an acquisition or a renewal does. `loss` says how the previous leadership term
   * ended or was interrupted, if it was, and `renewed` is the lock's state at the previous renewal.
   */
  readonly leads: { readonly loss: LockLoss | null; readonly renewed: ObservedStoredLock } | null;
}

export interface LockLossEvidence {
  /** The earliest and the latest writes that this replica has rejected since the lock was last renewed or acquired. */
  rejections: readonly DiagnosisFact[];
  /** The last release or deletion of this lock by somebody other than the holder that this replica's webhook has allowed. */
  foreignEnd: NonHolderReleaseOrDeletion | null;
  /** The investigation of why the lock has lost its leader. Null while the lock has a leader. */
  vacancy: LockLossInvestigation | null;
}

export interface NonHolderReleaseOrDeletion {
  readonly by: 'stranger' | 'deleter';
  readonly atMs: number;
  /**
   * The lock's resourceVersion before the release or deletion, which matches the admission request to its watch event. A time could not do
   * that, because such a write may have no managedFields timestamp, and the watch may lag.
   */
  readonly version: ResourceVersion | null;
}

export interface LockLossInvestigation {
  readonly tracked: TrackedLock;
  readonly renewed: ObservedStoredLock;
  loss: LockLoss;
  facts: readonly DiagnosisFact[];
  /**
   * `dueMs` is when the lost lock and its holder's pod are examined next. `looks` counts the examinations since a successor took the lock,
   * or should have taken it.
   */
  dueMs: number;
  looks: number;
  /**
   * How many direct reads have failed to confirm that the lock has no leader. Without that confirmation, the loss is reported only once the
   * lock has a new holder.
   */
  doubts: number;
  /** Whether a direct read from the API server has confirmed that the lock has no leader. */
  isConfirmed: boolean;
  /** Whether the lock counts in the metric of leaderless locks. Null until the loss is reported. */
  isOutage: boolean | null;
}

/**
 * An interval between two renewals that used up most of the lease. It is reported as a nearly lost lock once later renewals show that the
 * holder's usual interval is much shorter.
 */
export interface LongRenewalGap {
  readonly gap: IntervalBetweenRenewals;
  /** The resourceVersion of the late renewal. It is the same on all replicas, so they derive the same Event name from it. */
  readonly version: ResourceVersion;
  readonly laterGapsMs: readonly number[];
}
