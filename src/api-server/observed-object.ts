/** The latest state of one object of the cluster, by a watch. */
import type { KubeClient, KubeRequest } from './client.ts';
import type { KubeError } from './errors.ts';
import { listAt, textAt } from '../core/locks/json.ts';
import type { Logger, MonotonicClock, Sleep } from '../runtime/ports.ts';
import { collectionPath, type ObjectApiLocation } from './paths.ts';
import { sendObjectRequest, get, type ObjectRequest } from './requests.ts';
import {
  isOlderResourceVersion,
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
  /** The object's description for the log: `webhook configuration`. */
  readonly what: string;
  /** Called after each change, and once when it is known whether the object exists. */
  readonly onChange: () => void;
  /** Called when the watch is lost, besides a line in the log. */
  readonly onLost?: (reason: string, retryInMs: number, kind: KubeError['kind']) => void;
  readonly sleep: Sleep;
}

export class SingleObjectWatch<T> {
  readonly #client: KubeClient;
  readonly #place: ObjectApiLocation<T>;
  readonly #resource: WatchedResource<T>;
  readonly #watch: Watch<T>;
  readonly #onChange: () => void;
  #latest: WatchedObject<T> | null = null;
  #known = false;
  /** Counts the updates from the watch and from direct responses. */
  #changes = 0;
  /** The version of the last poll. A watch that lags may still bring events from before it. */
  #polledVersion = '';

  constructor(place: ObjectApiLocation<T>, options: SingleObjectWatchOptions) {
    this.#client = options.client;
    this.#place = place;
    this.#onChange = options.onChange;
    const { client, clock, logger, what, onLost, sleep } = options;
    this.#resource = { ...place, fieldSelector: `metadata.name=${place.name}` };
    const update = (event: WatchedObject<T>, object: WatchedObject<T> | null = event): void => {
      if (!isOlderResourceVersion(event.resourceVersion, this.#polledVersion)) this.#update(object);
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
      // No `onChange` yet: the list may still show a new object of the same name, and `synced` reports both changes.
      deletedUnseen: () => {
        this.#latest = null;
      },
      connected: () => undefined,
      disconnected: ({ message: reason, kind }, retryInMs) => {
        // etcd may come back from a backup, with lower versions.
        this.#polledVersion = '';
        logger.warn({ object: what, reason, retryInMs }, 'watch of an object interrupted');
        onLost?.(reason, retryInMs, kind);
      },
    };
    this.#watch = new Watch(client, this.#resource, sink, { clock, logger, sleep });
  }

  /** Whether it is known if the object exists. It stays known when the watch is lost: what was last seen counts. */
  get known(): boolean {
    return this.#known;
  }

  /** The object as last seen; null: it does not exist, or nothing is known yet. */
  get object(): T | null {
    return this.#latest?.object ?? null;
  }

  /** The version of the object as last seen; empty if there is none. */
  get resourceVersion(): string {
    return this.#latest?.resourceVersion ?? '';
  }

  start(): void {
    this.#watch.start();
  }

  async stop(): Promise<void> {
    await this.#watch.stop();
  }

  /** Reads the object directly, for callers that cannot accept the watch's delay. @throws KubeError */
  async refresh(): Promise<void> {
    await this.#updateFrom(get(this.#client, this.#place));
  }

  /** Corrects a watch that hangs. It needs only the permission to list, and `onChange` is called only for a change. @throws KubeError */
  async poll(limits: Pick<KubeRequest, 'timeoutMs' | 'signal'>): Promise<void> {
    const before = this.#changes;
    const [path, query] = [collectionPath(this.#place), selectorQueryParams(this.#resource)];
    const { body } = await this.#client.request({ method: 'GET', path, query, ...limits });
    if (this.#changes !== before) return;
    this.#polledVersion = textAt(body, 'metadata', 'resourceVersion');
    const stored = parseWatchedObject<T>(listAt(body, 'items')[0]);
    if ((stored?.resourceVersion ?? '') !== this.resourceVersion) this.#update(stored);
  }

  /** Writes the object. What was stored is known at once, and not only when the watch shows it. @throws KubeError */
  async write(request: ObjectRequest<T>): Promise<void> {
    await this.#updateFrom(
      sendObjectRequest(this.#client, this.#place, request).then(({ object }) => object),
    );
  }

  async #updateFrom(response: Promise<T | null>): Promise<void> {
    const before = this.#changes;
    const stored = parseWatchedObject<T>(await response);
    // INVARIANT: a response must not overwrite a later version, or a deletion, that the watch has shown in the meantime.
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
