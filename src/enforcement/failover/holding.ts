/** The state that early release keeps for a lock that a policy covers. */
import type { LockRef, LockState } from '../../core/lock.ts';
import type { HolderAcquireAndRenewTimes } from '../../core/process.ts';
import type { ResourceVersion } from '../../core/resource-version.ts';
import { lockRecordOf } from '../../core/stamps.ts';
import type { ObservedStoredLock } from '../../core/stored.ts';
import { emptyDeadHolderEvidence, type DeadHolderEvidence, type DeadHolderEvidenceKind } from './plan.ts';
import {
  intervalsAfterRenewal,
  holderPodWatchStartsAt,
  watchedRenewalOf,
  type RecentRenewalIntervals,
} from './rhythm.ts';
import type { HolderDeclaredDead } from './self-check.ts';

/** The part of the renewal tracker that early release reads. */
export interface LocksTrackedForEarlyRelease {
  /** The held Leases that a policy covers. */
  readonly covered: Iterable<LockTrackedForEarlyRelease>;
  /** When the watch last showed a write to any Lease, on the monotonic clock. */
  readonly lastLeaseWriteAt: number;
  get(lock: LockRef): LockTrackedForEarlyRelease | undefined;
}

export interface LockTrackedForEarlyRelease {
  readonly lock: LockRef;
  /** The lock's latest stored state. Null once the lock is gone. */
  readonly latest: ObservedStoredLock | null;
  /** How often the holder renews. Null unless the lock is held, and a policy for early release covers it. */
  pace: HolderRenewalTiming | null;
  /** The search for a dead holder, from when the next renewal is due until it comes. */
  holding: LateHolderInvestigation | null;
  /** The evidence on which a holder of this lock was declared dead, if one was. */
  declaration: HolderDeclaredDead | null;
}

export interface HolderRenewalTiming {
  /** The lock as its last renewal stored it. */
  readonly renewed: ObservedStoredLock;
  readonly rhythm: RecentRenewalIntervals;
  /** When to begin checking whether the holder has died, on the monotonic clock. */
  readonly dueAt: number;
}

export function timingAfterRenewal(
  known: HolderRenewalTiming | null,
  before: ObservedStoredLock | null,
  renewed: ObservedStoredLock,
): HolderRenewalTiming {
  const leaseMs = leaseMsOf(renewed.state);
  // A holder that changes its lease duration may change its renewal interval with it.
  const goesOn = before?.holder === renewed.holder && leaseMsOf(before.state) === leaseMs;
  const rhythm = intervalsAfterRenewal(goesOn ? (known?.rhythm ?? null) : null, watchedRenewalOf(renewed));
  return { renewed, rhythm, dueAt: holderPodWatchStartsAt(rhythm, leaseMs) };
}

function leaseMsOf(state: LockState): number {
  return lockRecordOf(state)?.leaseDurationMs ?? 0;
}

/**
 * The search for a dead holder, after one renewal.
 * INVARIANT: the next renewal ends it, so an answer that arrives late cannot count against a later renewal.
 */
export class LateHolderInvestigation {
  readonly covered: LockTrackedForEarlyRelease;
  readonly lock: LockRef;
  readonly tenancy: HolderAcquireAndRenewTimes;
  /** The lock as the renewal stored it. */
  readonly renewed: ObservedStoredLock;
  readonly rhythm: RecentRenewalIntervals;
  /** The lock as it is now. Somebody may have labelled it since. */
  state: LockState;
  evidence: DeadHolderEvidence = emptyDeadHolderEvidence;
  /** When to plan the next step, on the monotonic clock. */
  dueAt: number;
  /** Why the lock is not released, for the log. Null if there is nothing to log. */
  why: string | null = null;
  /** The API server's message if it rejected a request for evidence. */
  rejection: string | null = null;
  /** Whether a search for the lock's fences has failed, and that was logged. */
  hasFenceFailed = false;
  /** This replica has looked for a reason to release the lock. */
  isExamined = false;
  /** Nothing more is to be done until the next renewal. */
  isSettled = false;
  /** The version at which a release met a conflict. The watch will show a later one. */
  outdated: ResourceVersion | null = null;
  readonly #tasks = new Map<DeadHolderEvidenceKind | 'release', AbortController>();

  constructor(
    covered: LockTrackedForEarlyRelease,
    { renewed, rhythm, dueAt }: HolderRenewalTiming,
    tenancy: HolderAcquireAndRenewTimes,
  ) {
    this.covered = covered;
    this.lock = covered.lock;
    this.tenancy = tenancy;
    this.renewed = renewed;
    this.state = (covered.latest ?? renewed).state;
    this.rhythm = rhythm;
    this.dueAt = dueAt;
  }

  get leaseMs(): number {
    return leaseMsOf(this.state);
  }

  isRunning(task: DeadHolderEvidenceKind | 'release'): boolean {
    return this.#tasks.has(task);
  }

  /** Runs `work` unless the task is running already. Its signal aborts when the search ends. */
  async run(
    task: DeadHolderEvidenceKind | 'release',
    work: (signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    const tasks = this.#tasks;
    if (tasks.has(task)) return;
    const controller = new AbortController();
    tasks.set(task, controller);
    try {
      await work(controller.signal);
    } finally {
      tasks.delete(task);
    }
  }

  stop(task: DeadHolderEvidenceKind): void {
    this.#tasks.get(task)?.abort();
  }

  /** Stops all tasks. */
  pause(): void {
    for (const controller of this.#tasks.values()) controller.abort();
  }

  settle(): void {
    this.isSettled = true;
    this.dueAt = Infinity;
    this.pause();
  }
}
