import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { listenOn } from '../../../../src/webhook/https/listen.ts';

const loopbacks = Object.values(networkInterfaces())
  .flatMap((addresses) => addresses ?? [])
  .filter(({ address }) => ['127.0.0.1', '::1'].includes(address));

it.each(loopbacks)('a server on `::` is reached over $family', async ({ address }) => {
  const server = createServer((socket) => socket.end('hello'));
  onTestFinished(() => void server.close());
  const port = await listenOn(server, 0, '::', '--port');
  expect(await once(connect(port, address).setEncoding('utf8'), 'data')).toEqual(['hello']);
});
