/**
 * Copies the CA bundle into a ConfigMap, while this replica leads. Readers need it to verify the read API, and must not read it from the
 * webhook configuration, which has the key of the API servers' calls.
 */
import { caBundlesOf } from '../../certificates/observed-bundle.ts';
import type { LeaderTask } from '../../election/leader-task.ts';
import type { Term } from '../../election/term.ts';
import { patchConfigMap } from '../../kube-client/patch-config-map.ts';
import { messageOf } from '../../runtime/errors.ts';
import { Loop } from '../../runtime/loop.ts';
import { webhookTlsServerName } from '../../webhook/replica/address.ts';
import type { PickDependencies } from '../../webhook/replica/context.ts';
import { caConfigMapName } from '../../webhook/replica/names.ts';
import type { WebhookWatch } from '../../webhook/replica/webhook-watch.ts';

/** LIMIT: how soon a new bundle is published. A new CA is not used before API servers have had longer than this to load it. */
const tickMs = 1_000;
/** LIMIT: how soon a ConfigMap is restored that somebody has deleted or edited. */
const rewriteMs = 60_000;

interface Options extends PickDependencies<
  'client' | 'clock' | 'logger' | 'sleep',
  'namespace' | 'webhookUrl'
> {
  readonly webhookWatch: Pick<WebhookWatch, 'configuration'>;
}

export class CaPublisher implements LeaderTask {
  readonly #options: Options;
  readonly #loop: Loop;
  #published: { readonly bundle: string; readonly at: number } | null = null;

  constructor(options: Options) {
    this.#options = options;
    this.#loop = new Loop({
      check: (signal) => this.#publish(signal).then(() => tickMs),
      onError: (error) => {
        if (!this.#loop.hasFailed) options.logger.warn({ reason: messageOf(error) }, 'CA not published');
      },
      sleep: options.sleep,
    });
  }

  run(term: Term): Promise<void> {
    this.#published = null;
    return this.#loop.run(term.signal);
  }

  wake(): void {
    this.#loop.wake();
  }

  async #publish(signal: AbortSignal): Promise<void> {
    const { client, clock, config, webhookWatch } = this.#options;
    const [bundle = ''] = caBundlesOf(webhookWatch.configuration) ?? [];
    const at = clock.monotonicMs();
    const isCurrent = this.#published?.bundle === bundle && at - this.#published.at < rewriteMs;
    if (bundle === '' || isCurrent) return;
    const data = { 'ca.crt': bundle, host: webhookTlsServerName(config) };
    await patchConfigMap(client, { namespace: config.namespace, name: caConfigMapName }, data, signal);
    this.#published = { bundle, at };
  }
}
