/** Keeps the reason for each task that fails at this replica, until it works again. Commands, conditions and metrics repeat it. */
import { isRefusal } from '../api-server/errors.ts';
import type { MonotonicClock } from '../api-server/ports.ts';
import { messageOf } from '../errors.ts';
import { reasonMax, taskNames, type Failure, type Task } from '../judge/failures.ts';
import type { Metrics } from '../metrics/metrics.ts';
import { printable } from '../print/text.ts';

/** LIMIT: a lost request or a broken connection is made up for sooner. */
const lastingMs = 4_000;

interface Entry {
  readonly since: number;
  /** Null while the error may be a passing one. */
  readonly failure: Failure | null;
}

export class Failures {
  readonly #replica: string;
  readonly #clock: MonotonicClock;
  readonly #entries = new Map<string, Entry>();
  #onChange = (): void => undefined;

  constructor(replica: string, { clock, metrics }: { clock: MonotonicClock; metrics: Metrics }) {
    this.#replica = replica;
    this.#clock = clock;
    for (const task of taskNames)
      metrics.failing.follow(() => Number(this.current.some((each) => each.task === task)), { task });
  }

  /** At most one for each task, in the order of `taskNames`. */
  get current(): readonly Failure[] {
    const all = [...this.#entries.values()].map(({ failure }) => failure);
    return taskNames.flatMap((task) => all.find((each) => each?.task === task) ?? []);
  }

  /** `listener` is called when a failure begins or ends. */
  onChange(listener: () => void): void {
    this.#onChange = listener;
  }

  /**
   * A refusal counts at once, and any other error if it is repeated.
   *
   * @param part names one of several things that the task needs, so that the success of another does not hide its failure
   */
  failed(task: Task, error: unknown, part = ''): void {
    const key = `${task} ${part}`;
    const now = this.#clock.monotonicMs();
    const { since = now, failure: before = null } = this.#entries.get(key) ?? {};
    const counts = before !== null || isRefusal(error) || now - since >= lastingMs;
    const reason = printable(messageOf(error), reasonMax);
    this.#entries.set(key, { since, failure: counts ? { replica: this.#replica, task, reason } : null });
    if (counts && before === null) this.#onChange();
  }

  worked(task: Task, part = ''): void {
    const key = `${task} ${part}`;
    const before = this.#entries.get(key)?.failure ?? null;
    this.#entries.delete(key);
    if (before !== null) this.#onChange();
  }
}
