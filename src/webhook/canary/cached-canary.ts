/** Tries to steal the canary, a Lease kept for this test, in dry runs. The Lease is cached, so that most attempts need no read. */
import { KubeError } from '../../kube-client/errors.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import { retryOnConflict } from '../../kube-client/retry-on-conflict.ts';
import { canaryIdentities, probeMarkAnnotation } from '../../core/names/canary.ts';
import type { CanaryTakeoverResult, CanaryLeaseClient, CanaryReading } from './canary-lease.ts';
import type { CanaryCheckFailure } from './canary-outcome.ts';
import type { CanaryAttempt } from './probe-connection.ts';

interface Options {
  readonly config: { readonly canaryFailsOpen: boolean };
  readonly clock: MonotonicClock;
  /** The secret by which this replica recognises its own probes. */
  readonly probeMark?: string;
  readonly webhookWriter?: { readonly isWithdrawn: boolean };
}

interface AttemptOptions {
  /** Whether to use an identity for which API servers skip the webhook during a suspension. A proof then also shows that there is none. */
  readonly asksSuspension: boolean;
  /** Whether to renew the canary and try again if the webhook decides wrongly. */
  readonly mayRenew: boolean;
}

/** LIMIT: the cached canary cannot expire within this time, because it had at least half an hour left when it was read. */
const rereadMs = 300_000;
/** LIMIT: an attempt conflicts if another replica has renewed the canary, which normally happens once in half an hour. */
const conflictsMax = 2;
/** LIMIT: after wrong decisions, the canary is not renewed on every probe, but twice before the heartbeat expires. */
const renewalGapMs = 5_000;

export class CachedCanaryLease {
  readonly #options: Options;
  #cached: (CanaryReading & { readonly at: number }) | null = null;
  #renewedAt = -Infinity;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Returns a function that makes one attempt, and repeats it if another replica has written the canary meanwhile. */
  attempt(options: AttemptOptions): CanaryAttempt {
    return (lease, signal) => {
      const once = () =>
        this.#attempt(lease, options, signal).catch((error: unknown) => {
          if (isCacheOutdated(error)) this.#cached = null;
          throw error;
        });
      return retryOnConflict(once, isCacheOutdated, conflictsMax);
    };
  }

  async #attempt(
    lease: CanaryLeaseClient,
    { asksSuspension, mayRenew }: AttemptOptions,
    signal: AbortSignal,
  ): Promise<CanaryTakeoverResult> {
    const { clock } = this.#options;
    const reading = this.#fromCache() ?? this.#cache(await lease.ensureLive(signal));
    const thief = asksSuspension ? canaryIdentities.unlessSuspended : canaryIdentities.routine;
    const attempted = await lease.trySteal(this.#marked(reading), thief, signal);
    const { outcome } = attempted;
    if (outcome === 'proven') return { ...attempted, isUnsuspended: asksSuspension };
    if (outcome.cause === 'allowed') {
      const failure = await this.#explain(outcome, lease, signal);
      // The theft passed without the webhook's warning. lockwarden may just have been suspended, or a proxy may drop warnings. An identity
      // that the webhook rejects outright works in both cases.
      return failure.cause === 'allowed'
        ? lease.trySteal(reading, canaryIdentities.refused, signal)
        : { ...attempted, outcome: failure };
    }
    if (outcome.cause !== 'judgedWrongly' || !mayRenew) return attempted;
    const wasJustRenewed = clock.monotonicMs() - this.#renewedAt < renewalGapMs;
    if (wasJustRenewed) return attempted;
    // After a jump of the API server's clock, the canary's managedFields contradict what replicas have observed, so the webhook cannot tell
    // whether it has expired. A renewal removes the contradiction.
    const current = await lease.ensureLive(signal);
    const renewed = await lease.renew(current, signal);
    this.#renewedAt = clock.monotonicMs();
    return lease.trySteal(this.#cache(renewed), canaryIdentities.routine, signal);
  }

  /** Finds out why a theft has passed: a call may have failed, or the leader has stopped all calls. Otherwise the cause stays `allowed`. */
  async #explain(
    allowed: CanaryCheckFailure,
    lease: CanaryLeaseClient,
    signal: AbortSignal,
  ): Promise<CanaryCheckFailure> {
    const { config, webhookWriter } = this.#options;
    const isWithdrawn = webhookWriter?.isWithdrawn === true;
    const failure = config.canaryFailsOpen || isWithdrawn ? await lease.withCause(allowed, signal) : allowed;
    return isWithdrawn && failure.cause === 'allowed' ? { ...allowed, cause: 'withdrawn' } : failure;
  }

  #marked({ lease, serverMs }: CanaryReading): CanaryReading {
    const annotations = {
      ...lease.metadata?.annotations,
      [probeMarkAnnotation]: this.#options.probeMark ?? '',
    };
    return { lease: { ...lease, metadata: { ...lease.metadata, annotations } }, serverMs };
  }

  #cache(reading: CanaryReading): CanaryReading {
    this.#cached = { ...reading, at: this.#options.clock.monotonicMs() };
    return reading;
  }

  #fromCache(): CanaryReading | null {
    if (this.#cached === null) return null;
    const { lease, serverMs, at } = this.#cached;
    const ageMs = Math.floor(this.#options.clock.monotonicMs() - at);
    return ageMs < rereadMs ? { lease, serverMs: serverMs + ageMs } : null;
  }
}

function isCacheOutdated(error: unknown): boolean {
  return error instanceof KubeError && ['conflict', 'already-exists', 'not-found'].includes(error.kind);
}
