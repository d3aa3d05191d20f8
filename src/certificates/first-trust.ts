/**
 * Keeps a newly started replica unready, and so out of the Service, until API servers have had time to load its CA from the `caBundle`. A
 * running replica serves its previous certificate during such a wait (choose-leaf.ts), but a new replica has no previous certificate.
 */
import type { WebhookConfiguration } from '../kube-client/objects.ts';
import type { MonotonicClock } from '../runtime/ports.ts';
import { serverTimestampResolutionMs } from '../core/time.ts';

/**
 * LIMIT: a new replica stays unready for this long after the webhook configuration was written. An API server usually loads the change
 * within a second. The longer wait of a CA rotation is not used, because no other replica may be serving.
 */
const loadsMs = 3_000;

export class StartupCaPropagationWait {
  readonly #clock: MonotonicClock;
  /** The latest time, by the API server's clock, at which the `caBundle` may have changed according to managedFields. */
  #writtenMs = -Infinity;
  /** The monotonic time from which API servers are assumed to trust this replica's CA. Null while it serves no certificate. */
  #trustedAt: number | null = null;

  constructor(clock: MonotonicClock) {
    this.#clock = clock;
  }

  observe(configuration: WebhookConfiguration | null): void {
    const stamps = (configuration?.metadata?.managedFields ?? []).map(
      (each) => Date.parse(each.time ?? '') || Infinity,
    );
    const stampedMs = stamps.length === 0 ? Infinity : Math.max(...stamps) + serverTimestampResolutionMs;
    // A configuration without webhooks needs no wait: API servers make no calls yet, and will load the first webhooks together with their
    // `caBundle`.
    this.#writtenMs = (configuration?.webhooks ?? []).length === 0 ? -Infinity : stampedMs;
  }

  /**
   * Whether the replica must stay unready, because API servers may not have loaded its CA yet. Later writes of the webhook configuration do
   * not extend the wait, or a controller that keeps rewriting the configuration would keep the replica unready.
   */
  isAwaited(isServing: boolean, nowMs: number): boolean {
    const at = this.#clock.monotonicMs();
    if (isServing) this.#trustedAt ??= at + loadsMs - Math.max(0, nowMs - this.#writtenMs);
    else this.#trustedAt = null;
    return at < (this.#trustedAt ?? -Infinity);
  }
}
