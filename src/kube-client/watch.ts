/**
 * Lists a collection and then watches it, like client-go's Reflector. It replaces the informer of client-node, which in 2.0.1 stops after
 * one response with the status 500.
 *
 * The handler has separate methods for lists and for events, because they prove different things. An event is exactly one write, so the
 * object's managedFields timestamps can bound the time of that write on both sides. A list shows the result of any number of writes, so its
 * timestamps give only upper bounds.
 *
 * Objects that fail the client-side filter are dropped as they are parsed. Of the others, only the namespace, name and uid are kept.
 */
import type { MonotonicMs } from '../core/time/time.ts';
import { Backoff, type BackoffOptions } from '../runtime/backoff.ts';
import { responseBytesMax, type KubeClient, type KubeStream } from './client.ts';
import { kubeErrorFromWatch, KubeError } from './errors.ts';
import { asText, fieldsOf, textAt } from '../general/json.ts';
import { JsonLinesParser } from './json-lines.ts';
import { listPages, readCurrentVersion } from './list.ts';
import { TimeSlicer, urgentPace } from '../runtime/pacer.ts';
import type { Logger, MonotonicClock, Sleep } from '../runtime/ports.ts';
import { compareWithList } from './compare-with-list.ts';
import { collectionPath } from './paths.ts';
import {
  acceptHeaderFor,
  isOlderVersion,
  selectorQueryParams,
  parseWatchedObject,
  type ObjectDeletedUnseen,
  type WatchedObject,
  type WatchedResource,
} from './resource.ts';
import { UidTracker } from './tracked.ts';

/**
 * Receives what a watch sees: one call at a time, in resource version order. An object that stops passing the filter is delivered one last
 * time, in its new state.
 */
export interface WatchEventHandler<T> {
  /**
   * A list has a lower version than the watch has seen, so etcd was restored from a backup. Later writes are lost, and versions continue
   * from `version`. The list's objects are delivered next.
   */
  restored?(version: string): void;
  /** Receives the objects of one page of a list that pass the filter. */
  listed(objects: readonly WatchedObject<T>[]): void;
  /** A list is complete, and the objects that it lacks have been reported as deleted. */
  synced(): void;
  added(object: WatchedObject<T>): void;
  modified(object: WatchedObject<T>): void;
  /** An object was deleted. `object` is its last state. */
  deleted(object: WatchedObject<T>): void;
  /** A new list lacks a known object, or has its name with another uid. The time of the deletion and the last state are unknown. */
  deletedUnseen(object: ObjectDeletedUnseen): void;
  /**
   * The watch has connected. After an idle timeout, this call waits for proof that the new connection works: an event, or a list which
   * shows that nothing was missed.
   */
  connected(): void;
  /** Called after each failed attempt to list or watch. */
  disconnected(error: KubeError, retryInMs: number): void;
}

/** Creates a handler that calls `onChange` after every event and every complete list. */
export function handlerForAnyChange(
  onChange: () => void,
  disconnected: WatchEventHandler<unknown>['disconnected'],
): WatchEventHandler<unknown> {
  const ignore = (): void => undefined;
  return {
    listed: ignore,
    synced: onChange,
    added: onChange,
    modified: onChange,
    deleted: onChange,
    deletedUnseen: onChange,
    connected: ignore,
    disconnected,
  };
}

interface WatchOptions {
  readonly clock: MonotonicClock;
  readonly logger: Logger;
  readonly sleep: Sleep;
  readonly backoff?: BackoffOptions;
  /**
   * How often to compare the watch with a fresh list, to detect an API server whose watch cache is stuck but still sends bookmarks. Only
   * for a collection that is seldom written and has no client-side filter. Default: never.
   */
  readonly compareEveryMs?: (tracked: number) => number;
  readonly random?: () => number;
}

interface WatchStatus {
  readonly connectedSince: MonotonicMs | null;
  /** When the last event or bookmark arrived. */
  readonly lastEventAt: MonotonicMs | null;
  readonly lists: number;
  readonly restarts: number;
  readonly tracked: number;
}

