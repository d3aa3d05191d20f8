/** Keeps data in one of lockwarden's ConfigMaps while this replica leads. */
import { isDeepStrictEqual } from 'node:util';
import type { LeaderTask } from '../../election/leader-task.ts';
import type { Term } from '../../election/term.ts';
import { patchConfigMap } from '../../kube-client/patch-config-map.ts';
import { messageOf } from '../../runtime/errors.ts';
import { Loop } from '../../runtime/loop.ts';
import type { PickDependencies } from './context.ts';

/** LIMIT: how soon new data is published. One such ConfigMap has the CA bundle, and a rotation waits longer before it uses a new CA. */
const tickMs = 1_000;
/** LIMIT: how soon a ConfigMap is restored that somebody has deleted or edited. */
const rewriteMs = 60_000;

type Options = PickDependencies<'client' | 'clock' | 'logger' | 'sleep', 'namespace'>;
type Data = Readonly<Record<string, string>>;

export interface ConfigMapContent {
  readonly name: string;
  /** Null leaves the ConfigMap as it is. */
  readonly data: () => Data | null;
}

export class LeaderConfigMap implements LeaderTask {
  readonly #options: Options;
  readonly #content: ConfigMapContent;
  readonly #loop: Loop;
  #published: { readonly data: Data; readonly at: number } | null = null;

  constructor(options: Options, content: ConfigMapContent) {
    this.#options = options;
    this.#content = content;
    this.#loop = new Loop({
      check: (signal) => this.#publish(signal).then(() => tickMs),
      onError: (error) => {
        if (!this.#loop.hasFailed)
          options.logger.warn({ configMap: content.name, reason: messageOf(error) }, 'copy not published');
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
    const { client, clock, config } = this.#options;
    const data = this.#content.data();
    // Somebody may delete the ConfigMap meanwhile, so it is written as soon as there is data again.
    if (data === null) this.#published = null;
    const at = clock.monotonicMs();
    const last = this.#published;
    const isCurrent = last !== null && isDeepStrictEqual(last.data, data) && at - last.at < rewriteMs;
    if (data === null || isCurrent) return;
    await patchConfigMap(client, { namespace: config.namespace, name: this.#content.name }, data, signal);
    this.#published = { data, at };
  }
}
