/**
 * Recognises the connections of other users on Linux. The key alone is not enough there: a terminal opens an address by passing it to the
 * browser as an argument, which every user can read with `ps`.
 */
import { readFile } from 'node:fs/promises';

interface Ports {
  readonly localPort?: number | undefined;
  readonly remotePort?: number | undefined;
}

/** The login uid of a process that belongs to nobody's login, as in a container. */
const noLogin = '4294967295';
/** Root can read the kubeconfig anyway, and some tunnels run as root. */
const root = '0';

/**
 * Whether the other end of an accepted connection belongs to another user. Whoever logged in counts as the same user, so that a browser and
 * an ssh tunnel still work after `sudo` or `su`. False if the system does not tell who that is.
 */
export async function isFromAnotherUser(connection: Ports, read = readOrEmpty): Promise<boolean> {
  const login = await read('/proc/self/loginuid');
  if (login === '' || login === noLogin) return false;
  const own = [login, root, String(process.geteuid?.())];
  // An IPv6 socket can connect to an IPv4 address too.
  const tables = await Promise.all([read('/proc/net/tcp'), read('/proc/net/tcp6')]);
  const owners = tables.flatMap((table) => ownersOfOtherEnd(table, connection));
  return owners.some((uid) => !own.includes(uid));
}

/** Finds the uids of the sockets with these ports in a table of `/proc/net`. Its rows have addresses such as `0100007F:1F90`. */
function ownersOfOtherEnd(table: string, { localPort, remotePort }: Ports): string[] {
  return table.split('\n').flatMap((row) => {
    const [, from = '', to = '', , , , , uid = ''] = row.trim().split(/\s+/);
    return portOf(from) === remotePort && portOf(to) === localPort ? [uid] : [];
  });
}

function portOf(address: string): number {
  const [, port = ''] = address.split(':');
  return Number.parseInt(port, 16);
}

function readOrEmpty(file: string): Promise<string> {
  return readFile(file, 'utf8').catch(() => '');
}
