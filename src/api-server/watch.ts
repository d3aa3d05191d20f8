/**
 * Keeps a sink in sync with one collection: lists it, then watches from the list's version until it is stopped.
 *
 * The sink has separate methods for lists and watch events, because they are different evidence. An event is one write. Its stamps come
 * from that write or an earlier one, so they bound the time of the write on both sides. A list shows the result of any number of writes, so
 * its stamps are only upper bounds. An object missing from a list was deleted in an unknown state.
 *
 * Objects that fail the resource's filter are dropped as they are parsed. For the others, only the key and uid are kept.
 */
import type { MonotonicMs } from '../core/time.ts';
import { Backoff, type BackoffOptions } from '../runtime/backoff.ts';
import { responseBytesMax, type KubeClient, type KubeStream } from './client.ts';
import { kubeErrorFromWatchEvent, KubeError } from './errors.ts';
import { asText, fieldsOf, objectAt, textAt } from '../core/locks/json.ts';
import { JsonLinesParser } from './json-lines.ts';
import { listPages, readCurrentResourceVersion } from './list.ts';
import { WorkTimeSlicer, urgentWorkTimeSlices } from '../runtime/pacer.ts';
import type { Logger, MonotonicClock, Sleep } from '../runtime/ports.ts';
import { isWatchUpToDate } from './quiet.ts';
import { collectionPath } from './paths.ts';
import {
  acceptHeaderFor,
  isOlderResourceVersion,
  selectorQueryParams,
  parseWatchedObject,
  type ObjectDeletedUnseen,
  type WatchedObject,
  type WatchedResource,
} from './resource.ts';
import { WatchedObjectUidTracker } from './tracked.ts';

/**
 * Receives the results of a watch, one call at a time, in resource version order. An object that stops passing the filter is delivered one
 * last time, in its new state.
 */
export interface WatchEventHandler<T> {
  /** etcd was restored from a backup. Later writes are lost, and versions continue from `version`. A list follows. */
  restored?(version: string): void;
  /** One page of a list. Each state may be the result of several writes that were not seen. */
  listed(objects: readonly WatchedObject<T>[]): void;
  /** The list is complete, and the objects missing from it have been reported. */
  synced(): void;
  added(object: WatchedObject<T>): void;
  modified(object: WatchedObject<T>): void;
  /** A live event; `object` is the state that was deleted. */
  deleted(object: WatchedObject<T>): void;
  /** A list no longer has the object (or has another of its name): deleted at some time, in an unknown state. */
  deletedUnseen(object: ObjectDeletedUnseen): void;
  /** The watch is connected or reconnected. After an idle timeout, only an event or a list without news proves that. */
  connected(): void;
  /** The watch or list failed; the next attempt comes in `retryInMs`. Called for each failed attempt. */
  disconnected(error: KubeError, retryInMs: number): void;
}

/** A sink for callers that only need to know that something may have changed. */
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

/** All options but `clock`, `logger` and `sleep` have defaults. */
export interface WatchOptions {
  readonly clock: MonotonicClock;
  readonly logger: Logger;
  readonly sleep: Sleep;
  readonly backoff?: BackoffOptions;
  /** Silence after which a connection counts as dead, unless a list shows that there was nothing to send. */
  readonly idleMs?: number;
  /**
   * For a collection that is seldom written: the time between two comparisons with a list, given the number of objects. An API server whose
   * cache stands still goes on sending bookmarks, so only a list shows that. The resource must have no filter. Default: no comparisons.
   */
  readonly compareEveryMs?: (tracked: number) => number;
  readonly random?: () => number;
}

export interface WatchStatus {
  readonly phase: 'idle' | 'listing' | 'watching' | 'waiting' | 'stopped';
  /** A first list has been delivered in full. */
  readonly synced: boolean;
  /** When the current connection was opened, or null. */
  readonly connectedSince: MonotonicMs | null;
  /** When the last event or bookmark arrived, or null. */
  readonly lastEventAt: MonotonicMs | null;
  readonly lists: number;
  /** Connections made after the first. */
  readonly restarts: number;
  readonly tracked: number;
}

/**
 * LIMIT: client-go's five to ten minutes, drawn at random so that watches do not end together.
 * SOURCE: https://github.com/kubernetes/client-go/blob/master/tools/cache/reflector.go (defaultMinWatchTimeout)
 */
