/** A TCP proxy that simulates network faults. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';

/**
 * `pass`: forwards everything. `drop`: silently discards data in both directions. `half-open`: forwards requests and
 * discards responses. `delay`: adds latency in both directions. `drop-new`: like `drop`, but spares the open connections.
 */
type Mode = 'pass' | 'drop' | 'drop-new' | 'half-open' | 'delay';

/** One direction of a connection. */
interface Stream {
  readonly from: Socket;
  readonly to: Socket;
  readonly isLossy: () => boolean;
  /** When the last bytes arrive, by `performance.now()`. Later bytes must not overtake them. */
  lastAtMs: number;
  /** Once bytes are lost, the rest of the stream is useless. */
  hasLost: boolean;
}

interface Connection {
  readonly up: Stream;
  readonly down: Stream;
}

/** Listens on a free port. A fault affects both existing and new connections, except for `dropNew`. */
export class FaultyProxy {
  readonly #server: Server;
  readonly #target: { readonly host: string; readonly port: number };
  readonly #connections = new Set<Connection>();
  readonly #noDelay: boolean;
  #mode: Mode = 'pass';
  #delayMs = 0;

  private constructor(target: { readonly host: string; readonly port: number }, noDelay: boolean) {
    this.#noDelay = noDelay;
    this.#target = target;
    this.#server = createServer((client) => this.#accept(client));
  }

  /** Starts a proxy for the server at `url`. */
  static async start(url: string, { noDelay = true } = {}): Promise<FaultyProxy> {
    const { hostname, port } = new URL(url);
    const proxy = new FaultyProxy({ host: hostname, port: Number(port) }, noDelay);
    proxy.#server.listen(0, '127.0.0.1');
    await once(proxy.#server, 'listening');
    return proxy;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Ends the fault. Connections that lost bytes are reset, as they eventually would be in a real network. */
  pass(): void {
    this.#setMode('pass');
    for (const each of this.#connections) if (each.up.hasLost || each.down.hasLost) close(each);
  }

  drop(): void {
    this.#setMode('drop');
  }

  /** Drops the data of new connections only, as a NetworkPolicy may. */
  dropNew(): void {
    this.#setMode('drop-new');
  }

  halfOpen(): void {
    this.#setMode('half-open');
  }

  delay(ms: number): void {
    this.#setMode('delay', ms);
  }

  hangUp(): void {
    for (const each of this.#connections) close(each);
  }

  async close(): Promise<void> {
    this.hangUp();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #setMode(mode: Mode, delayMs = 0): void {
    this.#mode = mode;
    this.#delayMs = delayMs;
  }

  #accept(client: Socket): void {
    const server = connect(this.#target);
    const fresh = { lastAtMs: 0, hasLost: this.#mode === 'drop-new' };
    const connection: Connection = {
      up: { ...fresh, from: client, to: server, isLossy: () => this.#mode === 'drop' },
      down: {
        ...fresh,
        from: server,
        to: client,
        isLossy: () => this.#mode === 'drop' || this.#mode === 'half-open',
      },
    };
    this.#connections.add(connection);
    this.#forward(connection.up);
    this.#forward(connection.down);
    for (const socket of [client, server]) {
      socket.setNoDelay(this.#noDelay);
      socket.on('error', () => undefined);
      socket.on('close', () => {
        this.#connections.delete(connection);
        close(connection);
      });
    }
  }

  #forward(stream: Stream): void {
    const deliver = (bytes: Buffer): void => {
      stream.hasLost ||= stream.isLossy();
      if (!stream.hasLost) stream.to.write(bytes);
    };
    stream.from.on('data', (bytes: Buffer) => {
      const nowMs = performance.now();
      const waitMs = Math.max(0, stream.lastAtMs - nowMs, this.#delayMs);
      stream.lastAtMs = nowMs + waitMs;
      if (waitMs === 0) deliver(bytes);
      // NB: data that is in flight when the network breaks is lost too.
      else setTimeout(deliver, waitMs, bytes);
    });
  }
}

function close({ up }: Connection): void {
  up.from.destroy();
  up.to.destroy();
}
