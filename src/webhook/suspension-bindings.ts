/** Watches the RoleBindings in lockwarden's namespace, and caches the suspensions that they store. */
import { listAt, textAt } from '../general/json.ts';
import type { KubeRequest } from '../kube-client/client.ts';
import { levelOfInterruption, type KubeError } from '../kube-client/errors.ts';
import type { RoleBinding } from '../kube-client/objects.ts';
import { collectionPath } from '../kube-client/paths.ts';
import { isOlderVersion, type WatchedObject, type WatchedResource } from '../kube-client/resource.ts';
import { roleBindings } from '../kube-client/resources.ts';
import { Watch, type WatchEventHandler } from '../kube-client/watch.ts';
import { suspensionsStoredIn, type StoredSuspension } from './judge/suspension.ts';
import type { CommonDependencyKeys, PickDependencies } from './replica/context.ts';

interface Options extends PickDependencies<CommonDependencyKeys, 'namespace'> {
  /** Called after each event, and after each complete list. */
  readonly onChange: () => void;
  /** Called each time that the watch fails. */
  readonly onLost: (error: KubeError) => void;
}

export class SuspensionBindings {
  readonly #options: Options;
  readonly #resource: WatchedResource<RoleBinding>;
  readonly #watch: Watch<RoleBinding>;
  #byName = new Map<string, readonly StoredSuspension[]>();
  /** Counts the watch's updates, so that a poll can detect one that came while it was in flight. */
  #changes = 0;
  /** The version of the last poll. Older events from a lagging watch are ignored. */
  #polledVersion = '';

  constructor(options: Options) {
    this.#options = options;
    const passes = (binding: RoleBinding): boolean => suspensionsStoredIn(binding).length > 0;
    this.#resource = { ...roleBindings, namespace: options.config.namespace, passes };
    this.#watch = new Watch(options.client, this.#resource, this.#handler(), options);
  }

  get all(): readonly StoredSuspension[] {
    return [...this.#byName.values()].flat();
  }

  start(): void {
    this.#watch.start();
  }

  stop(): Promise<void> {
    return this.#watch.stop();
  }

  /** Updates the cache with a direct list, in case the watch hangs. @throws KubeError */
  async poll(limits: Pick<KubeRequest, 'timeoutMs' | 'signal'>): Promise<void> {
    const before = this.#changes;
    const path = collectionPath(this.#resource);
    const { body } = await this.#options.client.request({ method: 'GET', path, ...limits });
    if (this.#changes !== before) return;
    this.#polledVersion = textAt(body, 'metadata', 'resourceVersion');
    const stored = listAt(body, 'items') as readonly RoleBinding[];
    this.#byName = new Map(stored.map((each) => [each.metadata?.name ?? '', suspensionsStoredIn(each)]));
    this.#options.onChange();
  }

  #handler(): WatchEventHandler<RoleBinding> {
    const { logger, onChange, onLost } = this.#options;
    const changed = (): void => {
      this.#changes += 1;
      onChange();
    };
    const store = ({ name, object }: WatchedObject<RoleBinding>): void => {
      const stored = suspensionsStoredIn(object);
      if (stored.length > 0) this.#byName.set(name, stored);
      else this.#byName.delete(name);
    };
    const forget = ({ name }: { readonly name: string }): void => void this.#byName.delete(name);
    const unlessOutdated = (apply: typeof store) => (event: WatchedObject<RoleBinding>) => {
      if (isOlderVersion(event.resourceVersion, this.#polledVersion)) return;
      apply(event);
      changed();
    };
    return {
      listed: (objects) => objects.forEach(store),
      synced: changed,
      added: unlessOutdated(store),
      modified: unlessOutdated(store),
      deleted: unlessOutdated(forget),
      deletedUnseen: forget,
      connected: () => undefined,
      disconnected: (error, retryInMs) => {
        // etcd may be restored from a backup with lower versions.
        this.#polledVersion = '';
        const fields = { object: 'rolebindings', reason: error.message, retryInMs };
        logger[levelOfInterruption(error)](fields, 'watch of an object interrupted');
        onLost(error);
      },
    };
  }
}
