/**
 * A value that the leader derives from all policies. It is computed when it is read after a change, unless changes have used up their
 * share of the leader's time. Then the previous value is kept for a few seconds.
 */
import type { PolicyStore } from './store.ts';

/** LIMIT: computing takes a twentieth of the leader's time, however often a tenant changes its policies. */
const timeFactor = 20;
/** LIMIT: the first three seconds of computing cause no delay. That is ten changes of the costliest policies that a namespace may have. */
const burstMs = 3_000 * timeFactor;
/** LIMIT: the derived value lags behind the policies by at most this time. */
const restMsMax = 10_000;

export class RateLimitedPolicyComputation<Value> {
  readonly #store: Pick<PolicyStore, 'version'>;
  readonly #clock: { monotonicMs(): number };
  readonly #compute: () => Value;
  #known: { readonly version: number; readonly value: Value } | null = null;
  /** The state of the rate limit: when the computing so far would have ended at the sustained rate. */
  #caughtUpAt = -Infinity;

  constructor(store: Pick<PolicyStore, 'version'>, clock: { monotonicMs(): number }, compute: () => Value) {
    this.#store = store;
    this.#clock = clock;
    this.#compute = compute;
  }

  /** The current value. If it is out of date, `dueInMs` says when to read again; otherwise that is Infinity. */
  read(): { readonly value: Value; readonly dueInMs: number } {
    const { version } = this.#store;
    if (this.#known?.version === version) return { value: this.#known.value, dueInMs: Infinity };
    const startedAt = this.#clock.monotonicMs();
    const restMs = this.#caughtUpAt - burstMs - startedAt;
    if (this.#known !== null && restMs > 0) return { value: this.#known.value, dueInMs: restMs };
    this.#known = { version, value: this.#compute() };
    const endedAt = this.#clock.monotonicMs();
    const caughtUpAt = Math.max(this.#caughtUpAt, startedAt) + timeFactor * (endedAt - startedAt);
    this.#caughtUpAt = Math.min(caughtUpAt, endedAt + burstMs + restMsMax);
    return { value: this.#known.value, dueInMs: Infinity };
  }
}
