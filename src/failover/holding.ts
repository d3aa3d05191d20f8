/** The state that early release keeps for one holder of one lock. */
import type { LockRef } from '../core/lock.ts';
import type { PodReport } from '../core/process.ts';
import { recordOf } from '../core/stamps.ts';
import type { Stored } from '../core/stored.ts';
import { monotonicMs } from '../core/time.ts';
import { renewedAt, type Renewals } from './late.ts';

export class Holding {
  readonly lock: LockRef;
  readonly holder: string;
  stored: Stored;
  renewals: Renewals;
  /** The latest report about the holder's pod. */
  report: PodReport | null = null;
  /** Why the lock is not released, for the log. Null if there is nothing to log. */
  why: string | null = null;
  /** Nothing more is to be done until the next renewal. */
  isSettled = false;
  /** Whether fences have been checked since the last renewal. */
  isFenceChecked = false;
  /** The watch of the holder's pod has ended without being aborted, or could not start. */
  hasPodWatchEnded = false;
  #podWatch: AbortController | null = null;

  constructor(lock: LockRef, holder: string, stored: Stored) {
    this.lock = lock;
    this.holder = holder;
    this.stored = stored;
    this.renewals = renewedAt(null, monotonicMs(stored.since.max));
  }

  get version(): number | null {
    return this.stored.state.version;
  }

  get leaseMs(): number {
    return recordOf(this.stored.state)?.leaseDurationMs ?? 0;
  }

  get isWatchingPod(): boolean {
    return this.#podWatch !== null;
  }

  renewed(stored: Stored): void {
    this.stored = stored;
    this.renewals = renewedAt(this.renewals, monotonicMs(stored.since.max));
    this.isSettled = false;
    this.isFenceChecked = false;
  }

  /** Returns the abort signal for a new watch of the holder's pod. */
  startPodWatch(): AbortSignal {
    this.#podWatch = new AbortController();
    this.hasPodWatchEnded = false;
    return this.#podWatch.signal;
  }

  stopPodWatch(): void {
    this.#podWatch?.abort();
    this.#podWatch = null;
    this.report = null;
  }
}
