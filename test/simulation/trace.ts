/** The events of a run, for a person to read, and the first invariant that it broke. */
import { checkedName, excusedName } from './budget.ts';
import type { Excuse } from './excuses.ts';
import type { Invariant } from './invariants.ts';
import type { Scheduler } from './scheduler.ts';

export interface Violation {
  readonly invariant: Invariant;
  readonly detail: string;
}

export class Trace {
  readonly lines: string[] = [];
  /** How often things happened. These show that the invariants had something to check. */
  readonly counts = new Map<string, number>();
  violation: Violation | null = null;
  /** The invariants that do not apply to this run. */
  waived: readonly Invariant[] = [];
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

  /** Counts that an invariant had something to check. `detail` describes its violation, unless there is an excuse for that. */
  check(invariant: Invariant, holds: boolean, detail: string, excuse: Excuse | null = null): void {
    if (excuse === null) this.count(checkedName(invariant));
    if (holds) return;
    if (excuse === null) this.fail(invariant, detail);
    else this.count(excusedName(invariant, excuse));
  }

  /** Counts a check that is not even made, so that its excuse has a budget too. */
  skip(invariant: Invariant, excuse: Excuse): void {
    this.count(excusedName(invariant, excuse));
  }

  fail(invariant: Invariant, detail: string): void {
    if (this.waived.includes(invariant)) return;
    this.note('VIOLATION', `${invariant}: ${detail}`);
    this.violation ??= { invariant, detail };
  }
}
