/**
 * An API server for more renewals than a real one manages on a small machine. It generates the list and the watch of all Leases, and
 * forwards every other request to a real API server.
 */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import { Agent, createServer, request as forward, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

import { listAt, textAt } from '../../../src/general/json.ts';
import { ownNamespace } from '../../../test/integration/support/stand-in.ts';
import { issueServingCertificate } from '../../../test/support/serving-certificate.ts';
import type { ConnectedPlane } from '../control-plane.ts';
import { json, podAt, protobuf, type Encoding, type Lease } from './leases.ts';

/** LIMIT: with 1,000 renewals a second, each of 100,000 locks is renewed after 100 s. None may look lost. */
const leaseSeconds = 400;
/** LIMIT: a real API server flushes every event at once. A timer in Node fires each millisecond at best. */
const tickMs = 1;
/** LIMIT: a client that has fallen behind gets this many events at a time. */
const batchMax = 100;

/** The first `expired` of them have expired. */
export function newLeases(count: number, expired: number, liveSeconds = leaseSeconds): Lease[] {
  const renewedMs = Date.now() - 10_000;
  return Array.from({ length: count }, (_, index) => {
    const seconds = index < expired ? 1 : liveSeconds;
    return { index, version: 1e9 + index, term: 0, seconds, acquiredMs: renewedMs, renewedMs };
  });
}

export class Feed {
  /** Whether the holders' pods run. Otherwise they are gone, as when a node pool is replaced. */
  hasPods = false;
  readonly leases: Lease[];
  readonly caPem: string;
  readonly #server: Server;
  readonly #watched = Promise.withResolvers<undefined>();
  #watch: { readonly response: ServerResponse; readonly encoding: Encoding } | null = null;
  #version = 2e9;
  #next = 0;

  private constructor(server: Server, caPem: string, leases: readonly Lease[]) {
    this.#server = server;
    this.caPem = caPem;
    this.leases = [...leases];
  }

  static async start(plane: ConnectedPlane, leases: readonly Lease[]): Promise<Feed> {
    const validity = { nowMs: Date.now(), validityMs: 86_400_000, backdateMs: 3_600_000 };
    const { certPem, keyPem, caPem } = await issueServingCertificate({ hosts: ['127.0.0.1'], ...validity });
    const server = createServer({ cert: certPem, key: keyPem, keepAliveTimeout: 0 });
    const feed = new Feed(server, caPem, leases);
    const agent = await agentOf(plane);
    server.on('request', (request, response) => {
      const { url = '', method, headers } = request;
      if (url.startsWith('/apis/coordination.k8s.io/v1/leases?')) {
        feed.#answer(request, response);
        if (feed.#watch?.response === response && feed.#watch.encoding === json)
          addOwnLeases(plane, agent, response);
        return;
      }
      const pod = feed.hasPods ? podAt(url) : null;
      if (pod !== null) {
        response.end(pod);
        return;
      }
      const outgoing = forward(
        plane.server + url,
        { method, headers: withoutToken(headers), agent },
        (answer) => {
          response.writeHead(answer.statusCode ?? 500, answer.headers).flushHeaders();
          answer.on('error', () => response.destroy()).pipe(response);
        },
      );
      response.on('close', () => outgoing.destroy());
      request.pipe(outgoing.on('error', () => response.destroy()));
    });
    server.on('close', () => agent.destroy());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return feed;
  }

  get url(): string {
    return `https://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Resolves once a client has listed the Leases, and watches them. */
  get watched(): Promise<undefined> {
    return this.#watched.promise;
  }

  /** Renews the live Leases in turns. Resolves to the renewals that the client has taken: fewer, if it cannot follow. */
  async renew(perSecond: number, seconds: number): Promise<number> {
    const startMs = Date.now();
    const renewed = this.leases.filter((lease) => lease.seconds > 1);
    let sent = 0;
    while (Date.now() - startMs < seconds * 1_000) {
      const due = Math.floor(((Date.now() - startMs) * perSecond) / 1_000) - sent;
      const count = this.#watch?.response.writableNeedDrain === false ? Math.min(due, batchMax) : 0;
      const renewedMs = startMs + Math.floor((1_000 * sent) / perSecond);
      const batch = Array.from({ length: count }, () => renewed[this.#next++ % renewed.length] ?? []).flat();
      this.store(batch.map((lease) => ({ ...lease, renewedMs })));
      sent += count;
      await (count === batchMax ? new Promise(setImmediate) : sleep(tickMs));
    }
    return sent;
  }

  /** Stores writes, and sends their events. */
  store(written: readonly Lease[]): void {
    let events = '';
    for (const lease of written) {
      const stored = { ...lease, version: (this.#version += 1) };
      this.leases[lease.index] = stored;
      events += this.#watch?.encoding.event(stored) ?? '';
    }
    if (events !== '') this.#watch?.response.write(events, 'latin1');
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  #answer({ url = '', headers }: IncomingMessage, response: ServerResponse): void {
    const query = new URL(url, this.url).searchParams;
    const encoding = headers.accept?.startsWith(protobuf.contentType) === true ? protobuf : json;
    response.setHeader('Content-Type', encoding.contentType);
    // client-go then falls back to a list.
    if (query.has('sendInitialEvents')) response.writeHead(422).end();
    else if (query.has('watch')) {
      response.flushHeaders();
      this.#watch = { response, encoding };
      this.#watched.resolve(undefined);
    } else {
      const from = Number(query.get('continue'));
      const to = from + Number(query.get('limit') ?? Infinity);
      const next = to < this.leases.length ? String(to) : '';
      response.end(encoding.list(this.leases.slice(from, to), this.#version, next), 'latin1');
    }
  }
}

/** A replica takes its watch for stale unless it shows the heartbeat. */
function addOwnLeases({ server }: ConnectedPlane, agent: Agent, watch: ServerResponse): void {
  const url = `${server}/apis/coordination.k8s.io/v1/namespaces/${ownNamespace}/leases?watch=true`;
  const outgoing = forward(url, { agent }, (input) => {
    createInterface({ input })
      .on('line', (line) => watch.write(`${line}\n`))
      .on('error', () => watch.destroy());
  });
  watch.on('close', () => outgoing.destroy());
  outgoing.on('error', () => watch.destroy()).end();
}

function withoutToken(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => name !== 'authorization'));
}

/** Connects as the administrator. */
async function agentOf({ kubeconfig }: ConnectedPlane): Promise<Agent> {
  const config: unknown = JSON.parse(await readFile(kubeconfig, 'utf8'));
  const pem = (kind: string, key: string): Buffer =>
    Buffer.from(textAt(listAt(config, `${kind}s`)[0], kind, `${key}-data`), 'base64');
  const cert = pem('user', 'client-certificate');
  const key = pem('user', 'client-key');
  return new Agent({ keepAlive: true, ca: pem('cluster', 'certificate-authority'), cert, key });
}
