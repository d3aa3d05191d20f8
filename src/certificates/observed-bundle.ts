/**
 * A replica's view of the cluster, above all the published CA bundles and their age. No API server reports which webhook configuration
 * it uses, so a rotation waits for some time after each change.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Webhook, WebhookConfiguration } from '../api-server/objects.ts';
import type { MonotonicClock } from '../runtime/ports.ts';
import type { Lifetimes } from './lifetimes.ts';

/** The input of every decision about certificates, besides the certificates themselves. */
export interface ObservedTrustState {
  /** The API server's time, in Unix milliseconds. */
  readonly nowMs: number;
  /** The `caBundle` of each webhook entry, in PEM. Without entries, no call can come. */
  readonly bundles: readonly string[];
  /** Since when this replica has seen exactly these bundles. */
  readonly bundleSinceMs: number;
  /** The live replicas, each with the fingerprints of the leaf that it serves and of the CAs that it needs. */
  readonly replicas: readonly {
    readonly name: string;
    readonly servesLeaf: string | null;
    readonly needs?: readonly string[] | undefined;
  }[];
  /** The replicas that have stopped reporting without announcing a shutdown. They may be dead, or only cut off. */
  readonly unheard?: ObservedTrustState['replicas'];
  /** The DNS names and IP addresses that API servers call. */
  readonly hosts: readonly string[];
  readonly lifetimes: Lifetimes;
}

interface ClusterViewOptions extends Pick<ObservedTrustState, 'hosts' | 'lifetimes'> {
  readonly clock: MonotonicClock;
  readonly nowMs: () => number | null;
  readonly replicas: () => ObservedTrustState['replicas'];
  readonly unheard?: () => ObservedTrustState['replicas'];
}

export class TrustStateObserver {
  readonly #options: ClusterViewOptions;
  #observed: { readonly bundles: readonly string[]; readonly at: number } | null = null;

  constructor(options: ClusterViewOptions) {
    this.#options = options;
  }

  get bundles(): readonly string[] {
    return this.#observed?.bundles ?? [];
  }

  /** Records the current webhook configuration; null: it does not exist. */
  observe(configuration: WebhookConfiguration | null): void {
    const bundles = caBundlesInConfiguration(configuration) ?? [];
    if (isDeepStrictEqual(bundles, this.#observed?.bundles)) return;
    this.#observed = { bundles, at: this.#options.clock.monotonicMs() };
  }

  /** The present facts. Null until the webhook configuration and the API server's time are known. */
  facts(): ObservedTrustState | null {
    const { clock, replicas, unheard, hosts, lifetimes } = this.#options;
    const nowMs = this.#options.nowMs();
    if (nowMs === null || this.#observed === null) return null;
    // The age is monotonic, so that a clock that is set back does not extend the wait.
    const bundleSinceMs = nowMs - (clock.monotonicMs() - this.#observed.at);
    const roster = { replicas: replicas(), unheard: unheard?.() ?? [] };
    return { nowMs, bundles: this.bundles, bundleSinceMs, ...roster, hosts, lifetimes };
  }
}

/** The bundles of a configuration's entries; null if it has none. */
export function caBundlesInConfiguration(
  configuration: WebhookConfiguration | null,
): readonly string[] | null {
  const bundles = (configuration?.webhooks ?? []).map(caBundleOfWebhook);
  return bundles.length === 0 ? null : bundles;
}

export function caBundleOfWebhook(entry: Webhook): string {
  return Buffer.from(entry.clientConfig?.caBundle ?? '', 'base64').toString();
}
