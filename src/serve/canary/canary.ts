/**
 * Proves that the API server calls lockwarden. Every few seconds, lockwarden tries to steal a lock of its own in a dry run, and must be
 * refused. This tests the webhook configuration, CA bundle, Service, network and certificate, and shows the cause of a failure.
 *
 * Every replica runs its own canary, so none has to wait for a leader. It asks one API server; `survey.ts` asks the others.
 */
import { KubeError } from '../../api-server/errors.ts';
import { Loop } from '../../api-server/loop.ts';
import { retryOnConflict } from '../../api-server/retry-on-conflict.ts';
import type { MonotonicMs } from '../../core/time.ts';
import { CanaryLease, type CanaryReading } from '../../stored/canary-lease.ts';
import {
  failureOfError,
  failureOfPass,
  isProof,
  remedies,
  isConclusive,
  type CanaryFailure,
} from '../../stored/canary-outcome.ts';
import type { Context } from '../context.ts';
import type { CanaryProof, Heartbeat } from '../../stand-in/heartbeat.ts';
import type { WebhookWriter } from '../webhook-writer.ts';

/**
 * LIMIT: a fault must be detected within ten seconds. At worst it occurs right after a proof: three seconds pass, the Lease is read, and
 * the attempt times out after three more.
 */
const intervalMs = 3_000;
/** LIMIT: a fix should be noticed soon, and a failed attempt costs the API server no more than a successful one. */
const retryMs = 1_000;
/** LIMIT: a conflict means that another replica has written the Lease, once in half an hour. */
const conflictsMax = 2;
/** LIMIT: an API server loads a new registration within a second, so early failures are normal. Well below the promised ten seconds. */
const settleMs = 4_000;
/** LIMIT: if the cause keeps changing, it is logged every half minute, not on every attempt. */
const otherCauseMs = 30_000;
/** LIMIT: if renewing the Lease does not help, it is tried again before the heartbeat runs out, and not on every attempt. */
const renewalGapMs = 5_000;

export class Canary {
  readonly #context: Context;
  readonly #writer: Pick<WebhookWriter, 'recheck'>;
  readonly #heartbeat: Pick<Heartbeat, 'proven' | 'failed' | 'isInDoubt'> | null;
  readonly #lease: CanaryLease;
  readonly #loop: Loop;
  #reading: CanaryReading | null = null;
  #startedAt = 0;
  #nextRenewalAt = -Infinity;
  #isProven: boolean | null = null;
  #lastProof: { readonly sentAt: MonotonicMs; readonly refusedAt: MonotonicMs } | null = null;
  /** The last failure that was logged since the last proof. */
  #logged: { readonly cause: string; readonly at: MonotonicMs } | null = null;

