import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';

/** Where everything in the sandbox listens. */
export const loopback = '127.0.0.1';

/** Distinct loopback ports that were free a moment ago. Another process may take one before the caller binds it. */
export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, loopback));
  try {
    await Promise.all(servers.map((server) => once(server, 'listening')));
    return servers.map((server) => (server.address() as AddressInfo).port);
  } finally {
    for (const server of servers) server.close();
  }
}
