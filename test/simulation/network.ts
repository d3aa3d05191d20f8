/** The way between processes and the API servers, with its delays and faults. */
import {
  defaultRequestTimeoutMs,
  type KubeClient,
  type KubeRequest,
  type KubeResponse,
  type KubeStream,
} from '../../src/kube-client/client.ts';
import { kubeErrorFromStatus, KubeError } from '../../src/kube-client/errors.ts';
import type { ApiNode } from './api-node.ts';
import type { Caller } from './api-server/api-server.ts';
import { failure, type Answer } from './api-server/status.ts';
import { balance, Connections, type Connection } from './connections.ts';
import type { Process } from './process.ts';
import type { Random } from './random.ts';
import type { Scheduler } from './scheduler.ts';
import { WatchConnection } from './watch-connection.ts';

/** The faults of one request. `stored but failed` is carried out, and then answered with a timeout of etcd. */
export type Mishap = 'throttled' | 'server error' | 'lost' | 'stored but failed';

/** The ends of a connection. The API server rejects the token of a caller that is revoked. */
export interface Peer extends Caller {
  readonly process: Process;
  isRevoked?: boolean;
}

/** A request on its way. */
interface Exchange {
  readonly peer: Peer;
  readonly request: KubeRequest;
  readonly connection: Connection;
  readonly connections: Connections;
}

interface Client extends KubeClient {
  another(address?: string): KubeClient;
  reconnect(why: KubeError): void;
}

type Serve<T> = (exchange: Exchange, mishap: Mishap | null) => Promise<T | KubeError>;

const server = 'https://kubernetes.invalid';
const withoutEtcd = ['/version', '/api'];
const etcdTimeout = failure(500, '', 'etcdserver: request timed out');
const unreachable = (): KubeError =>
  new KubeError('unreachable', `the API server at \`${server}\` cannot be reached: nothing listens there`);

export class Network {
  readonly watches = new Set<WatchConnection>();
  /** The requests with a long timeout whose callers still wait for an answer that will not come. */
  readonly lostLists = new Set<Exchange>();
  /** Each request meets one of these mishaps with this probability. */
  mishaps: { readonly kinds: readonly Mishap[]; readonly probability: number } | null = null;
  /** Until then, requests that need etcd wait. */
  stalledUntil = 0;
  /** Whether all API servers are down. */
  isDown = false;
  requests = 0;
  /** The clients from `another` that were not closed. */
  readonly further = new Set<Connections>();
  /** The load balancer's choice for a new connection. */
  choose = (): ApiNode => balance(this.#nodes, this.#random);
  /** Whether it also chooses for each request on a connection, as an HTTP proxy does. */
  choosesForEachRequest = false;
  /** Called for each request as it is sent. Returns how long it is held up on its way. */
  onSend: (peer: Peer, request: KubeRequest) => number = () => 0;
  /** Called for each request that is answered with 429. */
  onThrottled: (request: KubeRequest) => void = () => undefined;
  readonly #scheduler: Scheduler;
  readonly #random: Random;
  readonly #nodes: readonly ApiNode[];

  constructor(scheduler: Scheduler, random: Random, nodes: readonly ApiNode[]) {
    this.#scheduler = scheduler;
    this.#random = random;
    this.#nodes = nodes;
  }

  /** One way. Most take a few milliseconds, and one in a hundred up to a tenth of a second. */
  readonly latencyMs = (): number => this.#random.between(0.5, this.#random.chance(0.01) ? 100 : 4);

  /** With `node`, the client uses the address of that API server, and not the load balancer. */
  clientFor(peer: Peer, node?: ApiNode, isFurther = false): Client {
    const connections = new Connections(this.#scheduler, () => node ?? this.choose());
    if (isFurther) this.further.add(connections);
    const begin = (request: KubeRequest): Exchange => ({
      peer,
      request,
      connections,
      connection: {
        ...connections.take(),
        ...(this.choosesForEachRequest && { node: node ?? this.choose() }),
      },
    });
    return {
      server,
      request: (request) =>
        this.#exchange(begin(request), (exchange, mishap) => this.#answer(exchange, mishap)),
      stream: (request) =>
        this.#exchange(begin(request), (exchange) => Promise.resolve(this.#open(exchange))),
      close: () => {
        connections.closeIdle();
        this.further.delete(connections);
      },
      opened: () => connections.opened,
      another: (address) =>
        this.clientFor(
          peer,
          this.#nodes.find(({ ip }) => address?.startsWith(`${ip}:`)),
          true,
        ),
      reconnect: (why) => {
        connections.closeIdle();
        for (const watch of [...this.watches]) if (watch.connections === connections) watch.abort(why);
      },
    };
  }

  async #answer(
    { peer, request, connection }: Exchange,
    mishap: Mishap | null,
  ): Promise<KubeResponse | KubeError> {
    const { api } = connection.node;
    const answer = await api.handle(request, peer);
    if (mishap === 'stored but failed') return errorOf(etcdTimeout);
    if (answer.status >= 300) return errorOf(answer);
    const { status, body, warnings = [] } = answer;
    return { status, body, warnings, dateMs: Math.floor(api.nowMs() / 1000) * 1000 };
  }

  #open({ peer, request, connection, connections }: Exchange): KubeStream | KubeError {
    const watch = connection.node.api.watch(request, peer);
    if ('status' in watch) return errorOf(watch);
    const { process } = peer;
    const { watches, latencyMs } = this;
    return new WatchConnection({
      request,
      watch,
      connection,
      process,
      watches,
      latencyMs,
      connections,
      scheduler: this.#scheduler,
    });
  }

