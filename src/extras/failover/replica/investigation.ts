/** The state of each *covered* lock, which a policy lets lockwarden release early, and of the investigation if its holder renews late. */
import type { LockRef, LockState } from '../../../core/lock.ts';
import type { HolderTerm } from '../../../core/holder/process.ts';
import type { ResourceVersion } from '../../../core/memory/resource-version.ts';
import { lockRecordOf } from '../../../core/time/stamps.ts';
import type { ObservedStoredLock } from '../../../core/memory/stored.ts';
import { noHolderEvidence, type DeadHolderEvidence, type Inquiry } from '../plan.ts';
import { nextRhythm, podWatchStartsAt, watchedRenewalOf, type RenewalRhythm } from '../rhythm.ts';
import type { HolderDeclaredDead } from './self-check.ts';

export interface CoveredLock {
  readonly lock: LockRef;
  /** The lock as the watch last showed it. Null once it is deleted. */
  latest: ObservedStoredLock | null;
  /** The holder's last renewal and its rhythm. Null unless the lock is held and covered. */
  pace: RenewalPace | null;
  /** The investigation of a late holder. It lasts from `pace.dueAt` until the next renewal. */
  investigation: Investigation | null;
  /** The holder that was last declared dead, kept to notice if it writes again. */
  declaration: HolderDeclaredDead | null;
}

interface RenewalPace {
  readonly renewed: ObservedStoredLock;
  readonly rhythm: RenewalRhythm;
  /** When to begin an investigation, unless the holder renews first. On the monotonic clock. */
  readonly dueAt: number;
}

/** Adds a renewal to a lock's pace, and works out when the next one is overdue. */
export function nextPace(
  known: RenewalPace | null,
  before: ObservedStoredLock | null,
  renewed: ObservedStoredLock,
): RenewalPace {
  const leaseMs = leaseMsOf(renewed.state);
  // A new holder or lease duration may bring a new interval.
  const isSameTerm = before?.holder === renewed.holder && leaseMsOf(before.state) === leaseMs;
  const rhythm = nextRhythm(isSameTerm ? (known?.rhythm ?? null) : null, watchedRenewalOf(renewed));
  return { renewed, rhythm, dueAt: podWatchStartsAt(rhythm, leaseMs) };
}

function leaseMsOf(state: LockState): number {
  return lockRecordOf(state)?.leaseDurationMs ?? 0;
}

/**
 * The investigation of whether a holder has died since one particular renewal. INVARIANT: the next renewal ends the investigation, so
 * evidence that arrives late cannot count against a later renewal.
 */
export class Investigation {
  readonly covered: CoveredLock;
  readonly lock: LockRef;
  readonly holderTerm: HolderTerm;
  /** The lock as the last renewal stored it. */
  readonly renewed: ObservedStoredLock;
  readonly rhythm: RenewalRhythm;
  /** The current state. It may have changed since the renewal, for example by a new label. */
  state: LockState;
  evidence: DeadHolderEvidence = noHolderEvidence;
  /** When to decide again, on the monotonic clock. */
  dueAt: number;
  /** Why the lock has not been released, for the log. Null if there is nothing to log. */
  why: string | null = null;
  /** The message of a Forbidden answer for the holder's pod, fences or lock. */
  forbiddenMessage: string | null = null;
  /** Whether a read of the fences has failed, so that this is logged only once. */
  hasFenceFailed = false;
  /** Whether this replica has looked for a reason to release. Only then does it report the expiry. */
  isExamined = false;
  isSettled = false;
  /** The version at which a release got a conflict. The next attempt waits for a later one. */
  conflictVersion: ResourceVersion | null = null;
  readonly #tasks = new Map<Inquiry | 'release', AbortController>();

  constructor(covered: CoveredLock, { renewed, rhythm, dueAt }: RenewalPace, holderTerm: HolderTerm) {
    this.covered = covered;
    this.lock = covered.lock;
    this.holderTerm = holderTerm;
    this.renewed = renewed;
    this.state = (covered.latest ?? renewed).state;
    this.rhythm = rhythm;
    this.dueAt = dueAt;
  }

  get leaseMs(): number {
    return leaseMsOf(this.state);
  }

  isRunning(task: Inquiry | 'release'): boolean {
    return this.#tasks.has(task);
  }

  /** Runs a task, unless the same one is already running. The signal aborts when the investigation ends. */
  async run(task: Inquiry | 'release', work: (signal: AbortSignal) => Promise<void>): Promise<void> {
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

  stop(task: Inquiry): void {
    this.#tasks.get(task)?.abort();
  }

  /** Aborts the running tasks, but leaves the investigation open. */
  pause(): void {
    for (const controller of this.#tasks.values()) controller.abort();
  }

  /** Ends the investigation for good, and aborts its tasks. */
  settle(): void {
    this.isSettled = true;
    this.dueAt = Infinity;
    this.pause();
  }
}
