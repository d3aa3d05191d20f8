/** A liveness check for leader election that can be registered before the elector exists, like client-go's HealthzAdaptor. */
import { requireType, tolerance, withMethods } from './option-types.ts';

/** An object with a liveness check, such as an Elector. The check returns an error if it is unhealthy, and otherwise null. */
interface HealthCheckable {
  check(toleranceMs: number): Error | null;
}

/**
 * Forwards a health endpoint's check to an elector. Reports healthy until an elector is attached with `watch`, so the endpoint can be set
 * up first.
 */
export class ElectionHealth {
  readonly name = 'leaderElection';
  readonly #toleranceMs: number;
  #elector: HealthCheckable | null = null;

  /** @param toleranceMs how long after the expiry of its lease a leader that has not renewed still counts as healthy */
  constructor(toleranceMs = 0) {
    requireType('toleranceMs', toleranceMs, tolerance);
    this.#toleranceMs = toleranceMs;
  }

  /** Attaches the elector whose health `check` reports. */
  watch(elector: HealthCheckable): void {
    requireType('the elector', elector, withMethods('check'));
    this.#elector = elector;
  }

  /** Returns an error that says why the process should be restarted; null if the elector is healthy, or if no elector is attached yet. */
  check(): Error | null {
    return this.#elector?.check(this.#toleranceMs) ?? null;
  }
}