/**
 * LIMIT: a watch request lasts five to ten minutes, as in client-go. The timeout is random, so that watches do not all end together.
 * SOURCE: https://github.com/kubernetes/client-go/blob/master/tools/cache/reflector.go (defaultMinWatchTimeout)
 */
const watchSecondsMin = 300;
/**
 * LIMIT: a watch that is silent this long counts as dead, unless a list shows that it missed nothing.
 * The API server sends a bookmark every 60 to 75 seconds, so two in a row were lost; a false alarm costs one reconnection. This is
 * the last resort: TCP keep-alive notices a dead peer after 40 s (`connections.ts`), and a replica notices missing events sooner
 * (`webhook/canary/prober.ts`).
 * SOURCE: https://github.com/kubernetes/apiserver/blob/master/pkg/storage/cacher/cacher.go (defaultBookmarkFrequency)
 */
const idleMs = 150_000;
/**
 * LIMIT: after this share of the idle timeout, a silent watch is checked against a list. One that gets bookmarks is never silent for so
 * long, and the remaining 15 s are enough for a list of many pages.
 */
const quietShare = 0.9;
/** LIMIT: a connection that lasts this long is healthy. One that ends sooner without events points to a failing server. */
const stableMs = 10_000;
/** LIMIT: a watch may end this much before its `timeoutSeconds`, because the API server starts the timer before it responds. */
const timeoutSlackMs = 1_000;
/** LIMIT: when a list shows a write that the watch has not delivered, the event may still be on its way for this long. */
const eventDelayMs = 2_000;

/**
 * The `reason` of the KubeError with which lockwarden aborts its own watches to reconnect them. Their back-off does not grow then, because
 * the code that reconnects limits its own rate.
 */
export const reconnectReason = 'Moved';

