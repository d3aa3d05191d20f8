/**
 * Streams rejections to one client: first the existing ones, then each new or updated one. Each line is a JSON event, as in a Kubernetes
 * watch. The stream respects backpressure, and disconnects a slow client whose queue is full.
 */
import type { Writable } from 'node:stream';
import type { RecentRejection } from '../../../webhook/log/recent-rejections.ts';
import type { ReadApiDependencies } from './context.ts';
import { readApiGroupVersion, type ReadQuery } from './query.ts';
import { StatusError, unavailableError } from './status-error.ts';

/**
 * What one client's stream may contain, and for how long.
 * INVARIANT: the client is already authorized for `namespace`.
 */
export interface RejectionSubscription extends Pick<ReadQuery, 'namespace' | 'sinceMs'> {
  /** The token's expiry, by the API server's clock. The stream ends then at the latest. */
  readonly expiresMs: number;
  /** Throws if the caller may no longer read rejections. */
  readonly reauthorize: () => Promise<void>;
}

interface Line {
  readonly type: 'ADDED' | 'MODIFIED' | 'BOOKMARK' | 'ERROR';
  readonly object: object;
}

/** LIMIT: neither bookmarks nor deadlines need more precision. */
const tickMs = 1_000;

type Options = Pick<ReadApiDependencies, 'clock' | 'limits' | 'nowMs' | 'recent' | 'sources'>;

export class RejectionStream {
  readonly #options: Options;
  readonly #output: Writable;
  readonly #subscription: RejectionSubscription;
  /** The events that are not yet sent, by sequence number, so that a record takes one slot however often it changes. */
  readonly #queue = new Map<number, Line>();
  readonly #ended = Promise.withResolvers<undefined>();
  readonly #endsAt: number;
  /** Whether the BOOKMARK after the initial list has been sent. */
  #caughtUp = false;
  #state: 'flowing' | 'blocked' | 'ended' = 'flowing';
  #wroteAt: number;
  #authorizedAt: number;

  constructor(options: Options, output: Writable, subscription: RejectionSubscription) {
    const now = options.clock.monotonicMs();
    this.#options = options;
    this.#output = output;
    this.#subscription = subscription;
    this.#endsAt = now + Math.min(options.limits.streamMs, subscription.expiresMs - options.nowMs());
    this.#wroteAt = now;
    this.#authorizedAt = now;
  }

  async run(): Promise<void> {
    const { recent } = this.#options;
    const { namespace, sinceMs } = this.#subscription;
    const { rejections } = recent.list({ namespace, sinceMs, before: null, limit: Infinity });
    for (const { sequence, record } of rejections.toReversed())
      this.#queue.set(sequence, { type: 'ADDED', object: record });
    this.#output.on('close', () => this.#finish());
    this.#output.on('drain', () => {
      if (this.#state === 'blocked') this.#state = 'flowing';
      this.#flush();
    });
    this.#flush();

    const unsubscribe = recent.subscribe((rejection, kind) => {
      if (namespace === null || namespace === rejection.record.namespace) this.#enqueue(rejection, kind);
    });
    const timer = setInterval(() => this.#tick(), tickMs).unref();
    await this.#ended.promise;
    clearInterval(timer);
    unsubscribe();
  }

  /** Ends the stream, with `statusError` as a last ERROR event. A client that has stopped reading is disconnected instead. */
  close(statusError?: StatusError): void {
    if (this.#state === 'blocked') this.#output.destroy();
    if (this.#state === 'flowing') {
      if (statusError !== undefined) this.#write({ type: 'ERROR', object: statusError.toStatus() });
      this.#output.end();
    }
    this.#finish();
  }

  #enqueue({ sequence, record }: RecentRejection, kind: 'added' | 'modified'): void {
    // Deferred, so that it does not delay the response to an admission request.
    if (this.#queue.size === 0) setImmediate(() => this.#flush());
    const type = this.#queue.get(sequence)?.type ?? (kind === 'added' ? 'ADDED' : 'MODIFIED');
    this.#queue.set(sequence, { type, object: record });
    if (this.#queue.size > this.#options.limits.queuedMax) {
      this.#output.destroy();
      this.#finish();
    }
  }

  #tick(): void {
    const { clock, limits } = this.#options;
    const now = clock.monotonicMs();
    const isStalled = this.#state === 'blocked' && now - this.#wroteAt >= limits.stalledMs;
    if (isStalled || now >= this.#endsAt) this.close();
    else if (now - this.#authorizedAt >= limits.reauthorizeMs) {
      this.#authorizedAt = now;
      this.#subscription.reauthorize().catch((error: unknown) => {
        this.close(error instanceof StatusError ? error : unavailableError);
      });
    }
    if (now - this.#wroteAt >= limits.heartbeatMs) this.#bookmark();
  }

  #flush(): void {
    for (const [sequence, line] of this.#queue) {
      if (this.#state !== 'flowing') return;
      this.#queue.delete(sequence);
      this.#write(line);
    }
    if (!this.#caughtUp) this.#bookmark();
  }

  /** Tells the client that it has received all rejections so far. */
  #bookmark(): void {
    if (this.#state !== 'flowing') return;
    this.#caughtUp = true;
    const { replica } = this.#options.sources;
    this.#write({
      type: 'BOOKMARK',
      object: { kind: 'Rejection', apiVersion: readApiGroupVersion, replica },
    });
  }

  #write(line: Line): void {
    this.#wroteAt = this.#options.clock.monotonicMs();
    if (!this.#output.write(`${JSON.stringify(line)}\n`)) this.#state = 'blocked';
  }

  #finish(): void {
    this.#state = 'ended';
    this.#queue.clear();
    this.#ended.resolve(undefined);
  }
}
