/** Opens a TCP connection as Go does. Node gives up an address when it tries the next one, and so never reaches a distant dual-stack server. */
import { lookup } from 'node:dns/promises';
import { connect, type Socket } from 'node:net';

/** LIMIT: as in Go, an address has this long before the next one is tried beside it. */
const headStartMs = 300;

/**
 * Connects to a host, trying its addresses in overlapping attempts. The first address that answers wins. If all fail, it rejects with the
 * error of the preferred one.
 */
export async function connectTcp(host: string, port: number, signal: AbortSignal): Promise<Socket> {
  const addresses = await lookup(host, { all: true });
  signal.throwIfAborted();
  const sockets: Socket[] = [];
  let timer: NodeJS.Timeout | undefined;
  let winner: Socket | undefined;
  try {
    winner = await new Promise<Socket>((resolve, reject) => {
      signal.addEventListener('abort', () => reject(signal.reason as Error));
      const tryNext = (): void => {
        clearTimeout(timer);
        const next = addresses[sockets.length];
        if (next !== undefined) {
          const socket = connect({ host: next.address, port, noDelay: true });
          sockets.push(socket.once('connect', () => resolve(socket)).on('error', onError));
          timer = setTimeout(tryNext, headStartMs);
        } else if (sockets.every(({ errored }) => errored !== null))
          reject(sockets[0]?.errored ?? new Error('the host has no address'));
      };
      const onError = (): void => {
        if (winner === undefined) tryNext();
      };
      tryNext();
    });
    return winner;
  } finally {
    clearTimeout(timer);
    for (const socket of sockets) if (socket !== winner) socket.destroy();
  }
}
