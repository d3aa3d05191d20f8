/**
 * Tracks the cluster state that decisions about certificates need, above all each `caBundle` and how long it has been unchanged. API
 * servers do not report which configuration they have loaded, so a rotation waits a fixed time after each change.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Webhook, WebhookConfiguration } from '../kube-client/objects.ts';
import type { MonotonicClock } from '../runtime/ports.ts';
import type { CertificateLifetimes } from './lifetimes.ts';

export interface TrustState {
  /** The API server's time, in Unix milliseconds. */
  readonly nowMs: number;
  /** The `caBundle` of each webhook, in PEM. Empty if there are no webhooks, so that no calls arrive. */
  readonly bundles: readonly string[];
  /** Since when this replica has seen no change of `bundles`, in Unix milliseconds. */
  readonly bundleSinceMs: number;
  /** The live replicas, with the fingerprints of their leaves and of the CAs that they need. */
  readonly replicas: readonly {
    readonly name: string;
    readonly servesLeaf: string | null;
    readonly needs?: readonly string[] | undefined;
  }[];
  /** Replicas that have stopped reporting without announcing a shutdown. They may be dead, or only cut off. */
  readonly unheard?: TrustState['replicas'];
  /** The DNS names and IP addresses at which API servers call the webhook. The leaf must name them all. */
  readonly hosts: readonly string[];
  readonly lifetimes: CertificateLifetimes;
}

interface TrustObserverOptions extends Pick<TrustState, 'hosts' | 'lifetimes'> {
  readonly clock: MonotonicClock;
  readonly nowMs: () => number | null;
  readonly replicas: () => TrustState['replicas'];
  readonly unheard?: () => TrustState['replicas'];
}

export class TrustObserver {
  readonly #options: TrustObserverOptions;
  #observed: { readonly bundles: readonly string[]; readonly at: number } | null = null;

  constructor(options: TrustObserverOptions) {
    this.#options = options;
  }

  get bundles(): readonly string[] {
    return this.#observed?.bundles ?? [];
  }

  /** Records the `caBundle` of each webhook, and when they last changed. Null means that the configuration does not exist. */
  observe(configuration: WebhookConfiguration | null): void {
    const bundles = caBundlesOf(configuration) ?? [];
    if (isDeepStrictEqual(bundles, this.#observed?.bundles)) return;
    this.#observed = { bundles, at: this.#options.clock.monotonicMs() };
  }

  /** The current state. Null until the configuration and the API server's time are known. */
  facts(): TrustState | null {
    const { clock, replicas, unheard, hosts, lifetimes } = this.#options;
    const nowMs = this.#options.nowMs();
    if (nowMs === null || this.#observed === null) return null;
    // The age is measured on the monotonic clock, so that setting a clock back does not extend a rotation's wait.
    const bundleSinceMs = nowMs - (clock.monotonicMs() - this.#observed.at);
    const roster = { replicas: replicas(), unheard: unheard?.() ?? [] };
    return { nowMs, bundles: this.bundles, bundleSinceMs, ...roster, hosts, lifetimes };
  }
}

/** The `caBundle` of each webhook, in PEM. Null if the configuration is missing or has no webhooks. */
export function caBundlesOf(configuration: WebhookConfiguration | null): readonly string[] | null {
  const bundles = (configuration?.webhooks ?? []).map(caBundleOfWebhook);
  return bundles.length === 0 ? null : bundles;
}

export function caBundleOfWebhook(entry: Webhook): string {
  return Buffer.from(entry.clientConfig?.caBundle ?? '', 'base64').toString();
}
