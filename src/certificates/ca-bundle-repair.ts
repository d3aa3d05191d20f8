/**
 * Adds the CA of a follower to the bundle, if there is no leader or the leader has another certificate. Any replica may add a missing
 * CA, since that removes nothing.
 */
import { splitBundle, bundleWithAddedAuthorities } from './bundle.ts';
import { messageOf } from '../runtime/errors.ts';
import type { KubeClient } from '../api-server/client.ts';
import { isKubeErrorOfKind } from '../api-server/errors.ts';
import { getOrThrow, update } from '../api-server/requests.ts';
import type { Logger, MonotonicClock } from '../runtime/ports.ts';
import { webhookConfigurationPlace } from '../enforcement/cel/webhook-configuration.ts';
import { caBundleOfWebhook } from './observed-bundle.ts';

interface CaBundleRepairOptions {
  readonly client: KubeClient;
  readonly clock: MonotonicClock;
  readonly logger: Logger;
}

/** LIMIT: a leader reverts an edit within a second. After two seconds, assume that no leader will add the CA. */
const delayMs = 2_000;

export class CaBundleRepair {
  readonly #options: CaBundleRepairOptions;
  #missingSince: number | null = null;
  #writing: Promise<void> | null = null;

  constructor(options: CaBundleRepairOptions) {
    this.#options = options;
  }

  /** Called about once a second. `missing`: the required CAs in PEM, if the bundle lacks them. */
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

  /** Resolves when nothing is being written. */
  async stop(): Promise<void> {
    await this.#writing;
  }

  async #add(needed: string): Promise<void> {
    const { client, logger } = this.#options;
    try {
      const stored = await getOrThrow(client, webhookConfigurationPlace);
      const entries = stored.webhooks ?? [];
      const webhooks = entries.map((entry) => {
        const caBundle = btoa(bundleWithAddedAuthorities(caBundleOfWebhook(entry), needed));
        return { ...entry, clientConfig: { ...entry.clientConfig, caBundle } };
      });
      if (JSON.stringify(webhooks) === JSON.stringify(entries)) return;
      // The stored resource version makes this a compare-and-swap.
      await update(
        client,
        webhookConfigurationPlace,
        { ...stored, webhooks },
        { query: { fieldManager: 'lockwarden' } },
      );
      logger.warn({ authorities: splitBundle(needed).length }, 'trust widened in the place of a leader');
    } catch (error) {
      // The configuration was changed or deleted meanwhile. The watch delivers the new state.
      if (isKubeErrorOfKind(error, 'conflict') || isKubeErrorOfKind(error, 'not-found')) return;
      logger.warn({ reason: messageOf(error) }, 'trust not widened');
    }
  }
}