  /** The caller's side of a request: it ends with the answer, the timeout or the signal. */
  #exchange<T>(exchange: Exchange, serve: Serve<T>): Promise<T> {
    const { peer, request, connection, connections } = exchange;
    const { process } = peer;
    const { signal, timeoutMs = defaultRequestTimeoutMs } = request;
    this.requests += 1;
    return new Promise((resolve, reject) => {
      const settle = (result: T | KubeError): void => {
        timer.run = null;
        this.lostLists.delete(exchange);
        signal?.removeEventListener('abort', onAbort);
        if (result instanceof KubeError) reject(result);
        else resolve(result);
      };
      const onAbort = (): void => settle(new KubeError('aborted', 'the request was given up'));
      const timer = process.timer(timeoutMs, () =>
        settle(new KubeError('timeout', `the API server did not answer within ${timeoutMs} ms`)),
      );
      if (signal?.aborted === true) onAbort();
      else {
        signal?.addEventListener('abort', onAbort);
        const lose = (): void => {
          if (timeoutMs > defaultRequestTimeoutMs && timer.run !== null) this.lostLists.add(exchange);
        };
        const reply = (result: T | KubeError): void => {
          const isLost = process.isCutOff;
          if (isLost) lose();
          process.receive(this.latencyMs(), () => {
            const isAwaited = !isLost && timer.run !== null;
            if (!(result instanceof WatchConnection) && isAwaited) connections.keep(connection);
            if (isAwaited) settle(result);
            else if (result instanceof WatchConnection) result.close();
          });
        };
        this.#scheduler.after(this.latencyMs() + this.onSend(peer, request), () =>
          this.#arrive(exchange, serve, reply, lose),
        );
      }
    });
  }

  #arrive<T>(
    exchange: Exchange,
    serve: Serve<T>,
    reply: (result: T | KubeError) => void,
    lose: () => void,
  ): void {
    const { process, isRevoked } = exchange.peer;
    const { path, query, timeoutMs = defaultRequestTimeoutMs } = exchange.request;
    const { node } = exchange.connection;
    const { now } = this.#scheduler;
    const mishap = this.#mishapAt(node);
    // An API server that is cut off from etcd still serves watches from its cache.
    const stalledUntil = Math.max(this.stalledUntil, query?.['watch'] === 'true' ? 0 : node.stalledUntil);
    const isDown = (): boolean => this.isDown || node.isDown;
    if (mishap !== null || process.isCutOff || isRevoked === true) process.troubledAt = now;
    if (isDown() || now < stalledUntil)
      process.unansweredAt = Math.max(process.unansweredAt, now, stalledUntil);
    if (process.isCutOff || mishap === 'lost') {
      lose();
      return;
    }
    if (mishap === 'throttled') this.onThrottled(exchange.request);
    const proceed = (): void => {
      if (isDown()) reply(unreachable());
      else void serve(exchange, mishap).then(reply);
    };
    if (isRevoked === true) reply(errorOf(failure(401, 'Unauthorized', 'Unauthorized')));
    else if (mishap === 'throttled')
      reply(errorOf({ ...failure(429, 'TooManyRequests', 'Too many requests'), retryAfterMs: 1_000 }));
    else if (mishap === 'server error') reply(errorOf(etcdTimeout));
    else if (now >= stalledUntil || withoutEtcd.includes(path)) proceed();
    // etcd may or may not carry out a request whose caller has given up.
    else if (stalledUntil - now < timeoutMs || this.#random.chance(0.3))
      this.#scheduler.after(stalledUntil - now + this.#random.between(0, 50), proceed);
  }

  #mishapAt({ overload }: ApiNode): Mishap | null {
    const { mishaps } = this;
    const random = this.#random;
    if (overload > 0 && random.chance(overload)) return 'throttled';
    return mishaps !== null && random.chance(mishaps.probability) ? random.pick(mishaps.kinds) : null;
  }
}

function errorOf({ status, body, retryAfterMs }: Answer): KubeError {
  return kubeErrorFromStatus(status, body, retryAfterMs);
}
