import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { connect, type AddressInfo, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { expect, onTestFinished, test } from 'vitest';

import { createKubeClient } from '../../src/api-server/client.ts';
import { loadKubeconfig } from '../../src/api-server/kubeconfig.ts';
import { issueServingCertificate } from '../support/serving-certificate.ts';

async function portOf(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

test.for(['directly', 'through a proxy'])(
  'a running client follows a rotated authority %s',
  async (route) => {
    const folder = mkdtempSync(join(tmpdir(), 'rotation-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const server = createTlsServer((_, response) => response.setHeader('connection', 'close').end('{}'));
    const port = await portOf(server);
    let tunnels = 0;
    const proxy = createServer().on('connect', (_, socket) => {
      tunnels += 1;
      const upstream = connect(port, '127.0.0.1').on('error', () => socket.destroy());
      socket.on('error', () => upstream.destroy()).write('HTTP/1.1 200 OK\r\n\r\n');
      socket.pipe(upstream).pipe(socket);
    });
    const cluster = {
      server: `https://127.0.0.1:${port}`,
      'certificate-authority': 'ca.crt',
      ...(route !== 'directly' && { 'proxy-url': `http://127.0.0.1:${await portOf(proxy)}` }),
    };
    const file = join(folder, 'config');
    const contexts = [{ name: 'one', context: { cluster: 'one' } }];
    writeFileSync(file, JSON.stringify({ contexts, clusters: [{ name: 'one', cluster }] }));
    const client = createKubeClient(loadKubeconfig({ file, context: 'one', environment: {} }));
    const ask = (): Promise<unknown> => client.request({ method: 'GET', path: '/' });

    for (const isFirst of [true, false]) {
      const validity = { nowMs: Date.now(), validityMs: 3_600_000, backdateMs: 60_000 };
      const { caPem, certPem, keyPem } = await issueServingCertificate({ hosts: ['127.0.0.1'], ...validity });
      server.setSecureContext({ cert: certPem, key: keyPem });
      if (!isFirst) await expect(ask()).rejects.toThrow('cannot be reached');
      writeFileSync(join(folder, 'ca.crt'), caPem);
      expect(await ask()).toMatchObject({ status: 200 });
    }
    expect(tunnels).toBe(route === 'directly' ? 0 : 3);
  },
);
