/**
 * The connection pool of one API server client. A load balancer pins each connection to one API server, so only a new connection can reach
 * a different API server.
 */
import * as http from 'node:http';
import * as https from 'node:https';
import { connect } from 'node:net';
import type { RequestDeadline } from './deadline.ts';
import type { KubeError } from './errors.ts';
import { hostAndPortOf } from './proxy.ts';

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
  readonly #server: URL;
  readonly #address: string | undefined;
  readonly #streams = new Set<RequestDeadline>();
  #agent: http.Agent;

  /** @param address the `HOST:PORT` to connect to. The TLS certificate must still be valid for the host in `server` */
  constructor(server: URL, address?: string) {
    this.#server = server;
    this.#address = address;
    this.#agent = this.#createAgent();
  }

  get agent(): http.Agent {
    return this.#agent;
  }

  /** Lets `replace` abort the stream, until `deadline` is disposed of. */
  trackStream(deadline: RequestDeadline): RequestDeadline {
    this.#streams.add(deadline);
    deadline.onDispose = () => this.#streams.delete(deadline);
    return deadline;
  }

  /** Aborts all open streams. Other requests may finish, because the result of an aborted write would be unknown. */
  replace(why: KubeError): void {
    const old = this.#agent;
    this.#agent = this.#createAgent();
    old.maxFreeSockets = 0;
    for (const socket of Object.values(old.freeSockets).flat()) socket?.destroy();
    for (const stream of this.#streams) stream.abort(why);
  }

  close(): void {
    this.#agent.destroy();
  }

  #createAgent(): http.Agent {
    const options = { keepAlive: true, keepAliveMsecs: tcpKeepAliveMs, timeout: idleConnectionMs };
    const isPlain = this.#server.protocol === 'http:';
    const agent = isPlain ? new http.Agent(options) : new https.Agent(options);
    const address = this.#address;
    const create = agent.createConnection.bind(agent);
    agent.createConnection = (given, callback) => {
      this.opened += 1;
      if (address === undefined) return create(given, callback);
      const { host, port } = hostAndPortOf(new URL(`https://${address}`));
      const socket = connect({ host, port: Number(port), noDelay: true });
      return isPlain ? socket : create({ ...given, socket } as typeof given);
    };
    return agent;
  }
}
