/**
 * The leader's loop that renews lockwarden's CA and serving certificate. It plans the next step of a rotation, and writes the result to the
 * CA Secret. Each step is one write, so the leader may change between any two.
 */
import { KubeError, isWriteRace } from '../kube-client/errors.ts';
import { Loop } from '../runtime/loop.ts';
import type { Logger, Sleep } from '../runtime/ports.ts';
import type { LeaderTask } from '../election/leader-task.ts';
import { NotLeading, type Term } from '../election/term.ts';
import { messageOf } from '../runtime/errors.ts';
import type { CertificateIssuer } from './issuer.ts';
import type { TrustObserver } from './observed-bundle.ts';
import { planRotation, type RotationPlan, type CaSecretAction } from './plan.ts';
import { fencingTokenOf, rotationRequestIn, type CaSecretStore, type WriterTerm } from './secret-store.ts';

interface CertificateRotatorOptions {
  readonly store: CaSecretStore;
  readonly view: TrustObserver;
  readonly issuer: CertificateIssuer;
  readonly onPlan: (plan: RotationPlan) => void;
  readonly onStep: (step: CaSecretAction['kind'], why: string) => void;
  readonly onFailure: () => void;
  readonly logger: Logger;
  readonly sleep: Sleep;
}

/** LIMIT: scheduled steps have days of slack, but tests use certificates that live for seconds. */
const tickMs = 1_000;
/** LIMIT: a failed step succeeds within three seconds after the cause is fixed. */
const retryCapMs = 3_000;

export class CertificateRotator implements LeaderTask {
  readonly #options: CertificateRotatorOptions;
  #loop: Loop | null = null;
  /** Whether to read the Secret before planning, because the watch may not show another writer's change yet. */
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

  /**
   * Carries out the next step without leading, for when the leader uses an external certificate. Concurrent writers are safe, because each
   * write is conditional on the resourceVersion that was read.
   */
  stepAsFollower(): void {
    const fence = Math.max(0, fencingTokenOf(this.#options.store.secret ?? null));
    const endlessTerm: WriterTerm = { fence, guard: () => undefined, remainingMs: () => Infinity };
    this.#stepping ??= this.#check(endlessTerm)
      .catch((error: unknown) => this.#failed(error, tickMs))
      .finally(() => {
        this.#stepping = null;
      });
  }

  /** Waits for a running `stepAsFollower`. */
  async stop(): Promise<void> {
    await this.#stepping;
  }

  /** Carries out the next step, if one is due. Resolves to the milliseconds until the next check. */
  async #check(term: WriterTerm, onPlan?: (plan: RotationPlan) => void): Promise<number> {
    const { store, view, issuer, onStep, logger } = this.#options;
    if (this.#mustRead) await store.refresh();
    this.#mustRead = false;

    // INVARIANT: no `await` comes between taking the cached Secret and planning, so the write is conditional on exactly the version that
    // the plan used.
    const { secret, cluster } = store;
    const facts = view.facts();
    if (secret === undefined || facts === null) return tickMs;
    const authority = store.authority(facts.nowMs);
    const planned = planRotation({ ...facts, authority, request: rotationRequestIn(secret) });
    onPlan?.(planned);
    const action = planned.actions.find((each) => each.writes === 'secret');

    try {
      if (action === undefined) {
        if (secret !== null) await store.addLabels(secret, term);
        return tickMs;
      }
      const before = authority.kind === 'state' ? authority.state : null;
      const after = await issuer.carryOut(action, before, { ...facts, cluster });
      await store.write(after, secret, term);
    } catch (error) {
      this.#mustRead = true;
      // A concurrent write, such as a rotation request, is no failure: the next round plans again.
      if (isWriteRace(error)) return tickMs;
      throw error;
    }
    logger.info({ step: action.kind, reason: action.why, fence: term.fence }, 'authority step');
    onStep(action.kind, action.why);
    return 0;
  }

  #failed(error: unknown, retryInMs: number): void {
    const { logger, onFailure } = this.#options;
    // Only an unexpected error is logged with its stack trace.
    const defect = error instanceof KubeError || error instanceof NotLeading ? {} : { err: error };
    logger.warn({ reason: messageOf(error), ...defect, retryInMs }, 'a step of the leader failed');
    onFailure();
  }
}
