/** The state that early release keeps for one held lock, from one renewal to the next. */
import type { LockRef, LockState } from '../core/lock.ts';
import type { Tenancy } from '../core/process.ts';
import type { ResourceVersion } from '../core/resource-version.ts';
import { recordOf } from '../core/stamps.ts';
import type { Stored } from '../core/stored.ts';
import { noEvidence, type Evidence, type Inquiry } from './plan.ts';
import { afterRenewal, lookAt, renewalOf, type Rhythm } from './rhythm.ts';

/** INVARIANT: each renewal gets a new object, so an answer that arrives late cannot count against a later renewal. */
export class Holding {
  readonly lock: LockRef;
  readonly tenancy: Tenancy;
  /** The lock as the renewal stored it. */
  readonly renewed: Stored;
  readonly rhythm: Rhythm;
  /** The lock as it is now. Somebody may have labelled it since. */
  state: LockState;
  evidence: Evidence = noEvidence;
  /** When to plan the next step, on the monotonic clock. */
  dueAt: number;
  /** Why the lock is not released, for the log. Null if there is nothing to log. */
  why: string | null = null;
  /** The API server's message if it refused an inquiry. */
  refusal: string | null = null;
  /** A search for its fences has failed, and that was logged. */
  hasFenceFailed = false;
  /** This replica has looked for a reason to release the lock. */
  isExamined = false;
  /** Nothing more is to be done until the next renewal. */
  isSettled = false;
  /** The version at which a release met a conflict. The watch will show a later one. */
  outdated: ResourceVersion | null = null;
  /** Created on demand, because most renewals are on time. */
  #tasks: Map<Inquiry | 'release', AbortController> | null = null;

  constructor(lock: LockRef, tenancy: Tenancy, renewed: Stored, before: Holding | undefined) {
    this.lock = lock;
    this.tenancy = tenancy;
    this.renewed = renewed;
    this.state = renewed.state;
    // A holder that changes its lease may change its rhythm with it.
    const goesOn = before?.tenancy.holder === tenancy.holder && before.leaseMs === this.leaseMs;
    this.rhythm = afterRenewal(goesOn ? before.rhythm : null, renewalOf(renewed));
    this.dueAt = lookAt(this.rhythm, this.leaseMs);
  }

  get leaseMs(): number {
    return recordOf(this.state)?.leaseDurationMs ?? 0;
  }

  isRunning(task: Inquiry | 'release'): boolean {
    return this.#tasks?.has(task) ?? false;
  }

  /** Runs `work` unless the task is running already. Its signal aborts when the holding ends. */
  async run(task: Inquiry | 'release', work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const tasks = (this.#tasks ??= new Map());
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
    this.#tasks?.get(task)?.abort();
  }

  /** Stops all tasks. */
  pause(): void {
    for (const controller of this.#tasks?.values() ?? []) controller.abort();
  }

  settle(): void {
    this.isSettled = true;
    this.dueAt = Infinity;
    this.pause();
  }
}
