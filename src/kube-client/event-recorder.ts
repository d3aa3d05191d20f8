/**
 * Writes Events in the background, one request at a time. Those that do not fit into the queue or cannot be written are dropped and
 * counted. An Event that repeats soon increases the count of the existing one.
 */
import { Backoff } from '../runtime/backoff.ts';
import type { KubeClient } from './client.ts';
import { isTransientError, KubeError, nullOnErrorKind } from './errors.ts';
import {
  eventName,
  buildEventObject,
  eventCollectionFor,
  eventSeriesKey,
  eventSeriesPatch,
  type EventContent,
  type EventSeries,
} from './event.ts';
import { create, patch } from './requests.ts';
import { Loop } from '../runtime/loop.ts';
import type { Logger, MonotonicClock, Sleep } from '../runtime/ports.ts';

interface EventRecorderOptions {
  readonly instance: string;
  readonly clock: MonotonicClock;
  /** Unix milliseconds, by the API server's clock if that is known. */
  readonly nowMs: () => number;
  readonly logger: Logger;
  /** Called for each Event that is dropped. `noRoom`: the queue was full or closed. */
  readonly onDrop?: (why: 'noRoom' | 'notWritten') => void;
  readonly sleep: Sleep;
  /** How many different Events the queue holds. */
  readonly seriesMax?: number;
}

/** LIMIT: a series takes about 1 KiB. Only a flood of Events fills the queue. */
const defaultSeriesMax = 256;
/** Matches the errors for a namespace that is terminating or gone. Its Events go with it, so one that comes too late is no loss. */
const deletedNamespace = /because it is being terminated|namespaces "[^"]+" not found/;
/**
 * An Event that repeats within this time continues its series, as in client-go; a later repeat creates a new Event.
 * SOURCE: https://github.com/kubernetes/client-go/blob/v0.36.3/tools/events/event_broadcaster.go (finishTime)
 */
const seriesWindowMs = 360_000;
/** LIMIT: a series' count is updated only this often, so that a flood costs few requests. */
const recountMs = 30_000;
/** LIMIT: few attempts, because other components report longer outages of the API server. */
const attemptsMax = 4;
const timeoutMs = 5_000;
/** LIMIT: flushing the last Events must not delay shutdown noticeably. */
const flushMs = 1_000;

interface QueuedSeries extends EventSeries {
  count: number;
  lastMs: number;
  /** The occurrences that have been written or dropped. 0 until the Event object is created. */
  handled: number;
  /** When the Event last occurred, and when its next write is due, on the monotonic clock. */
  seenAt: number;
  dueAt: number;
}

export class EventRecorder {
  readonly #client: KubeClient;
  readonly #options: EventRecorderOptions;
  /** Queued and recently written series, from the least to the most recently seen. */
  readonly #queue = new Map<string, QueuedSeries>();
  readonly #loop: Loop;
  /** Resolves after `stop`, once nothing is left to write. */
  readonly #flushed = Promise.withResolvers<undefined>();
  #closed = false;
  /** Whether the last write failed. It is kept so that an outage is logged only once. */
  #isFailing = false;

