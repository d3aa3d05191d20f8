import { once } from 'node:events';
import { isIPv6, type AddressInfo, type Server } from 'node:net';
import { FlagError, type FlagNamer, messageOf, systemErrorCodeOf } from '../../runtime/errors.ts';

/**
 * Makes a server listen, and resolves to the actual port; 0 asks for any free one. `flag` is the port's flag, for error messages.
 *
 * @throws LockwardenError `ListenFailed`
 */
export async function listenOn(server: Server, port: number, host: string, flag: string): Promise<number> {
  try {
    // Without a host, Node listens on `::` for both IPv4 and IPv6, and falls back to 0.0.0.0 if the kernel has no IPv6.
    await once(server.listen(host === '::' ? { port } : { port, host }), 'listening');
    return (server.address() as AddressInfo).port;
  } catch (cause) {
    const address = isIPv6(host) ? `[${host}]` : host;
    const wording = (nameOf: FlagNamer): string =>
      `cannot listen on \`${address}:${port}\`: ${reasonFor(cause, nameOf(flag), nameOf('--bind-address'))}`;
    throw new FlagError('ListenFailed', wording, { cause });
  }
}

function reasonFor(error: unknown, portFlag: string, addressFlag: string): string {
  switch (systemErrorCodeOf(error)) {
    case 'EADDRINUSE':
      return `the port is taken; stop what listens there or choose another ${portFlag}`;
    case 'EACCES':
      return `not permitted; choose a ${portFlag} above 1023`;
    case 'EADDRNOTAVAIL':
    case 'EAFNOSUPPORT':
    case 'ENOTFOUND':
      return `no such address on this machine; choose a ${addressFlag} of its own, or \`0.0.0.0\``;
    default:
      return messageOf(error);
  }
}
