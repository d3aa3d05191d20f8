import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { connect, createServer as createTcpServer, type AddressInfo, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';

import { expect, onTestFinished, test } from 'vitest';

import { createKubeClient } from '../../../../src/kube-client/client.ts';
import { loadKubeconfig } from '../../../../src/kube-client/login/kubeconfig.ts';
import { issueServingCertificate, type ServingCertificate } from '../../../support/serving-certificate.ts';

async function portOf(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

function issue(): Promise<ServingCertificate> {
  const hosts = ['127.0.0.1', 'localhost'];
  return issueServingCertificate({ hosts, nowMs: Date.now(), validityMs: 3_600_000, backdateMs: 60_000 });
}

/** A proxy that leads to `port` whatever it is asked for, and notes the hosts. */
function proxyTo(
  port: number,
  scheme: string,
  { certPem, keyPem }: ServingCertificate,
  hosts: string[],
): Server {
  const tunnel = (socket: Duplex, host: string, granted: string | Buffer): void => {
    hosts.push(host);
    const upstream = connect(port, '127.0.0.1').on('error', () => socket.destroy());
    socket.on('error', () => upstream.destroy()).write(granted);
    socket.pipe(upstream).pipe(socket);
  };
  // SOURCE: https://www.rfc-editor.org/rfc/rfc1928
  if (scheme === 'socks5')
    return createTcpServer((socket) =>
      socket.once('data', () => {
        socket.write(Buffer.of(5, 0));
        socket.once('data', (request: Buffer) =>
          tunnel(socket, request.subarray(5, -2).toString(), Buffer.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0)),
        );
      }),
    );
  const server = scheme === 'https' ? createTlsServer({ cert: certPem, key: keyPem }) : createServer();
  return server.on('connect', ({ url = '' }, socket: Duplex) =>
    tunnel(socket, url.split(':')[0] ?? '', 'HTTP/1.1 200 OK\r\n\r\n'),
  );
}

test.for(['none', 'http', 'https', 'socks5'])(
  'a running client follows a rotated authority, with the proxy %s',
  async (scheme) => {
    const folder = mkdtempSync(join(tmpdir(), 'rotation-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const server = createTlsServer((_, response) => response.setHeader('connection', 'close').end('{}'));
    const [port, own, hosts] = [await portOf(server), await issue(), [] as string[]];
    const proxy = `${scheme}://127.0.0.1:${await portOf(proxyTo(port, scheme, own, hosts))}`;
    const cluster = {
      server: `https://${scheme === 'none' ? '127.0.0.1' : 'localhost'}:${port}`,
      'certificate-authority': 'ca.crt',
      ...(scheme !== 'none' && { 'proxy-url': proxy }),
    };
    const file = join(folder, 'config');
    const contexts = [{ name: 'one', context: { cluster: 'one' } }];
    writeFileSync(file, JSON.stringify({ contexts, clusters: [{ name: 'one', cluster }] }));
    const client = createKubeClient(loadKubeconfig({ file, context: 'one', environment: {} }));
    const ask = (): Promise<unknown> => client.request({ method: 'GET', path: '/' });

    for (const isFirst of [true, false]) {
      const { caPem, certPem, keyPem } = await issue();
      server.setSecureContext({ cert: certPem, key: keyPem });
      if (!isFirst) await expect(ask()).rejects.toThrow('cannot be reached');
      writeFileSync(join(folder, 'ca.crt'), `${own.caPem}\n${caPem}`);
      expect(await ask()).toMatchObject({ status: 200 });
    }
    expect(hosts).toEqual(scheme === 'none' ? [] : ['localhost', 'localhost', 'localhost']);

    if (scheme !== 'https') return;
    writeFileSync(join(folder, 'ca.crt'), (await issue()).caPem);
    await expect(ask()).rejects.toThrow('cannot be reached through the proxy');
    expect(hosts, 'a proxy that is not trusted is asked for nothing').toHaveLength(3);
  },
);
