/** Watches lockwarden's ValidatingWebhookConfiguration, on every replica. */
import { EventEmitter } from 'node:events';
import type { WebhookConfiguration } from '../../kube-client/objects.ts';
import { get } from '../../kube-client/requests.ts';
import { SingleObjectWatch } from '../../kube-client/single-object-watch.ts';
import {
  webhookConfigurationName,
  webhookConfigurationPlace,
} from '../registration/webhook-configuration.ts';
import type { CommonDependencyKeys, PickDependencies } from './context.ts';

type Options = PickDependencies<CommonDependencyKeys>;

export class WebhookWatch extends EventEmitter<{ change: []; lost: [reason: string, retryInMs: number] }> {
  readonly #client: Options['client'];
  readonly #watch: SingleObjectWatch<WebhookConfiguration>;

  constructor(options: Options) {
    super();
    this.#client = options.client;
    this.#watch = new SingleObjectWatch(webhookConfigurationPlace, {
      ...options,
      what: `validatingwebhookconfiguration/${webhookConfigurationName}`,
      onChange: () => {
        if (this.isKnown) this.emit('change');
      },
      onLost: (reason, retryInMs) => this.emit('lost', reason, retryInMs),
    });
  }

  start(): void {
    this.#watch.start();
  }

  stop(): Promise<void> {
    return this.#watch.stop();
  }

  get isKnown(): boolean {
    return this.#watch.known;
  }

  /** The stored configuration. Null if it does not exist, or has not been read yet. */
  get configuration(): WebhookConfiguration | null {
    return this.#watch.object;
  }

  get hasEntries(): boolean {
    return (this.configuration?.webhooks ?? []).length > 0;
  }

  /**
   * Reads the configuration directly, because the watch may be behind.
   * @throws KubeError
   */
  async refresh(): Promise<void> {
    await this.#watch.refresh();
  }

  /** Like `refresh`, but an event that the watch delivers later cannot bring back an older state. @throws KubeError */
  async poll(limits: { readonly timeoutMs: number; readonly signal: AbortSignal }): Promise<void> {
    await this.#watch.poll(limits);
  }

  /** Whether the configuration is deleted. A direct read confirms that, as the watch may have missed a new one. @throws KubeError */
  async isDeleted(signal: AbortSignal): Promise<boolean> {
    if (!this.isKnown || this.configuration !== null) return false;
    return (await get(this.#client, webhookConfigurationPlace, { signal })) === null;
  }
}
