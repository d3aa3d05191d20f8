/**
 * Repairs a CA bundle that no longer trusts the serving certificate, when there is no leader to do it. Any replica may add a missing
 * CA, since that removes nothing. Otherwise every call would fail until the next leader is elected.
 */
import { splitBundle, widened } from './bundle.ts';
import { messageOf } from '../runtime/errors.ts';
import type { KubeClient } from '../api-server/client.ts';
import { isKind } from '../api-server/errors.ts';
import { listAt, objectAt, type JsonObject } from '../core/locks/json.ts';
import type { Logger, MonotonicClock } from '../api-server/ports.ts';
import { configurationPath } from '../enforcement/cel/webhook-configuration.ts';
import { bundleOf } from './observed-bundle.ts';

interface CaBundleRepairOptions {
  readonly client: KubeClient;
  readonly clock: MonotonicClock;
  readonly logger: Logger;
}

/** LIMIT: a leader reverts an edit within a second. After two seconds, assume that there is no leader. */
const delayMs = 2_000;

export class CaBundleRepair {
  readonly #options: CaBundleRepairOptions;
  #missingSince: number | null = null;
  #writing: Promise<void> | null = null;

  constructor(options: CaBundleRepairOptions) {
    this.#options = options;
  }

  /** Called about once a second. `missing`: the required CAs in PEM, if API servers reject this replica's certificate. */
  check(missing: string | null, nowMs: number): void {
    const at = this.#options.clock.monotonicMs();
    if (missing === null || missing === '') {
      this.#missingSince = null;
      return;
    }
    this.#missingSince ??= at;
    if (at - this.#missingSince < delayMs) return;
    this.#missingSince = at;
    this.#writing ??= this.#add(missing, nowMs).finally(() => {
      this.#writing = null;
    });
  }

  /** Resolves when nothing is being written. */
  async stop(): Promise<void> {
    await this.#writing;
  }

  async #add(needed: string, nowMs: number): Promise<void> {
    const { client, logger } = this.#options;
    try {
      const { body: stored } = await client.request({ method: 'GET', path: configurationPath });
      const entries = listAt(stored, 'webhooks') as readonly JsonObject[];
      const webhooks = entries.map((entry) => {
        const caBundle = btoa(widened(needed, { bundles: [bundleOf(entry)], nowMs }));
        return { ...entry, clientConfig: { ...objectAt(entry, 'clientConfig'), caBundle } };
      });
      if (JSON.stringify(webhooks) === JSON.stringify(entries)) return;
      // The stored resource version makes this a compare-and-swap.
      const body = { ...(stored as JsonObject), webhooks };
      const query = { fieldManager: 'lockwarden' };
      await client.request({ method: 'PUT', path: configurationPath, query, body });
      logger.warn({ authorities: splitBundle(needed).length }, 'trust widened in the place of a leader');
    } catch (error) {
      // The configuration was changed or deleted meanwhile. The watch delivers the new state.
      if (isKind(error, 'conflict') || isKind(error, 'not-found')) return;
      logger.warn({ reason: messageOf(error) }, 'trust not widened');
    }
  }
}
