/** The events of a run, for a person to read, and the first invariant that it broke. */
import type { Scheduler } from './scheduler.ts';

export type Invariant =
  | 'no honest write is refused'
  | 'renewals do not reach lockwarden'
  | 'no write waits for more than two seconds'
  | 'no living leader is released'
  | 'a theft is refused while lockwarden says that it protects'
  | 'nothing is refused or released while lockwarden is suspended'
  | 'every served certificate is trusted'
  | 'no replica meets an unhandled error'
  | 'everything converges after the faults'
  | 'the scenario goes as expected';

export interface Violation {
  readonly invariant: Invariant;
  readonly detail: string;
}

export class Trace {
  readonly lines: string[] = [];
  /** How often things happened. These show that the invariants had something to check. */
  readonly counts = new Map<string, number>();
  violation: Violation | null = null;
  readonly #scheduler: Scheduler;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  note(who: string, what: string): void {
    if (this.violation !== null) return;
    this.lines.push(`${(this.#scheduler.now / 1000).toFixed(3).padStart(9)}  ${who.padEnd(22)} ${what}`);
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }

  fail(invariant: Invariant, detail: string): void {
    this.note('VIOLATION', `${invariant}: ${detail}`);
    this.violation ??= { invariant, detail };
  }
}
