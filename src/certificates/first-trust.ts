/**
 * Keeps a replica out of the Service until API servers have had the time to load its CA. A replica that runs serves its older leaf
 * meanwhile (choose-leaf.ts), but one that has just started has none.
 */
import type { WebhookConfiguration } from '../api-server/objects.ts';
import type { MonotonicClock } from '../runtime/ports.ts';
import { serverTimestampResolutionMs } from '../core/time.ts';

/**
 * LIMIT: an API server usually loads a configuration within a second. The wait of a rotation is too long, because no other replica may run.
 */
const loadsMs = 3_000;

export class StartupCaPropagationWait {
  readonly #clock: MonotonicClock;
  /** The latest time at which the CA bundle may have changed, by the API server's clock. */
  #writtenMs = -Infinity;
  /** When API servers can be assumed to have loaded the replica's CA. Null while the replica serves no certificate. */
  #trustedAt: number | null = null;

  constructor(clock: MonotonicClock) {
    this.#clock = clock;
  }

  observe(configuration: WebhookConfiguration | null): void {
    const stamps = (configuration?.metadata?.managedFields ?? []).map(
      (each) => Date.parse(each.time ?? '') || Infinity,
    );
    const stampedMs = stamps.length === 0 ? Infinity : Math.max(...stamps) + serverTimestampResolutionMs;
    // Without webhook entries no call comes, and the first entries bring their CA along.
    this.#writtenMs = (configuration?.webhooks ?? []).length === 0 ? -Infinity : stampedMs;
  }

  /** Whether the replica must still wait. Later writes do not prolong that, or a fight over the configuration would keep it unready. */
  isAwaited(isServing: boolean, nowMs: number): boolean {
    const at = this.#clock.monotonicMs();
    if (isServing) this.#trustedAt ??= at + loadsMs - Math.max(0, nowMs - this.#writtenMs);
    else this.#trustedAt = null;
    return at < (this.#trustedAt ?? -Infinity);
  }
}
