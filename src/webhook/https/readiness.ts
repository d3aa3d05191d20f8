/** The conditions that must all hold before `/readyz` reports the replica as ready for webhook calls. */
type ReadinessCondition = 'certificate' | 'caches' | 'webhook' | 'serving';

/**
 * The checks that `/readyz` lists for information, but that never make the replica unready. Their failures, such as API servers that cannot
 * reach the webhook, affect all replicas at once. If all became unready, the Service would lose its endpoints, and an easily fixed CA
 * bundle or NetworkPolicy would become an outage.
 */
export type InformationalReadyzCheck = 'election' | 'webhook' | 'canary' | 'watch' | 'suspension';

/** The state of one readiness condition. `/readyz` prints `why` after the condition's name. */
interface ReadinessState {
  readonly name: ReadinessCondition;
  readonly ready: boolean;
  readonly why: string;
}

interface InformationalReadyzResult {
  readonly name: InformationalReadyzCheck;
  readonly fine: boolean;
  readonly why: string;
}

export class Readiness {
  readonly #states = new Map<ReadinessCondition, ReadinessState>();
  readonly #details = new Map<InformationalReadyzCheck, InformationalReadyzResult>();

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

  states(): readonly ReadinessState[] {
    return [...this.#states.values()];
  }

  details(): readonly InformationalReadyzResult[] {
    return [...this.#details.values()];
  }
}
