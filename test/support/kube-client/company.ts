/** Certificates, servers and proxies as a company has them. All listen on loopback, and end with the test. */
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { onTestFinished, vi } from 'vitest';

import { altNames, authority, leaf, nowMs, type Issued, type Spec } from '../chains.ts';

const today = Math.floor((Date.now() - nowMs) / 86_400_000);
export const valid: Spec = { days: [today - 2, today + 3] };
export const expired: Spec = { days: [today - 9, today - 2] };
export const root = authority('company', null, valid);
export const intermediate = authority('cluster', root, valid);

export function servingPair(
  issuer: Issued,
  names?: readonly (string | { iPAddress: string })[],
  spec = valid,
): Issued {
  const usual = ['localhost', 'api.internal', { iPAddress: '127.0.0.1' }, { iPAddress: 'fd00::1' }];
  return leaf(issuer, { ...spec, name: 'server', extensions: [altNames(...(names ?? usual))] });
}

export function pemOf({ pem, key }: Issued): { cert: string; key: string } {
  return { cert: pem, key: key.export({ type: 'pkcs8', format: 'pem' }) };
}

/** Sets the variable with which Node accepts any certificate, until the test ends. */
export function turnOffNodeChecks(): void {
  const name = 'NODE_TLS_REJECT_UNAUTHORIZED';
  const before = process.env[name];
  vi.stubEnv(name, '0');
  // Node warns that connections are insecure, which would alarm those who run the tests.
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => {
    warn.mockRestore();
    vi.stubEnv(name, before);
  });
}

export async function listen(server: Server): Promise<number> {
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket.on('error', () => undefined)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return (server.address() as AddressInfo).port;
}

/** Leads to `port` whatever it is asked for. It tells `onAsked` the target, and the login if there is one. */
export function proxyTo(
  port: number,
  scheme: string,
  pair: { cert: string; key: string },
  onAsked: (what: string) => void,
): Server {
  const tunnel = (socket: Duplex, asked: readonly string[], granted: string | Buffer): void => {
    onAsked(asked.join(' ').trim());
    const upstream = connect(port, '127.0.0.1').on('error', () => socket.destroy());
    socket.on('close', () => upstream.destroy()).write(granted);
    socket.pipe(upstream).pipe(socket);
  };
  if (scheme === 'socks5')
    return createServer((socket) => {
      const granted = Buffer.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0);
      readSocksRequest(socket).then(
        (asked) => tunnel(socket, asked, granted),
        () => socket.destroy(),
      );
    });
  const server = scheme === 'https' ? createHttpsServer(pair) : createHttpServer();
  return server.on('connect', ({ url = '', headers }, socket: Duplex) => {
    const login = atob(headers['proxy-authorization']?.replace('Basic ', '') ?? '');
    socket.on('error', () => undefined);
    tunnel(socket, [url.replace(/:\d+$/, ''), login], 'HTTP/1.1 200 OK\r\n\r\n');
  });
}

/** SOURCE: https://www.rfc-editor.org/rfc/rfc1928 and https://www.rfc-editor.org/rfc/rfc1929 */
async function readSocksRequest(socket: Socket): Promise<readonly string[]> {
  const read = async (): Promise<Buffer> => ((await once(socket, 'data')) as [Buffer])[0];
  const hasLogin = (await read()).subarray(2).includes(2);
  socket.write(Buffer.of(5, hasLogin ? 2 : 0));
  let login = '';
  if (hasLogin) {
    const bytes = await read();
    const end = 2 + bytes.readUInt8(1);
    login = `${bytes.toString('utf8', 2, end)}:${bytes.toString('utf8', end + 1)}`;
    socket.write(Buffer.of(1, 0));
  }
  const request = await read();
  const isName = request[3] === 3;
  return [request.subarray(isName ? 5 : 4, -2).toString(isName ? 'utf8' : 'hex'), login];
}
