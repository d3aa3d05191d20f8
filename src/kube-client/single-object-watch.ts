/** Watches a single Kubernetes object and caches its latest state, like an informer for one object. */
import type { KubeClient, KubeRequest } from './client.ts';
import { levelOfInterruption, type KubeError } from './errors.ts';
import { listAt, textAt } from '../general/json.ts';
import type { Logger, MonotonicClock, Sleep } from '../runtime/ports.ts';
import { collectionPath, type ObjectLocation } from './paths.ts';
import { sendObjectRequest, get, type ObjectRequest } from './requests.ts';
import {
  isOlderVersion,
  selectorQueryParams,
  parseWatchedObject,
  type WatchedObject,
  type WatchedResource,
} from './resource.ts';
import { Watch, type WatchEventHandler } from './watch.ts';

export interface SingleObjectWatchOptions {
  readonly client: KubeClient;
  readonly clock: MonotonicClock;
  readonly logger: Logger;
  /** How the log names the object, such as `webhook configuration`. */
  readonly what: string;
  /** Called after each change of the object, and after each complete list, which shows whether it exists. */
  readonly onChange: () => void;
  /** Called each time that the watch fails, unless that is routine. The failure is logged in any case. */
  readonly onLost?: (reason: string, retryInMs: number, kind: KubeError['kind']) => void;
  readonly sleep: Sleep;
}

export class SingleObjectWatch<T> {
  readonly #client: KubeClient;
  readonly #place: ObjectLocation<T>;
  readonly #resource: WatchedResource<T>;
  readonly #watch: Watch<T>;
  readonly #onChange: () => void;
  #latest: WatchedObject<T> | null = null;
  #known = false;
  /** Counts updates of the cache, so that a request can detect one that came while it was in flight. */
  #changes = 0;
  /** The version of the last `poll`. Older events from a lagging watch are ignored. */
  #polledVersion = '';

  constructor(place: ObjectLocation<T>, options: SingleObjectWatchOptions) {
    this.#client = options.client;
    this.#place = place;
    this.#onChange = options.onChange;
    const { client, clock, logger, what, onLost, sleep } = options;
    this.#resource = { ...place, fieldSelector: `metadata.name=${place.name}` };
    const update = (event: WatchedObject<T>, object: WatchedObject<T> | null = event): void => {
      if (!isOlderVersion(event.resourceVersion, this.#polledVersion)) this.#update(object);
    };
    const sink: WatchEventHandler<T> = {
      listed: (objects) => {
        for (const object of objects) this.#latest = object;
      },
      synced: () => {
        this.#changes += 1;
        this.#known = true;
        this.#onChange();
      },
      added: update,
      modified: update,
      deleted: (event) => update(event, null),
      // `onChange` waits for the end of the list, which may still contain a new object of the same name.
      deletedUnseen: () => {
        this.#latest = null;
      },
      connected: () => undefined,
      disconnected: (error, retryInMs) => {
        // etcd may be restored from a backup with lower versions.
        this.#polledVersion = '';
        const level = levelOfInterruption(error);
        logger[level]({ object: what, reason: error.message, retryInMs }, 'watch of an object interrupted');
        if (level === 'warn') onLost?.(error.message, retryInMs, error.kind);
      },
    };
    this.#watch = new Watch(client, this.#resource, sink, { clock, logger, sleep });
  }

  /** Whether it is known if the object exists. When the watch fails, it stays true, and the last seen state stays in use. */
  get known(): boolean {
    return this.#known;
  }

  /** The cached object. Null if it does not exist, or has not been read yet. */
  get object(): T | null {
    return this.#latest?.object ?? null;
  }

  /** The resource version of the cached object; empty if there is none. */
  get resourceVersion(): string {
    return this.#latest?.resourceVersion ?? '';
  }

  start(): void {
    this.#watch.start();
  }

  async stop(): Promise<void> {
    await this.#watch.stop();
  }

  /** Updates the cache with a direct GET, for callers that cannot accept the watch's delay. @throws KubeError */
  async refresh(): Promise<void> {
    await this.#updateFrom(get(this.#client, this.#place));
  }

  /**
   * Updates the cache with a direct list, in case the watch hangs. It needs only the `list` permission, and calls `onChange` only after a
   * change.
   *
   * @throws KubeError
   */
  async poll(limits: Pick<KubeRequest, 'timeoutMs' | 'signal'>): Promise<void> {
    const before = this.#changes;
    const path = collectionPath(this.#place);
    const query = selectorQueryParams(this.#resource);
    const { body } = await this.#client.request({ method: 'GET', path, query, ...limits });
    if (this.#changes !== before) return;
    this.#known = true;
    this.#polledVersion = textAt(body, 'metadata', 'resourceVersion');
    const stored = parseWatchedObject<T>(listAt(body, 'items')[0]);
    if ((stored?.resourceVersion ?? '') !== this.resourceVersion) this.#update(stored);
  }

  /** Writes the object, and caches the response at once, without waiting for the watch. @throws KubeError */
  async write(request: ObjectRequest<T>): Promise<void> {
    await this.#updateFrom(
      sendObjectRequest(this.#client, this.#place, request).then(({ object }) => object),
    );
  }

  async #updateFrom(response: Promise<T | null>): Promise<void> {
    const before = this.#changes;
    const stored = parseWatchedObject<T>(await response);
    // INVARIANT: a response must not overwrite a newer version or a deletion that the watch has delivered meanwhile.
    if (this.#changes !== before) return;
    this.#known = true;
    this.#update(stored);
  }

  #update(object: WatchedObject<T> | null): void {
    this.#changes += 1;
    this.#latest = object;
    this.#onChange();
  }
}