  constructor(client: KubeClient, options: EventRecorderOptions) {
    this.#client = client;
    this.#options = options;
    this.#loop = new Loop({
      check: (signal) => this.#writeNext(signal),
      onError: (error) => options.logger.error({ err: error }, 'events not written'),
      sleep: options.sleep,
    });
  }

  /** Queues an Event that has occurred `times` times, and returns at once. */
  record(content: EventContent, times = 1): void {
    const now = this.#options.clock.monotonicMs();
    const nowMs = this.#options.nowMs();
    const key = eventSeriesKey(content);
    let series = this.#queue.get(key);
    const hasRoom = !this.#closed && (series !== undefined || this.#makeRoom(now));
    if (!hasRoom) {
      this.#drop('noRoom', times);
      return;
    }
    if (series === undefined || series.count === 0 || now - series.seenAt >= seriesWindowMs) {
      const name = eventName(content);
      series = {
        content,
        name,
        count: 0,
        handled: 0,
        firstMs: nowMs,
        lastMs: nowMs,
        seenAt: now,
        dueAt: now,
      };
    }
    series.count += times;
    series.lastMs = nowMs;
    series.seenAt = now;
    this.#queue.delete(key);
    this.#queue.set(key, series);
    this.#loop.start();
    this.#loop.wake();
  }

  /** Stops accepting Events, and spends at most `flushMs` on writing the queued ones. */
  async stop(): Promise<void> {
    this.#closed = true;
    this.#loop.start();
    this.#loop.wake();
    const timer = new AbortController();
    await Promise.race([this.#flushed.promise, this.#options.sleep(flushMs, timer.signal)]);
    timer.abort();
    await this.#loop.stop();
  }

  /**
   * Evicts series with nothing left to write: those that have not repeated recently, and the oldest if the queue is full. False if it is
   * still full.
   */
  #makeRoom(now: number): boolean {
    const { seriesMax = defaultSeriesMax } = this.#options;
    for (const [key, { seenAt, handled, count }] of this.#queue) {
      const isFull = this.#queue.size >= seriesMax;
      if (handled === count && (isFull || count === 0 || now - seenAt >= seriesWindowMs))
        this.#queue.delete(key);
    }
    return this.#queue.size < seriesMax;
  }

  /** Writes the series that is due first, if its time has come. Resolves to the milliseconds to wait before the next call. */
  async #writeNext(signal: AbortSignal): Promise<number> {
    const { clock } = this.#options;
    const pending = [...this.#queue.values()].filter(({ handled, count }) => handled < count);
    const [series] = pending.sort((a, b) => a.dueAt - b.dueAt);
    if (series === undefined) {
      if (this.#closed) this.#flushed.resolve(undefined);
      return Infinity;
    }
    const waitMs = this.#closed ? 0 : series.dueAt - clock.monotonicMs();
    if (waitMs > 0) return waitMs;

    // A copy, because the count may grow while the request is in flight.
    const sent = { ...series };
    const isWritten = await this.#writeWithRetries(sent, signal);
    if (!isWritten) this.#drop('notWritten', sent.count - sent.handled);
    if (isWritten || sent.handled > 0) {
      series.handled = sent.count;
      series.dueAt = clock.monotonicMs() + recountMs;
    } else {
      // The Event object does not exist, so the dropped occurrences must not count as handled. The next one creates it.
      series.count -= sent.count;
    }
    return 0;
  }

  async #writeWithRetries(series: QueuedSeries, signal: AbortSignal): Promise<boolean> {
    const backoff = new Backoff();
    for (let attempt = 1; ; attempt += 1) {
      try {
        await this.#write(series, signal);
        this.#isFailing = false;
        return true;
      } catch (error) {
        if (!(error instanceof KubeError) || error.kind === 'aborted') return false;
        if (deletedNamespace.test(error.message)) return true;
        if (!isTransientError(error) || attempt === attemptsMax) {
          if (!this.#isFailing) this.#options.logger.warn({ reason: error.message }, 'events not written');
          this.#isFailing = true;
          return false;
        }
        await this.#options.sleep(backoff.nextMs(error.retryAfterMs), signal);
      }
    }
  }

  async #write(series: QueuedSeries, signal: AbortSignal): Promise<void> {
    const events = eventCollectionFor(series.content);
    const common = { query: { fieldManager: 'lockwarden' }, timeoutMs, signal };
    if (series.handled > 0) {
      const repeated = patch(
        this.#client,
        { ...events, name: series.name },
        eventSeriesPatch(series),
        common,
      );
      // The Event may have expired after an hour, or been deleted. It is then created again.
      const patched = await repeated.catch(nullOnErrorKind('not-found'));
      if (patched !== null) return;
    }
    const body = buildEventObject(series, this.#options.instance);
    // An earlier attempt may have been stored without a response.
    await create(this.#client, events, body, common).catch(nullOnErrorKind('already-exists'));
  }

  #drop(why: 'noRoom' | 'notWritten', count: number): void {
    for (let dropped = 0; dropped < count; dropped += 1) this.#options.onDrop?.(why);
  }
}

/** Creates one Event at once, for a command, which has no repeats to merge. `atMs` is the API server's time. @throws KubeError */
export function createEvent(
  client: KubeClient,
  content: EventContent,
  atMs: number,
  instance: string,
): Promise<unknown> {
  const series = { content, name: eventName(content), count: 1, firstMs: atMs, lastMs: atMs };
  return create(client, eventCollectionFor(content), buildEventObject(series, instance));
}
