/** One watch, from an API server to a process. Events arrive in order, but they may arrive late or never. */
import type { KubeRequest, KubeStream } from '../../src/kube-client/client.ts';
import { KubeError } from '../../src/kube-client/errors.ts';
import type { ApiNode } from './api-node.ts';
import type { OpenWatch, WatchEvent } from './api-server/api-server.ts';
import type { Connection, Connections } from './connections.ts';
import type { Process } from './process.ts';
import type { Scheduler } from './scheduler.ts';

interface Options {
  readonly request: KubeRequest;
  readonly watch: OpenWatch;
  readonly connection: Connection;
  readonly connections: Connections;
  readonly process: Process;
  readonly scheduler: Scheduler;
  readonly latencyMs: () => number;
  /** The open connections. This one is in it until one side ends it. */
  readonly watches: Set<WatchConnection>;
}

/** Null is the regular end of the stream. */
type Arrival = Buffer | KubeError | null;

const bookmarkMs = 60_000;

export class WatchConnection implements KubeStream {
  readonly process: Process;
  readonly node: ApiNode;
  /** Those of its client. */
  readonly connections: Connections;
  readonly path: string;
  readonly openedAt: number;
  readonly chunks: AsyncIterable<Buffer> = { [Symbol.asyncIterator]: () => ({ next: () => this.#next() }) };
  /** Nothing arrives any more, not even the end of the stream. */
  isSilent = false;
  /** Each event is late by this much. */
  lagMs = 0;
  readonly #options: Options;
  readonly #arrived: Arrival[] = [];
  #wake: (() => void) | null = null;
  /** Nothing arrives before this time. */
  #heldUntil = 0;
  #isOver = false;

  constructor(options: Options) {
    const { request, watch, process, scheduler, watches } = options;
    this.#options = options;
    this.process = process;
    this.node = options.connection.node;
    this.connections = options.connections;
    this.path = request.path;
    this.openedAt = scheduler.now;
    watches.add(this);
    request.signal?.addEventListener('abort', this.close);
    if (request.signal?.aborted === true) this.close();
    else watch.start((event) => this.send(event));
    scheduler.after(Number(request.query?.['timeoutSeconds'] ?? 1_800) * 1000, () => this.#end(null));
    this.#sendBookmarks();
  }

  readonly close = (): void => this.abort(new KubeError('aborted', 'the stream was closed'));

  /** The client ends the stream, and its reader gets `why`. */
  abort(why: KubeError): void {
    const { watch, watches, request } = this.#options;
    this.#isOver = true;
    watch.stop();
    watches.delete(this);
    request.signal?.removeEventListener('abort', this.close);
    this.#arrived.length = 0;
    this.#arrive(why);
  }

  send(event: WatchEvent): void {
    if (this.#isOver) return;
    this.#transmit(lineOf(event));
    if (event.type === 'ERROR') this.#end(null);
  }

  /** Keeps all events back for `ms`, and then delivers them at once. */
  hold(ms: number): void {
    this.#heldUntil = Math.max(this.#heldUntil, this.#options.scheduler.now + ms);
  }

  reset(): void {
    this.isSilent = false;
    this.#end(new KubeError('unreachable', 'the connection was reset'));
  }

  #end(arrival: KubeError | null): void {
    if (this.#isOver || this.isSilent) return;
    this.#isOver = true;
    this.#options.watch.stop();
    this.#options.watches.delete(this);
    this.#transmit(arrival);
  }

  #transmit(arrival: Arrival): void {
    const { process, scheduler, latencyMs } = this.#options;
    if (this.isSilent) return;
    this.#heldUntil = Math.max(this.#heldUntil + 0.001, scheduler.now + latencyMs() + this.lagMs);
    process.receive(this.#heldUntil - scheduler.now, () => this.#arrive(arrival));
  }

  #sendBookmarks(): void {
    this.#options.scheduler.after(bookmarkMs, () => {
      if (this.process.state === 'ended') this.reset();
      if (this.#isOver) return;
      this.#options.watch.bookmark();
      this.#sendBookmarks();
    });
  }

  #arrive(arrival: Arrival): void {
    this.#arrived.push(arrival);
    this.#wake?.();
  }

  async #next(): Promise<IteratorResult<Buffer>> {
    while (this.#arrived.length === 0) await new Promise<void>((resolve) => (this.#wake = resolve));
    const arrival = this.#arrived.shift() ?? null;
    if (arrival instanceof KubeError) throw arrival;
    if (arrival === null) this.connections.keep(this.#options.connection);
    return arrival === null ? { done: true, value: undefined } : { done: false, value: arrival };
  }
}

/** The watches of all replicas send the same event, one after another. */
let last: (WatchEvent & { readonly line: Buffer }) | null = null;

function lineOf({ type, object }: WatchEvent): Buffer {
  if (last?.object !== object || last.type !== type)
    last = { type, object, line: Buffer.from(`${JSON.stringify({ type, object })}\n`) };
  return last.line;
}
