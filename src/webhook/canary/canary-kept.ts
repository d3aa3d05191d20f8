/**
 * Tests that API servers call the webhook, by trying to steal lockwarden's canary Lease in a dry run. The Lease is cached between attempts.
 * The cache is dropped when the API server answers an outdated resourceVersion with a conflict.
 */
import { KubeError } from '../../kube-client/errors.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import { retryOnConflict } from '../../kube-client/retry-on-conflict.ts';
import { canaryTakeoverIdentities } from '../../core/canary.ts';
import type { CanaryTakeoverResult, CanaryLeaseClient, CanaryLeaseWithServerTime } from './canary-lease.ts';
import type { CanaryLeaseTheftAttempt } from './canary-path.ts';

interface Options {
  readonly config: { readonly canaryFailsOpen: boolean };
  readonly clock: MonotonicClock;
}

interface AttemptOptions {
  /**
   * Whether the dry-run theft of the canary Lease should use a holder identity for which API servers skip the webhook while lockwarden is
   * suspended. A response from the webhook then also shows that lockwarden is not suspended.
   */
  readonly asksSuspension: boolean;
  /** Whether to renew the canary Lease (lockwarden's test lock) and try again, if the webhook decides wrongly on a dry-run theft of it. */
  readonly mayRenew: boolean;
}

/** LIMIT: the cached canary Lease cannot expire within this time, because it had at least half an hour left when it was read. */
const rereadMs = 300_000;
/**
 * LIMIT: few retries are needed after a conflict. A dry-run theft of the canary Lease (lockwarden's test lock) conflicts only if another
 * replica has renewed that Lease, which happens once in half an hour.
 */
const conflictsMax = 2;
/**
 * LIMIT: the minimum time between two renewals of the canary Lease (lockwarden's test lock) after the webhook has decided wrongly on a
 * dry-run theft of it. The time prevents a renewal on every probe, but allows a second try before lockwarden's heartbeat Lease expires and
 * activates the stand-in.
 */
const renewalGapMs = 5_000;

export class CachedCanaryLease {
  readonly #options: Options;
  #known: (CanaryLeaseWithServerTime & { readonly at: number }) | null = null;
  #renewedAt = -Infinity;

  constructor(options: Options) {
    this.#options = options;
  }

  attempt(options: AttemptOptions): CanaryLeaseTheftAttempt {
    return (lease, signal) => {
      const once = () =>
        this.#attempt(lease, options, signal).catch((error: unknown) => {
          if (isRaced(error)) this.#known = null;
          throw error;
        });
      return retryOnConflict(once, isRaced, conflictsMax);
    };
  }

  async #attempt(
    lease: CanaryLeaseClient,
    { asksSuspension, mayRenew }: AttemptOptions,
    signal: AbortSignal,
  ): Promise<CanaryTakeoverResult> {
    const { config, clock } = this.#options;
    const reading = this.#remembered() ?? this.#remember(await lease.ensureLive(signal));
    const thief = asksSuspension
      ? canaryTakeoverIdentities.unlessSuspended
      : canaryTakeoverIdentities.routine;
    const attempted = await lease.trySteal(reading, thief, signal);
    const { outcome } = attempted;
    if (outcome === 'proven') return { ...attempted, isUnsuspended: asksSuspension };
    if (outcome.cause === 'allowed') {
      const failure = config.canaryFailsOpen ? await lease.withCause(outcome, signal) : outcome;
      // The dry-run theft of the canary Lease was allowed, without the warning that shows that the webhook was called. lockwarden may just
      // have been suspended, or a proxy may drop warnings. So repeat the theft with a holder identity that the webhook rejects outright,
      // which works in both cases.
      return failure === outcome
        ? lease.trySteal(reading, canaryTakeoverIdentities.refused, signal)
        : { ...attempted, outcome: failure };
    }
    if (
      outcome.cause !== 'judgedWrongly' ||
      !mayRenew ||
      clock.monotonicMs() - this.#renewedAt < renewalGapMs
    )
      return attempted;
    // After a jump of the API server's clock, the canary Lease's managedFields timestamps contradict what replicas have observed, so the
    // webhook cannot tell whether the Lease has expired. A renewal removes the contradiction.
    const renewed = await lease.renew(await lease.ensureLive(signal), signal);
    this.#renewedAt = clock.monotonicMs();
    return lease.trySteal(this.#remember(renewed), canaryTakeoverIdentities.routine, signal);
  }

  #remember(reading: CanaryLeaseWithServerTime): CanaryLeaseWithServerTime {
    this.#known = { ...reading, at: this.#options.clock.monotonicMs() };
    return reading;
  }

  #remembered(): CanaryLeaseWithServerTime | null {
    if (this.#known === null) return null;
    const { lease, serverMs, at } = this.#known;
    const ageMs = Math.floor(this.#options.clock.monotonicMs() - at);
    return ageMs < rereadMs ? { lease, serverMs: serverMs + ageMs } : null;
  }
}

function isRaced(error: unknown): boolean {
  return error instanceof KubeError && ['conflict', 'already-exists', 'not-found'].includes(error.kind);
}
