/** The conditions that must all hold before `/readyz` reports the replica as ready for webhook calls. */
export type ReadinessCondition = 'certificate' | 'caches' | 'webhook' | 'serving';

/**
 * The checks that `/readyz` lists for information, but that never make the replica unready. Their failures, such as API servers that cannot
 * reach the webhook, affect all replicas at once. If all became unready, the Service would lose its endpoints, and an easily fixed CA
 * bundle or NetworkPolicy would become an outage.
 */
export type InformationalReadyzCheck = 'election' | 'webhook' | 'canary' | 'watch' | 'suspension';

/**
 * The state of one readiness condition. `why` is the explanation that `/readyz` prints after the condition's name, such as `not registered:
 * ...`.
 */
export interface ReadinessState {
  readonly name: ReadinessCondition;
  readonly ready: boolean;
  readonly why: string;
}

export interface InformationalReadyzResult {
  readonly name: InformationalReadyzCheck;
  readonly fine: boolean;
  readonly why: string;
}

/**
 * The readiness of a replica, which is ready when all its conditions hold. Each condition is set by the component that is responsible for
 * it.
 */
export class Readiness {
  readonly #states = new Map<ReadinessCondition, ReadinessState>();
  readonly #details = new Map<InformationalReadyzCheck, InformationalReadyzResult>();

  /** @param conditions the conditions that the replica's readiness requires. All of them start as false. */
  constructor(conditions: readonly ReadinessCondition[]) {
    for (const name of conditions) this.#states.set(name, { name, ready: false, why: 'not ready yet' });
  }

  set(name: ReadinessCondition, ready: boolean, why = ready ? 'ok' : 'not ready'): void {
    if (this.#states.has(name)) this.#states.set(name, { name, ready, why });
  }

  setDetail(name: InformationalReadyzCheck, fine: boolean, why: string): void {
    this.#details.set(name, { name, fine, why });
  }

  get ready(): boolean {
    return this.states().every((state) => state.ready);
  }

  /** Returns the state of each readiness condition, in the order in which the constructor received them. */
  states(): readonly ReadinessState[] {
    return [...this.#states.values()];
  }

  /** Returns the informational checks of `/readyz`, which do not affect readiness, in the order in which they were first reported. */
  details(): readonly InformationalReadyzResult[] {
    return [...this.#details.values()];
  }
}
