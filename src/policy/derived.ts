/**
 * Caches a value that the leading replica computes from all policies, and limits the CPU time spent on it. The value is recomputed on the
 * first read after a policy has changed. If frequent changes have used up the time budget, the stale value is returned for a few more
 * seconds.
 */
import type { PolicyStore } from './store.ts';

/** LIMIT: recomputing may take a twentieth of the leading replica's time, however often a tenant changes its policies. */
const timeFactor = 20;
/**
 * The budget that recomputing may use at once, before it has to rest.
 * LIMIT: ten recomputations, even with the costliest policies that a namespace may have.
 */
const burstMs = 3_000 * timeFactor;
/** LIMIT: the value may be stale for at most this time after a policy has changed. */
const restMsMax = 10_000;

export class DerivedFromPolicies<Value> {
  readonly #store: Pick<PolicyStore, 'version'>;
  readonly #clock: { monotonicMs(): number };
  readonly #compute: () => Value;
  #known: { readonly version: number; readonly value: Value } | null = null;
  /** When the time spent on recomputing will be back within its share. */
  #caughtUpAt = -Infinity;

  constructor(store: Pick<PolicyStore, 'version'>, clock: { monotonicMs(): number }, compute: () => Value) {
    this.#store = store;
    this.#clock = clock;
    this.#compute = compute;
  }

  /** Returns the value, and recomputes it if that is due. If it is stale, `dueInMs` says when to read again; otherwise that is Infinity. */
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
