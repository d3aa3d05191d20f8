import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { createServer, type Server, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';

import { listRejections } from '../../../src/extras/read-api/client.ts';
import { createKubeClient, type KubeClient } from '../../../src/kube-client/client.ts';
import { connectTcp } from '../../../src/kube-client/tcp.ts';
import {
  expired,
  intermediate,
  listen,
  pemOf,
  proxyTo,
  root,
  servingPair,
  turnOffNodeChecks,
} from '../../support/kube-client/company.ts';
import { configFor } from '../../support/kube-client/fake-api-server.ts';

const pair = pemOf(servingPair(intermediate));
const post = { method: 'POST', path: '/', body: {} } as const;

async function clientThrough(scheme: string, proxy: Server): Promise<KubeClient> {
  const config = configFor('https://api.internal');
  const proxyUrl = `${scheme}://me:secret@127.0.0.1:${await listen(proxy)}`;
  const trust = { skipTLSVerify: false, caData: btoa(intermediate.pem) };
  config.clusters = config.clusters.map((each) => ({ ...each, ...trust, proxyUrl }));
  const client = createKubeClient(config);
  onTestFinished(() => client.close());
  return client;
}

const startServer = (): Promise<number> =>
  listen(createHttpsServer(pair, (_, response) => response.end('{"items":[{"a":1}]}')));

test.for(['http', 'https', 'socks5'])('requests share one tunnel of a %s proxy', async (scheme) => {
  const asked: string[] = [];
  const client = await clientThrough(
    scheme,
    proxyTo(await startServer(), scheme, pair, (host) => asked.push(host)),
  );
  await client.request(post);
  await client.request(post);
  expect(asked).toEqual(['api.internal me:secret']);
});

test.for([
  [2, 'answered'],
  [3, 'the connection was reset'],
] as const)('a write that gets no socket %i times is %s', async ([resets, outcome]) => {
  const proxy = proxyTo(await startServer(), 'http', pair, () => undefined);
  let count = 0;
  const front = createServer((socket) => {
    count += 1;
    if (count <= resets) socket.once('data', () => socket.resetAndDestroy());
    else proxy.emit('connection', socket);
  });
  const client = await clientThrough('http', front);
  expect(await client.request(post).then(() => 'answered', String)).toContain(outcome);
  expect(count).toBe(3);
});

test('a write that has been sent is not repeated after a reset', async () => {
  let count = 0;
  const server = createHttpsServer(pair, ({ socket }) => {
    count += 1;
    socket.destroy();
  });
  const client = await clientThrough(
    'http',
    proxyTo(await listen(server), 'http', pair, () => undefined),
  );
  await expect(client.request(post)).rejects.toThrow('the connection was reset');
  expect(count).toBe(1);
});

test.for(['http', 'https', 'socks5'])('a request to a silent %s proxy times out', async (scheme) => {
  const client = await clientThrough(scheme, createServer());
  const failure = client.request({ ...post, timeoutMs: 20 });
  await expect(failure).rejects.toMatchObject({ kind: 'timeout' });
  await expect(failure).rejects.toThrow(`did not answer through the proxy \`${scheme}://…@127.0.0.1:`);
});

test('closing a client ends its attempt to connect', async () => {
  const proxy = createServer();
  const client = await clientThrough('http', proxy);
  const failure = client.request(post).catch(String);
  const [socket] = (await once(proxy, 'connection')) as [Socket];
  await once(socket, 'data');
  client.close();
  await once(socket, 'close');
  expect(await failure).toContain('the connection was closed');
});

test('a proxy that wants a login is named', async () => {
  const proxy = createHttpServer().on('connect', (_, socket) => socket.end('HTTP/1.1 407 No\r\n\r\n'));
  await expect((await clientThrough('http', proxy)).request(post)).rejects.toThrow(
    /through the proxy `\S+`: the proxy answered with status 407; check the user and the password in its URL$/,
  );
});

test('the read API’s client trusts an intermediate CA, but no other name', async () => {
  turnOffNodeChecks();
  const port = await startServer();
  const records: unknown[] = [];
  const query = {
    token: 't',
    params: {},
    signal: new AbortController().signal,
    onRecord: (each: unknown) => records.push(each),
  };
  const transport = (signal: AbortSignal) => connectTcp('127.0.0.1', port, signal);
  const list = (serverName: string) =>
    listRejections({ name: 'a', ca: intermediate.pem, serverName, transport }, query);
  await list('api.internal');
  await expect(list('other.internal')).rejects.toThrow('does not match');
  expect(records).toEqual([{ a: 1 }]);
});

test('a single API server is verified despite NODE_TLS_REJECT_UNAUTHORIZED=0', async () => {
  turnOffNodeChecks();
  const config = configFor('https://api.internal');
  config.clusters = config.clusters.map((each) => ({
    ...each,
    skipTLSVerify: false,
    caData: btoa(root.pem),
  }));
  const client = createKubeClient(config).another?.(`127.0.0.1:${await startServer()}`);
  await expect(client?.request(post)).rejects.toThrow('the server’s certificate is not trusted');
});

const plainAdvice = 'does not speak TLS there; check the scheme (https or http) and the port of its URL';

/** The part of the error that follows the URLs. */
async function whyThrough(scheme: string, proxy: Server): Promise<string | undefined> {
  const failure = await (await clientThrough(scheme, proxy)).request(post).then(() => '', String);
  return failure.split('`: ')[1];
}

test('https:// for plain HTTP is explained, for a proxy and for a server', async () => {
  expect(await whyThrough('https', createHttpServer())).toBe(`the proxy ${plainAdvice}`);
  const proxy = proxyTo(await listen(createHttpServer()), 'https', pair, () => undefined);
  expect(await whyThrough('https', proxy)).toBe(`the server ${plainAdvice}`);
});

test('another fault of TLS is one clause', async () =>
  expect(await whyThrough('https', createHttpsServer())).toMatch(
    /^TLS with the proxy failed: [\w /]+ handshake failure$/,
  ));

test.for([
  ['is not trusted; check the certificate authority', servingPair(root)],
  ['is for another host name; check the host in its URL', servingPair(intermediate, ['other'])],
  ['has expired', servingPair(intermediate, undefined, expired)],
] as const)('the error says whose certificate %s', async ([fault, issued]) => {
  const bad = () => createHttpsServer(pemOf(issued));
  expect(await whyThrough('https', bad())).toContain(`the proxy’s certificate ${fault}`);
  const proxy = proxyTo(await listen(bad()), 'https', pair, () => undefined);
  expect(await whyThrough('https', proxy)).toContain(`the server’s certificate ${fault}`);
});
