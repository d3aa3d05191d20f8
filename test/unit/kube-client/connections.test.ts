import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test } from 'vitest';

import { createKubeClient, type KubeClient } from '../../../src/kube-client/client.ts';
import { KubeError } from '../../../src/kube-client/errors.ts';
import { configFor } from '../../support/kube-client/fake-api-server.ts';

const servers: Server[] = [];
afterEach(() => servers.splice(0).forEach((server) => server.close().closeAllConnections()));

/** Answers with its name and the caller's port. `/stream` never ends, and `/slow` waits for the event `release`. */
async function listen(name: string): Promise<string> {
  const server = createServer(({ url, socket }, response) => {
    const answer = (): unknown => response.end(JSON.stringify([name, socket.remotePort]));
    if (url === '/stream') response.flushHeaders();
    else if (url === '/slow') server.once('release', answer).emit('slow');
    else answer();
  });
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const ask = async (client: KubeClient | undefined, path = '/'): Promise<unknown> =>
  (await client?.request({ method: 'GET', path }))?.body;

test('a client stays on its connection, and another one gets its own', async () => {
  const client = createKubeClient(configFor(`http://${await listen('a')}`));
  const first = await ask(client);
  expect(await ask(client.another?.())).not.toEqual(first);
  expect(await ask(client)).toEqual(first);
});

test('another client can be sent to a single address', async () => {
  const client = createKubeClient(configFor(`http://${await listen('a')}`));
  expect(await ask(client.another?.(await listen('b')))).toContain('b');
});

test('a reconnection ends streams, lets requests finish, and uses no connection again', async () => {
  const client = createKubeClient(configFor(`http://${await listen('a')}`));
  const { chunks } = await client.stream({ method: 'GET', path: '/stream' });
  const slow = ask(client, '/slow');
  const [idle] = await Promise.all([ask(client), once(servers[0]!, 'slow')]);
  client.reconnect?.(new KubeError('timeout', 'behind'));
  await expect(chunks[Symbol.asyncIterator]().next()).rejects.toMatchObject({
    kind: 'timeout',
    message: 'behind',
  });
  servers[0]!.emit('release');
  const [next, finished] = await Promise.all([ask(client), slow]);
  expect([idle, finished]).not.toContainEqual(next);
  expect(await ask(client)).toEqual(next);
});

test('closing a client aborts its streams, and neither blames the server nor sends them again', async () => {
  const client = createKubeClient(configFor(`http://${await listen('a')}`));
  const { chunks } = await client.stream({ method: 'GET', path: '/stream' });
  await ask(client);
  const onReused = client.stream({ method: 'GET', path: '/slow' });
  await once(servers[0]!, 'slow');
  const onNew = client.stream({ method: 'GET', path: '/slow' });
  await once(servers[0]!, 'slow');
  client.close();
  const results = await Promise.allSettled([chunks[Symbol.asyncIterator]().next(), onReused, onNew]);
  expect(results).toMatchObject(results.map(() => ({ reason: { kind: 'aborted' } })));
  expect(client.opened?.()).toBe(3);
});
