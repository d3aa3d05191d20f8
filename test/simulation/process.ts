/** A process on simulated time. It runs only when one of its timers or some input is due, so it can be paused and killed at any moment. */
import type { Sleep } from '../../src/runtime/ports.ts';
import type { Clock } from '../../src/runtime/clock.ts';
import { monotonicMs } from '../../src/core/time/time.ts';
import type { Scheduler, Timer } from './scheduler.ts';

/** The true time at the start of each run, in Unix milliseconds. */
export const epochMs = Date.UTC(2026, 0, 1);

/** The wall clock of a node, which all its processes share. */
export interface Machine {
  aheadMs: number;
}

export class Process {
  readonly name: string;
  readonly clock: Clock;
  readonly #scheduler: Scheduler;
  #state: 'running' | 'paused' | 'ended' = 'running';
  /** The callbacks that became due during a pause. */
  readonly #backlog: { readonly isTimer: boolean; readonly run: () => void }[] = [];
  /** Its requests and their answers are lost. */
  isCutOff = false;
  cutOffUntil = -Infinity;
  /** When it was last paused or cut off, or a request of its own failed. */
  troubledAt = -Infinity;
  /** When the API server was last too slow for one of its requests, or down. */
  unansweredAt = -Infinity;
  /** When it started, or last changed its state. */
  changedAt: number;

  constructor(scheduler: Scheduler, name: string, machine: Machine) {
    const startedAt = scheduler.now;
    this.name = name;
    this.changedAt = startedAt;
    this.#scheduler = scheduler;
    this.clock = {
      monotonicMs: () => monotonicMs(scheduler.now - startedAt),
      wallMs: () => Math.floor(epochMs + scheduler.now + machine.aheadMs),
    };
  }

  get state(): 'running' | 'paused' | 'ended' {
    return this.#state;
  }

  /** Whether it has been running for `ms`, and got an answer to every request. */
  isInReachFor(ms: number): boolean {
    const since = Math.max(this.changedAt, this.troubledAt, this.unansweredAt);
    return this.#state === 'running' && !this.isCutOff && this.#scheduler.now - since > ms;
  }

  /** As in Node, a timer takes at least a millisecond. */
  timer(ms: number, run: () => void): Timer {
    return this.#scheduler.after(Math.max(1, ms), () => this.#enter(run, true));
  }

  /** Input that arrives in `ms`. */
  receive(ms: number, run: () => void): void {
    this.#scheduler.after(ms, () => this.#enter(run, false));
  }

  readonly sleep: Sleep = (ms, signal) =>
    new Promise((resolve) => {
      if (signal.aborted) {
        resolve();
        return;
      }
      const wake = (): void => {
        timer.run = null;
        signal.removeEventListener('abort', wake);
        resolve();
      };
      const timer = this.timer(ms, wake);
      signal.addEventListener('abort', wake);
    });

  wait(ms: number): Promise<void> {
    return new Promise((resolve) => this.timer(ms, resolve));
  }

  /** Lets real work, such as generating a key, take `ms` of simulated time. */
  async compute<T>(work: Promise<T>, ms: number): Promise<T> {
    this.#scheduler.hold(work);
    await new Promise<void>((resolve) => this.receive(ms, resolve));
    return work;
  }

  pause(): void {
    if (this.#state === 'running') this.#become('paused');
  }

  /** Whether Node first sees its timers or its input depends on where it was stopped. */
  resume(first: 'timers' | 'input'): void {
    if (this.#state !== 'paused') return;
    this.#become('running');
    this.troubledAt = this.#scheduler.now;
    const rank = (isTimer: boolean): number => Number(isTimer !== (first === 'timers'));
    for (const { isTimer, run } of this.#backlog.splice(0).sort((a, b) => rank(a.isTimer) - rank(b.isTimer)))
      this.#scheduler.after(0, () => this.#enter(run, isTimer));
  }

  end(): void {
    this.#become('ended');
  }

  #become(state: Process['state']): void {
    this.#state = state;
    this.changedAt = this.#scheduler.now;
  }

  #enter(run: () => void, isTimer: boolean): void {
    if (this.#state === 'running') run();
    else if (this.#state === 'paused') this.#backlog.push({ isTimer, run });
  }
}
