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

export class WebhookWatch extends SingleObjectWatch<WebhookConfiguration> {
  readonly events = new EventEmitter<{ change: []; lost: [reason: string, retryInMs: number] }>();
  readonly #client: Options['client'];

  constructor(options: Options) {
    super(webhookConfigurationPlace, {
      ...options,
      what: `validatingwebhookconfiguration/${webhookConfigurationName}`,
      onChange: () => {
        if (this.known) this.events.emit('change');
      },
      onLost: (reason, retryInMs) => this.events.emit('lost', reason, retryInMs),
    });
    this.#client = options.client;
  }

  /** The stored configuration. Null if it does not exist, or has not been read yet. */
  get configuration(): WebhookConfiguration | null {
    return this.object;
  }

  get hasEntries(): boolean {
    return (this.configuration?.webhooks ?? []).length > 0;
  }

  /** Whether the configuration is deleted. A direct read confirms that, as the watch may have missed a new one. @throws KubeError */
  async isDeleted(signal: AbortSignal): Promise<boolean> {
    if (!this.known || this.configuration !== null) return false;
    return (await get(this.#client, webhookConfigurationPlace, { signal })) === null;
  }
}
