import type { Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

interface Connection {
  readonly socket: Socket;
  answering: number;
  /** The rank of this connection's latest response among all responses, to find the longest idle one. 0 if it has had none. */
  latestAnswer: number;
}

/**
 * Limits a server to `max` connections. At the limit, a new connection evicts an idle one, so that nobody can block other callers by
 * holding connections open. Connections that never got a response are evicted first, then the longest idle, and `onClosed` is called for
 * each. Below the limit no idle connection is closed, because an API server may be sending a request on it, and would not retry.
 */
export function limitConnections(server: Pick<Server, 'on'>, max: number, onClosed?: () => void): void {
  const open = new Map<string, Connection>();
  let answers = 0;
  server.on('connection', (socket: Socket) => {
    const peer = remoteAddressAndPortOf(socket);
    const connection = { socket, answering: 0, latestAnswer: 0 };
    if (open.size >= max) {
      const [longestIdle] = [...open.values()]
        .filter(({ answering }) => answering === 0)
        .sort((a, b) => a.latestAnswer - b.latestAnswer);
      const { socket: closed } = longestIdle ?? connection;
      open.delete(remoteAddressAndPortOf(closed));
      closed.destroy();
      onClosed?.();
      if (closed === socket) return;
    }
    open.set(peer, connection);
    socket.once('close', () => {
      if (open.get(peer) === connection) open.delete(peer);
    });
  });
  server.on('request', ({ socket }: { readonly socket: Socket }, response: ServerResponse) => {
    const connection = open.get(remoteAddressAndPortOf(socket));
    if (connection === undefined) return;
    connection.answering += 1;
    response.once('close', () => {
      connection.answering -= 1;
      connection.latestAnswer = answers += 1;
    });
  });
}

/**
 * Returns a socket's remote address and port, as the key of a connection. The socket itself cannot be the key, because with TLS the
 * `request` and `connection` events have different socket objects.
 */
export function remoteAddressAndPortOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress ?? ''} ${String(remotePort)}`;
}
