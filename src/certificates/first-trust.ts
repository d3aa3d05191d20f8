/**
 * Keeps a new replica unready, and so out of the Service, until API servers have had time to load its CA. A running replica serves its
 * previous leaf during such a wait (choose-leaf.ts), but a new one has none.
 */
import type { WebhookConfiguration } from '../kube-client/objects.ts';
import type { MonotonicClock } from '../runtime/ports.ts';
import { stampResolutionMs } from '../core/time/time.ts';

/**
 * LIMIT: an API server usually loads a written configuration within a second. The longer wait of a rotation is not used, because no other
 * replica may be serving.
 */
const loadsMs = 3_000;

export class FirstTrustWait {
  readonly #clock: MonotonicClock;
  /**
   * The latest time, by managedFields and the API server's clock, at which the `caBundle` may have changed. Infinity if that is not known,
   * which gives the full wait, and -Infinity if no wait is needed.
   */
  #writtenMs = -Infinity;
  /** When the wait ends, on the monotonic clock. Null while the replica serves no leaf. */
  #trustedAt: number | null = null;

  constructor(clock: MonotonicClock) {
    this.#clock = clock;
  }

  observe(configuration: WebhookConfiguration | null): void {
    const stamps = (configuration?.metadata?.managedFields ?? []).map(
      (each) => Date.parse(each.time ?? '') || Infinity,
    );
    const stampedMs = stamps.length === 0 ? Infinity : Math.max(...stamps) + stampResolutionMs;
    // Without webhooks, API servers make no calls yet, and will load the first webhooks together with their `caBundle`.
    this.#writtenMs = (configuration?.webhooks ?? []).length === 0 ? -Infinity : stampedMs;
  }

  /**
   * Whether the replica must still wait for API servers to load its CA. Later writes of the configuration do not extend the wait, or a
   * controller that keeps rewriting it would keep the replica unready.
   */
  isAwaited(isServing: boolean, nowMs: number): boolean {
    const at = this.#clock.monotonicMs();
    const sinceWriteMs = Math.max(0, nowMs - this.#writtenMs);
    if (isServing) this.#trustedAt ??= at + loadsMs - sinceWriteMs;
    else this.#trustedAt = null;
    return this.#trustedAt !== null && at < this.#trustedAt;
  }
}
