/** The conditions that must hold before lockwarden may be called. */
export type ReadinessCondition = 'certificate' | 'caches' | 'webhook' | 'serving';

/**
 * States that `/readyz` shows, but that never make the process unready. A broken path from the API server affects all replicas. If they
 * became unready, the Service would lose its endpoints, and an easily fixed bundle or policy would become an outage.
 */
export type InformationalReadyzCheck = 'election' | 'webhook' | 'canary' | 'watch' | 'suspension';

/** The state of one condition; `why` is a clause that follows its name (`not registered: ...`). */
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

/** lockwarden is ready when all conditions hold. Each is set by the component that is responsible for it. */
export class Readiness {
  readonly #states = new Map<ReadinessCondition, ReadinessState>();
  readonly #details = new Map<InformationalReadyzCheck, InformationalReadyzResult>();

  /** @param conditions the required conditions, all false at first */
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

  /** All conditions, in the order in which they were required. */
  states(): readonly ReadinessState[] {
    return [...this.#states.values()];
  }

  /** All details, in the order in which they were first reported. */
  details(): readonly InformationalReadyzResult[] {
    return [...this.#details.values()];
  }
}