export class Watch<T> {
  readonly #client: KubeClient;
  readonly #resource: WatchedResource<T>;
  readonly #handler: WatchEventHandler<T>;
  readonly #clock: MonotonicClock;
  readonly #logger: Logger;
  readonly #sleep: Sleep;
  readonly #random: () => number;
  readonly #compareEveryMs: WatchOptions['compareEveryMs'];
  readonly #backoff: Backoff;
  readonly #tracked: UidTracker<T>;
  readonly #stopping = new AbortController();
  #running: Promise<void> | null = null;
  /** Where the watch resumes; empty before the first list. */
  #version = '';
  /**
   * Where the watch resumes if `#version` has expired, as it does without bookmarks: a list at this version showed no change. `#version` is
   * tried first, because no list shows an object that was created and deleted in between.
   */
  #spareVersion: string | null = null;
  #mustList = true;
  /** The last connection ended early, so etcd may have been restored in the meantime. */
  #mustCheckRestore = false;
  /** The last connection hit the idle timeout, and no event has arrived since. */
  #isSilent = false;
  /** No connection has lasted `stableMs` since a 410 Gone. A further 410 then does not reset the back-off. */
  #hasExpired = false;
  #events = 0;
  /** Counts the events other than bookmarks. */
  #writes = 0;
  #hasMissed = false;
  #connections = 0;
  readonly #status: { -readonly [Key in Exclude<keyof WatchStatus, 'tracked'>]: WatchStatus[Key] } = {
    connectedSince: null,
    lastEventAt: null,
    lists: 0,
    restarts: 0,
  };

  constructor(
    client: KubeClient,
    resource: WatchedResource<T>,
    handler: WatchEventHandler<NoInfer<T>>,
    options: WatchOptions,
  ) {
    this.#client = client;
    this.#resource = resource;
    this.#handler = handler;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.#sleep = options.sleep;
    this.#random = options.random ?? Math.random;
    this.#compareEveryMs = options.compareEveryMs;
    this.#backoff = new Backoff({ ...options.backoff, random: this.#random });
    this.#tracked = new UidTracker(resource.passes ?? (() => true));
  }

  /** Starts to list and watch in the background. The API server need not be reachable yet. */
  start(): void {
    this.#running ??= this.#run(this.#stopping.signal);
  }

  /** Stops the watch, and resolves when the handler will get no more calls. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
    this.#status.connectedSince = null;
  }

  /** Whether the last comparison with a fresh list found a write that the watch had not delivered. */
  get hasMissed(): boolean {
    return this.#hasMissed;
  }

  status(): WatchStatus {
    return { ...this.#status, tracked: this.#tracked.size };
  }

  async #run(signal: AbortSignal): Promise<void> {
    for (;;) {
      const error = await this.#listAndWatch(signal);
      if (signal.aborted) return;
      if (error === null) continue;
      // A restarted API server has lost its watch history and answers 410 Gone. So the first 410 shows that the outage is over, and the new
      // list need not wait long.
      if ((error.kind === 'gone' && !this.#hasExpired) || error.reason === reconnectReason)
        this.#backoff.reset();
      this.#hasExpired ||= error.kind === 'gone';
      const retryInMs = this.#backoff.nextMs(error.retryAfterMs);
      this.#report(error, retryInMs);
      await this.#sleep(retryInMs, signal);
    }
  }

  /** Lists if necessary, then runs one watch request. Null if the API server ended it normally. */
  async #listAndWatch(signal: AbortSignal): Promise<KubeError | null> {
    try {
      const needsList = this.#mustList || (this.#mustCheckRestore && (await this.#isRestored(signal)));
      if (needsList) await this.#list(signal);
      // This stays set if the request throws.
      this.#mustCheckRestore = true;
      this.#mustCheckRestore = !(await this.#watchOnce(signal));
      return null;
    } catch (error) {
      const failure = this.#failureOf(error);
      if (failure.status === 410 && this.#spareVersion !== null) {
        this.#advanceTo(this.#spareVersion);
        return null;
      }
      // After bad data or an exception in the handler, it is unclear which events were delivered. After a 404, the handler may have dropped
      // its objects.
      this.#mustList ||= ['gone', 'invalid', 'malformed', 'too-large', 'not-found'].includes(failure.kind);
      return failure;
    } finally {
      this.#status.connectedSince = null;
    }
  }

  /**
   * Whether etcd was restored from a backup, to a version before the watch's. After that, the API server would accept a watch from a future
   * version, and send nothing until it is reached. A lagging API server causes no false alarm, because the current version is read from
   * etcd.
   */
  async #isRestored(signal: AbortSignal): Promise<boolean> {
    return isOlderVersion(await readCurrentVersion(this.#client, this.#resource, signal), this.#version);
  }

  #report(error: KubeError, retryInMs: number): void {
    try {
      this.#handler.disconnected(error, retryInMs);
    } catch (defect) {
      this.#failureOf(defect);
    }
  }

  /** Returns a KubeError as it is. Any other error is a defect, which it logs and wraps. */
  #failureOf(error: unknown): KubeError {
    if (error instanceof KubeError) return error;
    this.#logger.error(
      { err: error, path: collectionPath(this.#resource) },
      'a watch event could not be taken in',
    );
    return new KubeError('malformed', 'a watch event could not be taken in', { cause: error });
  }

  async #list(signal: AbortSignal): Promise<void> {
    this.#mustList = true;
    this.#tracked.listBegins();
    const take = (objects: readonly WatchedObject<T>[], version: string): void => {
      if (isOlderVersion(version, this.#version)) {
        this.#logger.warn(
          {
            path: collectionPath(this.#resource),
            ...selectorQueryParams(this.#resource),
            version,
            seen: this.#version,
          },
          'etcd was restored from a backup',
        );
        this.#isSilent = false;
        this.#handler.restored?.(version);
      }
      this.#advanceTo(version);
      this.#takePage(objects);
    };
    await listPages(this.#client, this.#resource, take, signal);
    for (const object of this.#tracked.listEnds()) this.#handler.deletedUnseen(object);
    this.#mustList = false;
    this.#status.lists += 1;
    this.#handler.synced();
  }

  #takePage(objects: readonly WatchedObject<T>[]): void {
    const wanted = objects.filter((object) => {
      const replaced = this.#tracked.replacedBy(object);
      if (replaced !== null) this.#handler.deletedUnseen(replaced);
      return this.#tracked.note(object);
    });
    if (wanted.length > 0) this.#handler.listed(wanted);
  }

  /** Runs one watch request. True if the request lasted for its full `timeoutSeconds`. */
  async #watchOnce(signal: AbortSignal): Promise<boolean> {
    const timeoutSeconds = Math.round(watchSecondsMin * (1 + this.#random()));
    const stream = await this.#client.stream({
      method: 'GET',
      path: collectionPath(this.#resource),
      accept: acceptHeaderFor(this.#resource, 'watch'),
      query: this.#watchQuery(timeoutSeconds),
      signal,
    });
    const connectedAt = this.#connected();
    const eventsBefore = this.#events;
    const livedMs = (): number => this.#clock.monotonicMs() - connectedAt;
    const progressed = (): boolean => this.#events > eventsBefore || livedMs() >= stableMs;
    try {
      await this.#readEvents(stream);
    } finally {
      // Reset the back-off only after a lasting connection, or a server that drops each watch early would be retried without delay.
      if (livedMs() >= stableMs) {
        this.#backoff.reset();
        this.#hasExpired = false;
      }
    }
    if (!progressed()) throw new KubeError('unreachable', 'the watch ended as soon as it had begun');
    return livedMs() >= timeoutSeconds * 1000 - timeoutSlackMs;
  }

  /**
   * Delivers the events of a stream, with short pauses. A process that has fallen behind gets thousands of events at once, and must answer
   * admission requests in between.
   */
  async #takeAll({ chunks }: KubeStream, over: AbortSignal): Promise<void> {
    const lines = new JsonLinesParser(responseBytesMax);
    const pacer = new TimeSlicer({ clock: this.#clock, sleep: this.#sleep }, over, urgentPace);
    for await (const chunk of chunks)
      await pacer.forEachOfBatch(lines.endedBy(chunk), (value) => this.#take(value));
  }

  async #readEvents(stream: KubeStream): Promise<void> {
    const over = new AbortController();
    const timedOut = this.#closeOnIdleTimeout(stream, over.signal);
    const replaced = this.#replaceWhenUnchanged(stream, over.signal);
    const behind = this.#closeWhenBehind(stream, over.signal);
    try {
      await this.#takeAll(stream, over.signal);
    } catch (error) {
      over.abort();
      if (await behind) throw new KubeError('gone', 'the watch is behind what is stored', { cause: error });
      if (await replaced) return;
      if (!(await timedOut)) throw error;
      this.#isSilent = true;
      throw new KubeError('timeout', `the watch was silent for ${idleMs} ms`, { cause: error });
    } finally {
      over.abort();
      stream.close();
      await Promise.all([timedOut, replaced, behind]);
    }
  }

  /** Closes the stream after the idle timeout, and resolves to whether it did. */
  async #closeOnIdleTimeout(stream: KubeStream, over: AbortSignal): Promise<boolean> {
    if (!(await this.#untilIdle(idleMs, over))) return false;
    stream.close();
    return true;
  }

  /**
   * Closes a stream that has long been silent, if a list shows that it has missed nothing, and then resolves to true. It is replaced
   * without an error, in case its connection has died unnoticed.
   */
  async #replaceWhenUnchanged(stream: KubeStream, over: AbortSignal): Promise<boolean> {
    const quietMs = idleMs * quietShare;
    while (await this.#untilIdle(quietMs, over)) {
      // If this process was frozen, the whole idle timeout may have passed. The idle timer then closes the watch, so no list is needed.
      if (this.#silentMs >= idleMs) return false;
      const progress = { version: this.#version, tracked: this.#tracked.size };
      const comparison = await compareWithList(this.#client, this.#resource, progress, over);
      if (comparison.kind === 'current') {
        if (this.#version === progress.version) this.#spareVersion = comparison.version;
        this.#isSilent = false;
        stream.close();
        return true;
      }
      // The list failed, or showed a missed write. Wait for its event or the idle timeout.
      await this.#sleep(quietMs, over);
    }
    return false;
  }

  /** Closes the stream and resolves to true once a comparison with a fresh list shows a missed write. */
  async #closeWhenBehind(stream: KubeStream, over: AbortSignal): Promise<boolean> {
    const resource = { ...this.#resource, metadataOnly: true };
    const waited = (ms: number): Promise<boolean> => this.#sleep(ms, over).then(() => !over.aborted);
    let comparedAt = this.#clock.monotonicMs();
    // Wake up often, because the interval between comparisons changes with the number of objects.
    while (this.#compareEveryMs !== undefined && (await waited(eventDelayMs))) {
      const writes = this.#writes;
      const progress = { version: this.#version, tracked: this.#tracked.size };
      if (this.#clock.monotonicMs() - comparedAt < this.#compareEveryMs(progress.tracked)) continue;
      comparedAt = this.#clock.monotonicMs();
      const { kind } = await compareWithList(this.#client, resource, progress, over, { isSmall: true });
      this.#hasMissed = kind === 'behind' && (await waited(eventDelayMs)) && this.#writes === writes;
      if (!this.#hasMissed) continue;
      stream.close();
      return true;
    }
    return false;
  }

  /** Waits until the watch has been silent for `ms`. False if the watch ends first. */
  async #untilIdle(ms: number, over: AbortSignal): Promise<boolean> {
    while (!over.aborted) {
      const leftMs = ms - this.#silentMs;
      if (leftMs <= 0) return true;
      await this.#sleep(leftMs, over);
    }
    return false;
  }

  get #silentMs(): number {
    const { connectedSince, lastEventAt } = this.#status;
    return this.#clock.monotonicMs() - Math.max(connectedSince ?? 0, lastEventAt ?? 0);
  }

  #take(value: unknown): void {
    const { type, object: payload } = fieldsOf(value);
    // An ERROR event does not show that the watch is healthy, so it must neither reset the back-off nor restart the idle timer.
    if (type === 'ERROR') throw kubeErrorFromWatch(payload);
    this.#status.lastEventAt = this.#clock.monotonicMs();
    if (this.#isSilent) this.#handler.connected();
    this.#isSilent = false;
    this.#apply(asText(type), payload);
    // Counted only now, so that an event which throws does not make the watch look healthy.
    this.#events += 1;
  }

  #apply(type: string, payload: unknown): void {
    if (type === 'BOOKMARK') {
      this.#advanceTo(textAt(payload, 'metadata', 'resourceVersion') || this.#version);
      return;
    }
    const object = parseWatchedObject<T>(payload);
    if (object === null) throw new KubeError('malformed', 'a watch event has no object');
    this.#deliver(type, object);
    this.#writes += 1;
    // INVARIANT: the version advances only after the handler has received the event, so that resuming never skips one.
    this.#advanceTo(object.resourceVersion);
  }

  #advanceTo(version: string): void {
    this.#version = version;
    this.#spareVersion = null;
  }

  #deliver(type: string, object: WatchedObject<T>): void {
    switch (type) {
      case 'ADDED':
        if (this.#tracked.note(object)) this.#handler.added(object);
        return;
      case 'MODIFIED':
        if (this.#tracked.note(object)) this.#handler.modified(object);
        return;
      case 'DELETED':
        if (this.#tracked.forget(object)) this.#handler.deleted(object);
        return;
      default:
        throw new KubeError('malformed', `a watch event has the unknown type \`${type}\``);
    }
  }

  #connected(): MonotonicMs {
    const now = this.#clock.monotonicMs();
    this.#status.restarts = this.#connections;
    this.#connections += 1;
    this.#status.connectedSince = now;
    if (!this.#isSilent) this.#handler.connected();
    return now;
  }

  #watchQuery(timeoutSeconds: number): Readonly<Record<string, string>> {
    return {
      watch: 'true',
      allowWatchBookmarks: 'true',
      resourceVersion: this.#version,
      timeoutSeconds: String(timeoutSeconds),
      ...selectorQueryParams(this.#resource),
    };
  }
}
