/**
 * The base class for loops that publish one replica's state in a ConfigMap that all replicas share. Each replica patches only the key with
 * its own name, so the writes never conflict.
 */
import { Loop, type LoopOptions } from '../../runtime/loop.ts';
import type { ConfigMap } from '../../kube-client/objects.ts';
import { patchConfigMap, type ConfigMapRef } from '../../kube-client/patch-config-map.ts';
import { messageOf } from '../../runtime/errors.ts';
import type { PickDependencies } from './context.ts';

interface Topic extends Omit<ConfigMapRef, 'namespace'>, Omit<LoopOptions, 'sleep'> {
  /** Returns the keys of the shared ConfigMap that are outdated, for this replica to delete. A killed replica cannot remove its own key. */
  readonly outdatedIn: (configMap: ConfigMap) => readonly string[];
}

export type ConfigMapPublisherOptions = PickDependencies<
  'client' | 'logger' | 'sleep',
  'namespace' | 'replicaName'
>;

export class ConfigMapPublisher<Options extends ConfigMapPublisherOptions> extends Loop {
  protected readonly options: Options;
  readonly #topic: Topic;

  constructor(options: Options, topic: Topic) {
    super({ ...topic, sleep: options.sleep });
    this.options = options;
    this.#topic = topic;
  }

  /**
   * Stores `value` as JSON under this replica's key, or removes the key if `value` is null. Resolves to the ConfigMap as it was right after
   * that write.
   * @throws KubeError
   */
  protected async write(value: object | null, signal: AbortSignal): Promise<ConfigMap> {
    const { client, config, logger } = this.options;
    const patch = (data: Record<string, string | null>) =>
      patchConfigMap(client, { ...this.#topic, namespace: config.namespace }, data, signal);
    const stored = await patch({ [config.replicaName]: value && JSON.stringify(value) });
    const outdated = this.#topic.outdatedIn(stored).filter((key) => key !== config.replicaName);
    if (outdated.length > 0)
      await patch(Object.fromEntries(outdated.map((key) => [key, null]))).catch((error: unknown) =>
        logger.warn({ configMap: this.#topic.name, reason: messageOf(error) }, 'roster not tidied'),
      );
    return stored;
  }
}
