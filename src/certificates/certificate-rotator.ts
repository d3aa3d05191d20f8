/** The leader's loop that plans the next step of a rotation, and writes it to the Secret. A leader may stop after any step. */
import { isKubeErrorOfKind, KubeError } from '../api-server/errors.ts';
import { Loop } from '../runtime/loop.ts';
import type { Logger, Sleep } from '../runtime/ports.ts';
import type { LeaderTask } from '../election/leader-task.ts';
import { NotLeading, type Term } from '../election/term.ts';
import { messageOf } from '../runtime/errors.ts';
import type { CertificateIssuer } from './issuer.ts';
import type { TrustStateObserver } from './observed-bundle.ts';
import { planRotation, type RotationPlan, type CaSecretWriteAction } from './plan.ts';
import {
  leaseTransitionsAnnotatedOn,
  rotationRequestIn,
  type CaSecretStore,
  type SecretWriterLeadership,
} from './secret-store.ts';

interface CertificateRotatorOptions {
  readonly store: CaSecretStore;
  readonly view: TrustStateObserver;
  readonly issuer: CertificateIssuer;
  readonly onPlan: (plan: RotationPlan) => void;
  readonly onStep: (step: CaSecretWriteAction['kind'], why: string) => void;
  readonly onFailure: () => void;
  readonly logger: Logger;
  readonly sleep: Sleep;
}

/** LIMIT: scheduled steps have days of slack. One second is also short enough for tests with lifetimes of seconds. */
const tickMs = 1_000;
/** LIMIT: a failing step succeeds within three seconds after its cause is fixed. */
const retryCapMs = 3_000;

export class CertificateRotator implements LeaderTask {
  readonly #options: CertificateRotatorOptions;
  #loop: Loop | null = null;
  /** Whether the Secret has to be read before the next step: the watch may not have shown what others have written. */
  #mustRead = true;
  #stepping: Promise<unknown> | null = null;

  constructor(options: CertificateRotatorOptions) {
    this.#options = options;
  }

  wake(): void {
    this.#loop?.wake();
  }

  async run(term: Term): Promise<void> {
    this.#mustRead = true;
    this.#loop = new Loop({
      ...this.#options,
      check: () => this.#check(term, this.#options.onPlan),
      onError: (error, retryInMs) => this.#failed(error, retryInMs),
      backoff: { baseMs: 200, capMs: retryCapMs },
    });
    await this.#loop.run(term.signal);
  }

  /** Takes a due step at a follower. That is safe beside any other writer, because a write replaces only the version that it was planned from. */
  stepAsFollower(): void {
    const fence = Math.max(0, leaseTransitionsAnnotatedOn(this.#options.store.secret ?? null));
    this.#stepping ??= this.#check({ fence, guard: () => undefined, remainingMs: () => Infinity })
      .catch((error: unknown) => this.#failed(error, tickMs))
      .finally(() => (this.#stepping = null));
  }

  /** Resolves when no follower's step is under way. */
  async stop(): Promise<void> {
    await this.#stepping;
  }

  async #check(term: SecretWriterLeadership, onPlan?: (plan: RotationPlan) => void): Promise<number> {
    const { store, view, issuer, onStep, logger } = this.#options;
    if (this.#mustRead) await store.refresh();
    this.#mustRead = false;

    // INVARIANT: no `await` between here and the plan, so the write replaces the version that it was planned from.
    const { secret, cluster } = store;
    const facts = view.facts();
    if (secret === undefined || facts === null) return tickMs;
    const authority = store.authority(facts.nowMs);
    const planned = planRotation({ ...facts, authority, request: rotationRequestIn(secret) });
    onPlan?.(planned);
    const action = planned.actions.find((each) => each.writes === 'secret');
    if (action === undefined) return tickMs;

    try {
      const before = authority.kind === 'state' ? authority.state : null;
      await store.write(await issuer.carryOut(action, before, { ...facts, cluster }), secret, term);
    } catch (error) {
      this.#mustRead = true;
      // A concurrent write, such as a rotation request, is not a failure. The step is planned again.
      if (isKubeErrorOfKind(error, 'conflict') || isKubeErrorOfKind(error, 'already-exists')) return tickMs;
      throw error;
    }
    logger.info({ step: action.kind, reason: action.why, fence: term.fence }, 'authority step');
    onStep(action.kind, action.why);
    return 0;
  }

  #failed(error: unknown, retryInMs: number): void {
    const { logger, onFailure } = this.#options;
    // Unexpected errors are logged with their stack.
    const defect = error instanceof KubeError || error instanceof NotLeading ? {} : { err: error };
    logger.warn({ reason: messageOf(error), ...defect, retryInMs }, 'a step of the leader failed');
    onFailure();
  }
}
