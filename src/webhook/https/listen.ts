import { once } from 'node:events';
import { isIPv6, type AddressInfo, type Server } from 'node:net';
import { LockwardenError, messageOf, systemErrorCodeOf } from '../../runtime/errors.ts';

/**
 * Starts `server` on `host`:`port` (0 for any free port), and resolves to the actual port. `flag` is the command-line flag that sets the
 * port, for error messages.
 *
 * @throws LockwardenError `ListenFailed`, with advice for the user, when the address cannot be bound
 */
export async function listenOn(server: Server, port: number, host: string, flag: string): Promise<number> {
  try {
    // Without a host, Node listens on `::` for both IPv4 and IPv6, and falls back to 0.0.0.0 if the kernel has no IPv6.
    await once(server.listen(host === '::' ? { port } : { port, host }), 'listening');
    return (server.address() as AddressInfo).port;
  } catch (cause) {
    const address = isIPv6(host) ? `[${host}]` : host;
    const message = `cannot listen on \`${address}:${port}\`: ${reasonFor(cause, flag)}`;
    throw new LockwardenError('ListenFailed', message, { cause });
  }
}

function reasonFor(error: unknown, flag: string): string {
  switch (systemErrorCodeOf(error)) {
    case 'EADDRINUSE':
      return `the port is taken; stop what listens there or choose another ${flag}`;
    case 'EACCES':
      return `not permitted; choose a ${flag} above 1023`;
    case 'EADDRNOTAVAIL':
    case 'EAFNOSUPPORT':
    case 'ENOTFOUND':
      return 'no such address on this machine; choose a --bind-address of its own, or `0.0.0.0`';
    default:
      return messageOf(error);
  }
}
