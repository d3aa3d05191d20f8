/** Finds free TCP ports for the servers that the demo and the tests start. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';

/** The address on which all servers of the demo listen. */
export const loopbackAddress = '127.0.0.1';

/**
 * Finds `count` free ports, and reserves each by leaving a closed connection on it in TIME_WAIT. For a minute, Linux then does not hand it
 * out as a free port, but Node and Go programs can still listen on it explicitly.
 */
export async function freePorts(count: number, address = loopbackAddress): Promise<number[]> {
  const servers = Array.from({ length: count }, () =>
    createServer((socket) => socket.destroy()).listen(0, address),
  );
  try {
    await Promise.all(servers.map((server) => once(server, 'listening')));
    const ports = servers.map((server) => (server.address() as AddressInfo).port);
    await Promise.all(ports.map((port) => once(connect(port, address).resume(), 'close')));
    return ports;
  } finally {
    for (const server of servers) server.close();
  }
}
