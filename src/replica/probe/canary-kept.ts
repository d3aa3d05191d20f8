/** A replica's attempts on the canary. It remembers the Lease, because the API server answers an outdated version with a conflict. */
import { KubeError } from '../../api-server/errors.ts';
import type { MonotonicClock } from '../../runtime/ports.ts';
import { retryOnConflict } from '../../api-server/retry-on-conflict.ts';
import { canaryTakeoverIdentities } from '../../core/canary.ts';
import type {
  CanaryTakeoverResult,
  CanaryLeaseClient,
  CanaryLeaseWithServerTime,
} from '../../stored/canary-lease.ts';
import type { CanaryLeaseTheftAttempt } from './canary-path.ts';

interface Options {
  readonly config: { readonly canaryFailsOpen: boolean };
  readonly clock: MonotonicClock;
}

interface AttemptOptions {
  /** Whether the attempt should also show that lockwarden is not suspended. */
  readonly asksSuspension: boolean;
  /** Whether a wrong verdict is a reason to renew the Lease. */
  readonly mayRenew: boolean;
}

/** LIMIT: the canary is read again every five minutes. When it was read, its lease had at least half an hour left. */
const rereadMs = 300_000;
/** LIMIT: a conflict means that another replica has written the Lease, once in half an hour. */
const conflictsMax = 2;
/** LIMIT: if renewing the Lease does not help, it is tried again before the heartbeat expires, and not on every attempt. */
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
      // The routine probe has passed without a warning: a suspension may have begun, or a proxy may drop warnings. So try an attempt that
      // must be rejected, which depends on neither.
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
    // After a step of the API server's clock, the stamps contradict what replicas have observed. That doubt lasts until a renewal.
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
