/** The connections of one client. A load balancer keeps each with its API server, so only a new connection can reach another. */
import * as http from 'node:http';
import * as https from 'node:https';
import { connect } from 'node:net';
import type { RequestDeadline } from './deadline.ts';
import type { KubeError } from './errors.ts';
import { hostAndPortOfUrl } from './proxy.ts';

/** LIMIT: shorter than the API server's idle timeout of 90 seconds, so a kept connection is not closed under a request. */
const idleConnectionMs = 60_000;
/**
 * LIMIT: as client-go: below the 60 s after which some load balancers forget a silent connection. Node then sends ten probes, one a second,
 * so a peer that is gone is noticed after 40 s.
 * SOURCE: https://nodejs.org/api/net.html#socketsetkeepaliveenable-initialdelay
 */
const tcpKeepAliveMs = 30_000;

export class ConnectionPool {
  /** The number of connections so far. */
  opened = 0;
  readonly #server: URL;
  readonly #address: string | undefined;
  readonly #streams = new Set<RequestDeadline>();
  #agent: http.Agent;

  /** @param address `HOST:PORT` to connect to. The certificate must still be valid for `server`. */
  constructor(server: URL, address?: string) {
    this.#server = server;
    this.#address = address;
    this.#agent = this.#createAgent();
  }

  get agent(): http.Agent {
    return this.#agent;
  }

  /** Lets `replace` end a stream, until its deadline is disposed of. */
  trackStream(deadline: RequestDeadline): RequestDeadline {
    this.#streams.add(deadline);
    deadline.onDispose = () => this.#streams.delete(deadline);
    return deadline;
  }

  /** Ends all streams. Requests under way may finish, because a write that is broken off has an unknown result. */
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
      const { host, port } = hostAndPortOfUrl(new URL(`https://${address}`));
      const socket = connect({ host, port: Number(port), noDelay: true });
      return isPlain ? socket : create({ ...given, socket } as typeof given);
    };
    return agent;
  }
}