const watchSecondsMin = 300;
/**
 * LIMIT: the API server sends a bookmark about every minute, up to a quarter later; two and a half minutes without any
 * means that two in a row were lost. A false alarm costs one reconnection. This is the last resort: TCP notices a dead peer after 40 s
 * (`connections.ts`), and a replica notices missing events sooner (`serve/canary/prober.ts`).
 * SOURCE: https://github.com/kubernetes/apiserver/blob/master/pkg/storage/cacher/cacher.go (defaultBookmarkFrequency)
 */
const idleMsDefault = 150_000;
/** LIMIT: where bookmarks arrive, this part of the idle time never passes. The rest, 15 s by default, is enough for a list of many pages. */
const quietShare = 0.9;
/** LIMIT: a watch that lived for ten seconds was healthy; one that ends sooner without an event is a failing server. */
const stableMs = 10_000;
/** LIMIT: the API server starts a watch's timeout shortly before its response arrives here. */
const timeoutSlackMs = 1_000;
/** LIMIT: the event of a write that a list has shown may still be on its way. */
const eventDelayMs = 2_000;

/** The reason of an error that ends a watch on purpose. Its sender limits the rate, so the back-off does not grow. */
export const deliberateReconnectReason = 'Moved';

export class Watch<T> {
  readonly #client: KubeClient;
  readonly #resource: WatchedResource<T>;
  readonly #sink: WatchEventHandler<T>;
  readonly #clock: MonotonicClock;
  readonly #logger: Logger;
  readonly #sleep: Sleep;
  readonly #random: () => number;
  readonly #idleMs: number;
  readonly #compareEveryMs: WatchOptions['compareEveryMs'];
  readonly #backoff: Backoff;
  readonly #tracked: WatchedObjectUidTracker<T>;
  readonly #stopping = new AbortController();
  #running: Promise<void> | null = null;
  /** The latest resource version seen; empty before the first list. */
  #version = '';
  #mustList = true;
  /** The last watch broke off: the API server may have come back with an etcd that was restored from a backup. */
  #mustCheck = false;
  /** The last watch hit the idle timeout, and no event has arrived since. */
  #isSilent = false;
  /** The version was too old, and no watch has lasted since. */
  #hasExpired = false;
  #events = 0;
  /** The number of events apart from bookmarks. */
  #writes = 0;
  #hasMissed = false;
  #connections = 0;
  readonly #status: { -readonly [Key in Exclude<keyof WatchStatus, 'tracked'>]: WatchStatus[Key] } = {
    phase: 'idle',
    synced: false,
    connectedSince: null,
    lastEventAt: null,
    lists: 0,
    restarts: 0,
  };

  constructor(
    client: KubeClient,
    resource: WatchedResource<T>,
    sink: WatchEventHandler<NoInfer<T>>,
    options: WatchOptions,
  ) {
    this.#client = client;
    this.#resource = resource;
    this.#sink = sink;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.#sleep = options.sleep;
    this.#random = options.random ?? Math.random;
    this.#idleMs = options.idleMs ?? idleMsDefault;
    this.#compareEveryMs = options.compareEveryMs;
    this.#backoff = new Backoff({ ...options.backoff, random: this.#random });
    this.#tracked = new WatchedObjectUidTracker(resource.passes ?? (() => true));
  }

  /** Starts to list and watch. The API server need not be reachable yet. */
  start(): void {
    this.#running ??= this.#run(this.#stopping.signal);
  }

  /** Ends; resolves when the sink will not be called any more. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
    this.#update({ phase: 'stopped', connectedSince: null });
  }

  /** Whether the last comparison with a list has found a write that the watch did not show. */
  get hasMissed(): boolean {
    return this.#hasMissed;
  }

  status(): WatchStatus {
    return { ...this.#status, tracked: this.#tracked.size };
  }

  async #run(signal: AbortSignal): Promise<void> {
    for (;;) {
      const error = await this.#once(signal);
      if (signal.aborted) return;
      if (error === null) continue;
      // An API server that is back has forgotten its history. Its first 410 ends the outage, and the list must not wait as if it went on.
      if ((error.kind === 'gone' && !this.#hasExpired) || error.reason === deliberateReconnectReason)
        this.#backoff.reset();
      this.#hasExpired ||= error.kind === 'gone';
      const retryInMs = this.#backoff.nextMs(error.retryAfterMs);
      this.#update({ phase: 'waiting' });
      this.#report(error, retryInMs);
      await this.#sleep(retryInMs, signal);
    }
  }

  /** Lists if necessary, then watches once. Resolves to null if the server ended the watch normally. */
  async #once(signal: AbortSignal): Promise<KubeError | null> {
    try {
      if (this.#mustList || (this.#mustCheck && (await this.#isRestored(signal)))) await this.#list(signal);
      this.#mustCheck = true;
      this.#mustCheck = !(await this.#watchOnce(signal));
      return null;
    } catch (error) {
      const failure = this.#failureOf(error);
      // After bad data or an error in the sink, it is unclear what was delivered. Only a new list resolves that.
      // After a 404, the sink may have dropped its objects.
      this.#mustList ||= ['gone', 'invalid', 'malformed', 'too-large', 'not-found'].includes(failure.kind);
      return failure;
    } finally {
      this.#update({ connectedSince: null });
    }
  }

  /**
   * Whether the current version is lower than one already seen. The API server would accept a watch from a future version, and send nothing
   * until it is reached. A lagging API server does not trigger this, because the version is read from etcd.
   */
  async #isRestored(signal: AbortSignal): Promise<boolean> {
    return isOlderResourceVersion(
      await readCurrentResourceVersion(this.#client, this.#resource, signal),
      this.#version,
    );
  }

  #report(error: KubeError, retryInMs: number): void {
    try {
      this.#sink.disconnected(error, retryInMs);
    } catch (defect) {
      this.#failureOf(defect);
    }
  }

  #failureOf(error: unknown): KubeError {
    if (error instanceof KubeError) return error;
    this.#logger.error(
      { err: error, path: collectionPath(this.#resource) },
      'a watch event could not be taken in',
    );
    return new KubeError('malformed', 'a watch event could not be taken in', { cause: error });
  }

  async #list(signal: AbortSignal): Promise<void> {
    this.#update({ phase: 'listing' });
    this.#mustList = true;
    this.#tracked.listBegins();
    const take = (objects: readonly WatchedObject<T>[], version: string): void => {
      if (isOlderResourceVersion(version, this.#version)) {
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
        this.#sink.restored?.(version);
      }
      this.#version = version;
      this.#takePage(objects);
    };
    await listPages(this.#client, this.#resource, take, signal);
    for (const object of this.#tracked.listEnds()) this.#sink.deletedUnseen(object);
    this.#mustList = false;
    this.#update({ lists: this.#status.lists + 1, synced: true });
    this.#sink.synced();
  }

  #takePage(objects: readonly WatchedObject<T>[]): void {
    const wanted = objects.filter((object) => {
      const replaced = this.#tracked.replacedBy(object);
      if (replaced !== null) this.#sink.deletedUnseen(replaced);
      return this.#tracked.note(object);
    });
    if (wanted.length > 0) this.#sink.listed(wanted);
  }

  /** Watches from the latest version. Resolves to true if the watch lasted for its full timeout. */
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
      // The back-off is reset only after a watch has lasted, or a server that drops each one after a few events would be asked again at
      // once.
      if (livedMs() >= stableMs) {
        this.#backoff.reset();
        this.#hasExpired = false;
      }
    }
    if (!progressed()) throw new KubeError('unreachable', 'the watch ended as soon as it had begun');
    return livedMs() >= timeoutSeconds * 1000 - timeoutSlackMs;
  }

  /** A socket delivers thousands of events at once to a process that is behind. The pauses let it answer reviews meanwhile. */
  async #takeAll({ chunks }: KubeStream, over: AbortSignal): Promise<void> {
    const lines = new JsonLinesParser(responseBytesMax);
    const pacer = new WorkTimeSlicer({ clock: this.#clock, sleep: this.#sleep }, over, urgentWorkTimeSlices);
    for await (const chunk of chunks)
      await pacer.forEachOfBatch(lines.endedBy(chunk), (value) => this.#take(value));
  }

  async #readEvents(stream: KubeStream): Promise<void> {
    const over = new AbortController();
    const silent = this.#closeWhenSilent(stream, over.signal);
    const quiet = this.#closeWhenQuiet(stream, over.signal);
    const behind = this.#closeWhenBehind(stream, over.signal);
    try {
      await this.#takeAll(stream, over.signal);
    } catch (error) {
      over.abort();
      if (await behind) throw new KubeError('gone', 'the watch is behind what is stored', { cause: error });
      if (await quiet) return;
      if (!(await silent)) throw error;
      this.#isSilent = true;
      throw new KubeError('timeout', `the watch was silent for ${this.#idleMs} ms`, { cause: error });
    } finally {
      over.abort();
      stream.close();
      await Promise.all([silent, quiet, behind]);
    }
  }

  /** Closes a stream on which nothing arrives for the idle timeout. Resolves to whether it had to. */
  async #closeWhenSilent(stream: KubeStream, over: AbortSignal): Promise<boolean> {
    if (!(await this.#untilIdle(this.#idleMs, over))) return false;
    stream.close();
    return true;
  }

  /** Closes a stream that had nothing to send, and resolves to true. It is replaced, because it may have died unnoticed. */
  async #closeWhenQuiet(stream: KubeStream, over: AbortSignal): Promise<boolean> {
    const quietMs = this.#idleMs * quietShare;
    while (await this.#untilIdle(quietMs, over)) {
      // After a pause of this process, the idle timeout may be due as well.
      if (this.#silentMs >= this.#idleMs) return false;
      const progress = { version: this.#version, tracked: this.#tracked.size };
      if ((await isWatchUpToDate(this.#client, this.#resource, progress, over)) === true) {
        this.#isSilent = false;
        stream.close();
        return true;
      }
      // Meanwhile the missed event arrives, or the idle timeout ends the watch.
      await this.#sleep(quietMs, over);
    }
    return false;
  }

  /** Closes a stream that has not shown a stored write, and resolves to true. */
  async #closeWhenBehind(stream: KubeStream, over: AbortSignal): Promise<boolean> {
    const resource = { ...this.#resource, metadataOnly: true };
    const waited = (ms: number): Promise<boolean> => this.#sleep(ms, over).then(() => !over.aborted);
    let comparedAt = this.#clock.monotonicMs();
    // The interval is looked up again and again, because it changes with the number of objects.
    while (this.#compareEveryMs !== undefined && (await waited(eventDelayMs))) {
      const [writes, progress] = [this.#writes, { version: this.#version, tracked: this.#tracked.size }];
      if (this.#clock.monotonicMs() - comparedAt < this.#compareEveryMs(progress.tracked)) continue;
      comparedAt = this.#clock.monotonicMs();
      const isComplete = await isWatchUpToDate(this.#client, resource, progress, over, true);
      this.#hasMissed = isComplete === false && (await waited(eventDelayMs)) && this.#writes === writes;
      if (!this.#hasMissed) continue;
      stream.close();
      return true;
    }
    return false;
  }

  /** Resolves to true once nothing has arrived for `ms`, and to false if the watch is over before. */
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
    // An error is no sign of life. It must neither reset the back-off nor end a silence.
    if (type === 'ERROR') throw kubeErrorFromWatchEvent(payload);
    this.#status.lastEventAt = this.#clock.monotonicMs();
    if (this.#isSilent) this.#sink.connected();
    this.#isSilent = false;
    this.#apply(asText(type), payload);
    // An event that could not be taken in is no progress either.
    this.#events += 1;
  }

  #apply(type: string, payload: unknown): void {
    if (type === 'BOOKMARK') {
      this.#version = textAt(objectAt(payload, 'metadata'), 'resourceVersion') || this.#version;
      return;
    }
    const object = parseWatchedObject<T>(payload);
    if (object === null) throw new KubeError('malformed', 'a watch event has no object');
    this.#deliver(type, object);
    this.#writes += 1;
    // INVARIANT: the version advances only after the sink has received the event.
    this.#version = object.resourceVersion;
  }

  #deliver(type: string, object: WatchedObject<T>): void {
    switch (type) {
      case 'ADDED':
        if (this.#tracked.note(object)) this.#sink.added(object);
        return;
      case 'MODIFIED':
        if (this.#tracked.note(object)) this.#sink.modified(object);
        return;
      case 'DELETED':
        if (this.#tracked.forget(object)) this.#sink.deleted(object);
        return;
      default:
        throw new KubeError('malformed', `a watch event has the unknown type \`${type}\``);
    }
  }

  #connected(): MonotonicMs {
    const now = this.#clock.monotonicMs();
    const restarts = this.#connections === 0 ? 0 : this.#status.restarts + 1;
    this.#connections += 1;
    this.#update({ phase: 'watching', connectedSince: now, restarts });
    if (!this.#isSilent) this.#sink.connected();
    return now;
  }

  #update(change: Partial<Omit<WatchStatus, 'tracked'>>): void {
    Object.assign(this.#status, change);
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
