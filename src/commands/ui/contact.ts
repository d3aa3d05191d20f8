/** Tracks for how long the live page may rely on what it has read from the cluster. */
import type { KubeClient } from '../../kube-client/client.ts';
import { isKubeError } from '../../kube-client/errors.ts';
import type { MonotonicMs } from '../../core/time/time.ts';
import type { Clock } from '../../runtime/clock.ts';

/** LIMIT: the page claims nothing ten seconds after the cluster's last answer. One of them is left for the browser's timer. */
const silenceMaxMs = 9_000;

/**
 * An unbroken series of answers from the cluster. What was read during it is current for as long as it lasts. Each answer renews it, so a
 * slow read does not end it. Once it has expired, nothing renews it: the first answer after a hang or a sleep confirms no older data.
 */
export class Contact {
  readonly #clock: Clock;
  #renewedAt: MonotonicMs;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#renewedAt = clock.monotonicMs();
  }

  get renewedAt(): MonotonicMs {
    return this.#renewedAt;
  }

  get expiresAt(): number {
    return this.#renewedAt + silenceMaxMs;
  }

  get hasExpired(): boolean {
    return this.#clock.monotonicMs() >= this.expiresAt;
  }

  renew(): void {
    if (!this.hasExpired) this.#renewedAt = this.#clock.monotonicMs();
  }
}

/** Wraps a client so that it reports each answer. "Forbidden" and "not found" are answers too, but a timeout or an overload is none. */
export function reportingAnswers(client: KubeClient, onAnswer: () => void): KubeClient {
  return {
    ...client,
    async request(request) {
      try {
        const response = await client.request(request);
        onAnswer();
        return response;
      } catch (error) {
        if (isKubeError(error, 'forbidden', 'not-found')) onAnswer();
        throw error;
      }
    },
  };
}
