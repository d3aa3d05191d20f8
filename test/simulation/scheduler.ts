/** Simulated time: a queue of events, run one at a time. Time jumps from each event to the next. */
import { setImmediate as nextTurn } from 'node:timers/promises';

export interface Timer {
  readonly at: number;
  /** Orders the events of the same moment. */
  readonly order: number;
  /** Null cancels the timer. */
  run: (() => void) | null;
}

/** Node reports unhandled rejections, and a test runner its timeouts, only between turns of the event loop. */
const eventsPerTurn = 5_000;

export class Scheduler {
  /** Milliseconds since the start of the run. */
  now = 0;
  /** A binary heap. */
  readonly #timers: Timer[] = [];
  #order = 0;
  #realWork: Promise<unknown>[] = [];

  after(ms: number, run: () => void): Timer {
    const timer = { at: this.now + Math.max(0, ms), order: (this.#order += 1), run };
    const timers = this.#timers;
    let index = timers.length;
    for (let parent = (index - 1) >> 1; index > 0 && isBefore(timer, timers[parent]!);) {
      timers[index] = timers[parent]!;
      index = parent;
      parent = (index - 1) >> 1;
    }
    timers[index] = timer;
    return timer;
  }

  wait(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  every(ms: number, run: () => void): void {
    this.after(ms, () => {
      run();
      this.every(ms, run);
    });
  }

  /** Stops time until `work` has ended. This is for work that Node does on other threads. */
  hold(work: Promise<unknown>): void {
    this.#realWork.push(work);
  }

  /** Runs events for as long as `goesOn`. */
  async run(goesOn: () => boolean): Promise<void> {
    for (let events = 1; ; events += 1) {
      await settled();
      while (this.#realWork.length > 0) {
        await Promise.allSettled(this.#realWork.splice(0));
        await settled();
      }
      if (events % eventsPerTurn === 0) await nextTurn();
      const timer = goesOn() ? this.#next() : null;
      if (timer === null) return;
      this.now = timer.at;
      timer.run?.();
    }
  }

  #next(): Timer | null {
    const timers = this.#timers;
    for (let first = timers[0]; first !== undefined; first = timers[0]) {
      const last = timers.pop()!;
      let index = 0;
      for (let child = 1; child < timers.length; child = 2 * index + 1) {
        if (child + 1 < timers.length && isBefore(timers[child + 1]!, timers[child]!)) child += 1;
        if (!isBefore(timers[child]!, last)) break;
        timers[index] = timers[child]!;
        index = child;
      }
      if (timers.length > 0) timers[index] = last;
      if (first.run !== null) return first;
    }
    return null;
  }
}

function isBefore(a: Timer, b: Timer): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}

/** Resolves when no promise callback is left to run: Node empties that queue before it goes on to the next tick. */
function settled(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}
