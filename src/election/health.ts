/** Health of an election that may not have begun, in the manner of client-go's HealthzAdaptor. */

/** Anything with a health check, such as an Elector. */
export interface HealthCheckable {
  check(toleranceMs: number): Error | null;
}

/** Can be created before the elector, so that a health endpoint can call it at any time. */
export class ElectionHealth {
  readonly name = 'leaderElection';
  readonly #toleranceMs: number;
  #elector: HealthCheckable | null = null;

  /** `toleranceMs`: how much longer than its lease a leader may go without a renewal. */
  constructor(toleranceMs: number) {
    this.#toleranceMs = toleranceMs;
  }

  watch(elector: HealthCheckable): void {
    this.#elector = elector;
  }

  /** Returns an error that says why the process should be restarted, or null if it is healthy. */
  check(): Error | null {
    return this.#elector?.check(this.#toleranceMs) ?? null;
  }
}
