/**
 * A rush is a moment in which many locks change hands, as after an outage of the control plane. A late verdict lets a theft pass, so work
 * that only reports waits until the rush is over.
 */
import type { Decision } from '../../core/decision.ts';
import type { MonotonicClock, Sleep } from '../../runtime/ports.ts';
import { TokenBucket } from '../../runtime/token-bucket.ts';

/** LIMIT: up to this rate, decisions take a small part of a core. */
const calm = { burst: 25, perSecond: 50 };
const quietMs = 250;
/** LIMIT: a tenant can keep up a rush for ever, and must not stop the reports about others. They wait for a sixth of the time at most. */
const [rushMaxMs, periodMs] = [5_000, 30_000];

export class Rush {
  readonly #clock: MonotonicClock;
  readonly #sleep: Sleep;
  readonly #decisions = new TokenBucket(calm);
  #from = -Infinity;
  #until = -Infinity;

  constructor(clock: MonotonicClock, sleep: Sleep) {
    this.#clock = clock;
    this.#sleep = sleep;
  }

  /** Inspected renewals do not count, because they come at a steady rate. */
  decided({ transition }: Pick<Decision, 'transition'>): void {
    const at = this.#clock.monotonicMs();
    if (transition === 'renew' || this.#decisions.take(at)) return;
    if (at - this.#from >= periodMs) this.#from = at;
    this.#until = Math.min(at + quietMs, this.#from + rushMaxMs);
  }

  /** For loops that only report. During a rush, the sleep lasts until its end, even if `signal` aborts: that is how a loop is woken. */
  readonly sleep: Sleep = async (ms, signal) => {
    await this.#sleep(ms, signal);
    while (this.#leftMs > 0) await this.#sleep(this.#leftMs, new AbortController().signal);
  };

  get #leftMs(): number {
    return this.#until - this.#clock.monotonicMs();
  }
}
