/** The state that is kept for each lock that a policy allows lockwarden to release early if its holder dies. */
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

export interface CoveredLock {
  readonly lock: LockRef;
  /** The lock's latest stored state; null once the lock is deleted. */
  latest: ObservedStoredLock | null;
  /** How often the holder renews. Null unless the lock is held, and has a policy for releasing it early. */
  pace: HolderRenewalTiming | null;
  /** The investigation of whether the holder has died, from when the next renewal is due until it comes. */
  holding: LateHolderInvestigation | null;
  /** The evidence on which a holder of this lock was declared dead, if one was. */
  declaration: HolderDeclaredDead | null;
}

interface HolderRenewalTiming {
  /** The lock as it was stored by its holder's last renewal. */
  readonly renewed: ObservedStoredLock;
  readonly rhythm: RecentRenewalIntervals;
  /** When to begin checking whether the holder has died, unless it renews first. On the monotonic clock. */
  readonly dueAt: number;
}

export function updatedHolderRenewalTiming(
  known: HolderRenewalTiming | null,
  before: ObservedStoredLock | null,
  renewed: ObservedStoredLock,
): HolderRenewalTiming {
  const leaseMs = leaseMsOf(renewed.state);
  // The renewal intervals are measured anew if the holder or its lease duration changes, as either may bring a new interval.
  const goesOn = before?.holder === renewed.holder && leaseMsOf(before.state) === leaseMs;
  const rhythm = intervalsAfterRenewal(goesOn ? (known?.rhythm ?? null) : null, watchedRenewalOf(renewed));
  return { renewed, rhythm, dueAt: holderPodWatchStartsAt(rhythm, leaseMs) };
}

function leaseMsOf(state: LockState): number {
  return lockRecordOf(state)?.leaseDurationMs ?? 0;
}

/**
 * The investigation of whether a holder has died since one particular renewal. INVARIANT: the next renewal ends the investigation, so
 * evidence that arrives late cannot count against a later renewal.
 */
export class LateHolderInvestigation {
  readonly covered: CoveredLock;
  readonly lock: LockRef;
  readonly tenancy: HolderAcquireAndRenewTimes;
  /** The lock as it was stored by the last renewal before the holder became late. */
  readonly renewed: ObservedStoredLock;
  readonly rhythm: RecentRenewalIntervals;
  /** The lock's current state. Somebody may have changed it since the last renewal, for example by adding a label. */
  state: LockState;
  evidence: DeadHolderEvidence = emptyDeadHolderEvidence;
  /** When to decide again whether to release the lock, on the monotonic clock. */
  dueAt: number;
  /** Why the late holder's lock has not been released early, for the log. Null if there is nothing to log. */
  why: string | null = null;
  /** The API server's error message, if it answered Forbidden to a request for the holder's pod, fences or lock. */
  rejection: string | null = null;
  /** Whether reading the lock's fences has failed once already, so that the failure is logged only once. */
  hasFenceFailed = false;
  /** Whether this replica has looked for a reason to release the lock early. Only then does it report the lock's expiry. */
  isExamined = false;
  /** Whether the investigation of the holder is over, so that nothing more is done until the next renewal. */
  isSettled = false;
  /** The resource version at which a release of the lock got a conflict. The next attempt waits for a later version. */
  outdated: ResourceVersion | null = null;
  readonly #tasks = new Map<DeadHolderEvidenceKind | 'release', AbortController>();

  constructor(
    covered: CoveredLock,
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

  /** Runs `work` unless the same task is already running for this lock. The signal aborts when the investigation ends. */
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

  /** Aborts all running tasks for this lock: the pod watch, the reads of its fences and of the lock, and the release. */
  pause(): void {
    for (const controller of this.#tasks.values()) controller.abort();
  }

  settle(): void {
    this.isSettled = true;
    this.dueAt = Infinity;
    this.pause();
  }
}