  constructor(
    context: Context,
    writer: Pick<WebhookWriter, 'recheck'>,
    heartbeat: Pick<Heartbeat, 'proven' | 'failed' | 'isInDoubt'> | null,
  ) {
    const { config, client, metrics, readiness, logger, sleep } = context;
    this.#context = context;
    this.#writer = writer;
    this.#heartbeat = heartbeat;
    this.#lease = new CanaryLease(client, config.namespace);
    this.#loop = new Loop({
      check: (signal) => this.#check(signal),
      onError: (error) => logger.error({ err: error }, 'canary failed'),
      sleep,
    });
    readiness.setDetail('canary', false, 'not proven yet');
    metrics.canary.lastProof.follow(() => this.#lastProof?.sentAt ?? null);
  }

  /** Whether the last attempt was refused; null if none could be made. */
  get isProven(): boolean | null {
    return this.#isProven;
  }

  /** The Lease as last read; null before the first attempt. */
  get reading(): CanaryReading | null {
    return this.#reading;
  }

  start(): void {
    this.#startedAt = this.#context.clock.monotonicMs();
    this.#loop.start();
  }

  /** The Lease stays, because it is shared and harmless. */
  stop(): Promise<void> {
    return this.#loop.stop();
  }

  async #check(signal: AbortSignal): Promise<number> {
    const attempt = retryOnConflict(() => this.#attempt(signal), isRaced, conflictsMax);
    let pauseMs = retryMs;
    const outcome = await attempt.catch((error: unknown) => {
      const failure = failureOfError(error);
      if (!isConclusive(failure)) pauseMs = pauseAfter(error);
      return failure;
    });
    if (signal.aborted) return 0;
    if ('cause' in outcome) {
      this.#isProven = isConclusive(outcome) ? false : null;
      this.#failed(outcome);
      return pauseMs;
    }
    this.#isProven = true;
    this.#proven(outcome);
    return this.#heartbeat?.isInDoubt === true ? retryMs : intervalMs;
  }

  async #attempt(signal: AbortSignal): Promise<CanaryProof | CanaryFailure> {
    const reading = await this.#lease.ensureLive(signal);
    const outcome = await this.#trySteal(reading, signal);
    const now = this.#context.clock.monotonicMs();
    if (!('cause' in outcome) || outcome.cause !== 'judgedWrongly' || now < this.#nextRenewalAt)
      return outcome;
    // After a step of the API server's clock, the stamps contradict what replicas have observed. That doubt lasts until a renewal.
    this.#nextRenewalAt = now + renewalGapMs;
    return this.#trySteal(await this.#lease.renew(reading, signal), signal);
  }

  async #trySteal(reading: CanaryReading, signal: AbortSignal): Promise<CanaryProof | CanaryFailure> {
    this.#reading = reading;
    const sentAt = this.#context.clock.monotonicMs();
    try {
      const failure = failureOfPass(await this.#lease.trySteal(reading, signal));
      return this.#context.config.canaryFailsOpen ? await this.#lease.withCause(failure, signal) : failure;
    } catch (error) {
      if (isProof(error)) return { serverAt: reading.serverMs, sentAt };
      throw error;
    }
  }

  #proven(proof: CanaryProof): void {
    const { metrics, readiness, clock, logger } = this.#context;
    const now = clock.monotonicMs();
    metrics.canary.attempts.inc({ outcome: 'proven' });
    metrics.canary.proven.set(1);
    metrics.canary.durationSeconds.observe((now - proof.sentAt) / 1000);
    readiness.setDetail('canary', true, 'ok');
    if (this.#lastProof === null) logger.info({}, 'canary proven');
    else if (this.#logged !== null)
      logger.info({ unprovenForMs: Math.round(now - this.#lastProof.refusedAt) }, 'canary proven');
    this.#logged = null;
    this.#lastProof = { sentAt: proof.sentAt, refusedAt: now };
    this.#heartbeat?.proven(proof);
  }

  #failed({ cause, detail }: CanaryFailure): void {
    const { metrics, readiness, clock, logger } = this.#context;
    const now = clock.monotonicMs();
    metrics.canary.attempts.inc({ outcome: cause });
    metrics.canary.proven.set(0);
    readiness.setDetail('canary', false, `not proven: ${cause}: ${remedies[cause]}`);
    // A wrong verdict came from a replica, so the call has worked.
    if (this.#isProven === false && cause !== 'judgedWrongly') this.#heartbeat?.failed();
    if (cause === 'allowed' || cause === 'untrusted') this.#writer.recheck();
    if (!this.#shouldLog(cause, now)) return;
    this.#logged = { cause, at: now };
    // Only a warning if no attempt was possible, because the webhook may still work.
    const level = this.#isProven === null ? 'warn' : 'error';
    logger[level]({ cause, remedy: remedies[cause], detail }, 'canary not proven');
  }

  #shouldLog(cause: CanaryFailure['cause'], now: MonotonicMs): boolean {
    if (this.#logged !== null) return this.#logged.cause !== cause && now - this.#logged.at >= otherCauseMs;
    // `notPossible` is logged at once, because it does not depend on API servers loading the registration.
    return this.#lastProof !== null || cause === 'notPossible' || now - this.#startedAt >= settleMs;
  }
}

/** An API server that is in trouble gets no more attempts than a healthy one. */
function pauseAfter(error: unknown): number {
  const isInTrouble =
    error instanceof KubeError && ['throttled', 'server-error', 'timeout'].includes(error.kind);
  return isInTrouble ? Math.max(intervalMs, error.retryAfterMs) : retryMs;
}

function isRaced(error: unknown): boolean {
  return error instanceof KubeError && ['conflict', 'already-exists', 'not-found'].includes(error.kind);
}
