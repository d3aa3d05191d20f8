/**
 * The connection pool of one API server client. A load balancer pins each connection to one API server, so only a new connection can reach
 * a different API server.
 */
import type { Agent } from 'node:http';
import { createAgent, type Route } from './agent.ts';
import type { RequestDeadline } from './deadline.ts';
import { KubeError } from './errors.ts';

/** LIMIT: below the API server's idle timeout of 90 s, which could cut off a new request. */
const idleConnectionMs = 60_000;
/**
 * LIMIT: as in client-go, because some load balancers drop a connection that is silent for 60 s. Node then sends ten packets, one a second,
 * so a dead peer is noticed after 40 s.
 * SOURCE: https://nodejs.org/api/net.html#socketsetkeepaliveenable-initialdelay
 */
const tcpKeepAliveMs = 30_000;

export class ConnectionPool {
  opened = 0;
  readonly #route: Route;
  readonly #streams = new Set<RequestDeadline>();
  #agent: Agent;

  constructor(route: Route) {
    this.#route = route;
    this.#agent = this.#createAgent();
  }

  get agent(): Agent {
    return this.#agent;
  }

  /** Registers a stream, so that `replace` and `close` can abort it until `deadline` is disposed of. */
  trackStream(deadline: RequestDeadline): RequestDeadline {
    this.#streams.add(deadline);
    deadline.onDispose = () => this.#streams.delete(deadline);
    return deadline;
  }

  /**
   * Switches to new connections, and aborts all open streams. Other requests may finish, because the result of an aborted write would be
   * unknown.
   */
  replace(why: KubeError): void {
    const old = this.#agent;
    this.#agent = this.#createAgent();
    old.maxFreeSockets = 0;
    for (const socket of Object.values(old.freeSockets).flat()) socket?.destroy();
    for (const stream of this.#streams) stream.abort(why);
  }

  /** Aborts the streams first. They would otherwise take the end of their connection for a reset, and blame the API server or try again. */
  close(): void {
    for (const stream of this.#streams) stream.abort(new KubeError('aborted', 'the client was closed'));
    this.#agent.destroy();
  }

  #createAgent(): Agent {
    const settings = { keepAlive: true, keepAliveMsecs: tcpKeepAliveMs, timeout: idleConnectionMs };
    return createAgent(this.#route, settings, () => (this.opened += 1));
  }
}
