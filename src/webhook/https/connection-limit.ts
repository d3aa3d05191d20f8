import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

interface Connection {
  readonly socket: Socket;
  answering: number;
  /** Its latest request, while that is being answered. */
  request: IncomingMessage | null;
  /** The number of its latest response, counted over all connections; 0 if there was none. */
  latestAnswer: number;
}

/**
 * Limits a server to `max` connections. At the limit, a new connection evicts an idle one, so that nobody can block others by holding
 * connections open: first those that never got a response, then the longest idle. A request whose body has yet to arrive counts as idle. Below the limit none is closed, because an API server may
 * be sending a request on it, and would not retry.
 */
export function limitConnections(server: Pick<Server, 'on'>, max: number, onClosed?: () => void): void {
  const open = new Map<string, Connection>();
  let answers = 0;
  server.on('connection', (socket: Socket) => {
    const peer = peerOf(socket);
    const connection: Connection = { socket, answering: 0, request: null, latestAnswer: 0 };
    if (open.size >= max) {
      const [longestIdle] = [...open.values()]
        .filter(({ answering, request }) => answering === 0 || request?.complete === false)
        .sort((a, b) => a.latestAnswer - b.latestAnswer);
      const { socket: closed } = longestIdle ?? connection;
      open.delete(peerOf(closed));
      closed.destroy();
      onClosed?.();
      if (closed === socket) return;
    }
    open.set(peer, connection);
    socket.once('close', () => {
      if (open.get(peer) === connection) open.delete(peer);
    });
  });
  server.on('request', (request: IncomingMessage, response: ServerResponse) => {
    const connection = open.get(peerOf(request.socket));
    if (connection === undefined) return;
    connection.answering += 1;
    connection.request = request;
    response.once('close', () => {
      connection.answering -= 1;
      if (connection.request === request) connection.request = null;
      answers += 1;
      connection.latestAnswer = answers;
    });
  });
}

/** The key of a connection. With TLS, the `request` and `connection` events have different socket objects. */
export function peerOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress ?? ''} ${String(remotePort)}`;
}
