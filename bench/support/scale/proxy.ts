/** A TCP proxy to the API server that counts bytes and can cut its connections. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';

import { loopback } from '../../../src/sandbox/free-port.ts';

export interface MeteredProxy {
  readonly url: string;
  /** The bytes that the server has sent so far, including TLS overhead. */
  readonly received: number;
  /** Closes all connections, as a restarting load balancer does. New connections still work. */
  cut(): void;
  close(): Promise<void>;
}

/** The server at `url` must be on the loopback address. */
export async function startMeteredProxy(url: string): Promise<MeteredProxy> {
  const sockets = new Set<Socket>();
  let received = 0;
  const cut = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  const server = createServer({ noDelay: true }, (caller) => {
    const target = connect({ host: loopback, port: Number(new URL(url).port), noDelay: true });
    target.on('data', (chunk) => {
      received += chunk.length;
    });
    for (const [from, to] of [
      [caller, target],
      [target, caller],
    ] as const) {
      sockets.add(from);
      from.pipe(to);
      from.on('error', () => undefined);
      from.once('close', () => {
        sockets.delete(from);
        to.destroy();
      });
    }
  });
  await once(server.listen(0, loopback), 'listening');
  return {
    url: `https://${loopback}:${(server.address() as AddressInfo).port}`,
    get received() {
      return received;
    },
    cut,
    close: async () => {
      cut();
      server.close();
      await once(server, 'close');
    },
  };
}
