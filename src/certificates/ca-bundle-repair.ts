/**
 * Lets a replica that does not lead add its own CA to the webhooks' `caBundle`, for when there is no leader or the leader uses another CA.
 * This is safe for any replica, because no CA is removed.
 */
import { splitBundle, widenBundle } from './bundle.ts';
import { messageOf } from '../runtime/errors.ts';
import type { KubeClient } from '../kube-client/client.ts';
import { isKubeError } from '../kube-client/errors.ts';
import { getOrThrow, update } from '../kube-client/requests.ts';
import type { Logger, MonotonicClock } from '../runtime/ports.ts';
import type { WebhookConfiguration } from '../kube-client/objects.ts';
import type { ObjectLocation } from '../kube-client/paths.ts';
import { caBundleOfWebhook } from './observed-bundle.ts';

interface CaBundleRepairOptions {
  readonly client: KubeClient;
  readonly clock: MonotonicClock;
  readonly logger: Logger;
  readonly place: ObjectLocation<WebhookConfiguration>;
}

/** LIMIT: how long a CA must be missing. A working leader would have restored it within a second. */
const delayMs = 2_000;

export class CaBundleRepair {
  readonly #options: CaBundleRepairOptions;
  #missingSince: number | null = null;
  #writing: Promise<void> | null = null;

  constructor(options: CaBundleRepairOptions) {
    this.#options = options;
  }

  /**
   * Adds the missing CAs in the background, once they have been missing for `delayMs`. Call it about once a second.
   *
   * @param missing the CAs that this replica needs, in PEM, if the `caBundle` lacks any of them; otherwise null
   */
  check(missing: string | null): void {
    const at = this.#options.clock.monotonicMs();
    if (missing === null || missing === '') {
      this.#missingSince = null;
      return;
    }
    this.#missingSince ??= at;
    if (at - this.#missingSince < delayMs) return;
    this.#missingSince = at;
    this.#writing ??= this.#add(missing).finally(() => {
      this.#writing = null;
    });
  }

  async stop(): Promise<void> {
    await this.#writing;
  }

  async #add(needed: string): Promise<void> {
    const { client, logger, place } = this.#options;
    try {
      const stored = await getOrThrow(client, place);
      const entries = stored.webhooks ?? [];
      const webhooks = entries.map((entry) => {
        const caBundle = btoa(widenBundle(caBundleOfWebhook(entry), needed));
        return { ...entry, clientConfig: { ...entry.clientConfig, caBundle } };
      });
      if (JSON.stringify(webhooks) === JSON.stringify(entries)) return;
      // The update carries the resourceVersion that was just read, so it cannot overwrite a concurrent change.
      await update(client, place, { ...stored, webhooks }, { query: { fieldManager: 'lockwarden' } });
      logger.warn({ authorities: splitBundle(needed).length }, 'trust widened in the place of a leader');
    } catch (error) {
      // The watch will deliver a concurrent change or deletion.
      if (isKubeError(error, 'conflict', 'not-found')) return;
      logger.warn({ reason: messageOf(error) }, 'trust not widened');
    }
  }
}
