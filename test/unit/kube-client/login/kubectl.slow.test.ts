/** Gives each kubeconfig to kubectl and to lockwarden. A server must see the same caller from both, or from neither. */
import { execFile, execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer, type IncomingMessage, type RequestListener } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { KubeConfig } from '@kubernetes/client-node';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';

import { pinCluster } from '../../../../src/commands/install/kubectl.ts';
import { withKubeClient } from '../../../../src/inspect/cluster/reading/connect.ts';
import { kubeConfigWithToken } from '../../../../src/kube-client/login/identity.ts';
import { loadKubeconfig, requireUnpipedKubeconfig } from '../../../../src/kube-client/login/kubeconfig.ts';
import { openPortForward } from '../../../../src/extras/read-api/port-forward.ts';
import { isInstalled } from '../../../../tools/run.ts';
import { authority, leaf, type Issued } from '../../../support/chains.ts';
import {
  expired,
  intermediate,
  listen,
  pemOf,
  proxyTo,
  root,
  servingPair,
  turnOffNodeChecks,
  valid,
} from '../../../support/kube-client/company.ts';

const folder = mkdtempSync(join(tmpdir(), 'kubeconfigs-'));
afterAll(() => rmSync(folder, { recursive: true }));
let fileCount = 0;

function file(content: string | object): string {
  const path = join(folder, String((fileCount += 1)));
  writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content), { mode: 0o700 });
  return path;
}

// On Linux, this variable adds to the system's store, in Go and in Node. Node reads it once.
const installed = authority('installed', null, valid);
const system = { SSL_CERT_FILE: file(installed.pem) };
vi.stubEnv('SSL_CERT_FILE', system.SSL_CERT_FILE);

const trusts = ({ pem }: Issued) => ({ 'certificate-authority-data': btoa(pem) });
const noCa = { 'certificate-authority-data': undefined };
const jane = pemOf(leaf(root, { ...valid, name: 'jane' }));
const asJane = { 'client-certificate-data': btoa(jane.cert), 'client-key': file(jane.key) };
const elsewhere = servingPair(root, ['kubernetes', { iPAddress: '127.0.0.2' }]);
const commonNameOnly = leaf(root, { ...valid, name: 'localhost', without: ['2.5.29.17'] });

/** `status` may use the variable `$mode`, which tells what the plugin was told about a terminal. */
function plugin(status: object): object {
  const apiVersion = 'client.authentication.k8s.io/v1';
  const mode = `mode=$(echo "$KUBERNETES_EXEC_INFO" | grep -o 'interactive":[a-z]*' | cut -d: -f2)`;
  const credential = JSON.stringify({ apiVersion, kind: 'ExecCredential', status });
  const command = file(`#!/bin/sh\n${mode}\ncat <<END\n${credential}\nEND\n`);
  return { exec: { apiVersion, command, interactiveMode: 'IfAvailable' } };
}
const byPlugin = plugin({ token: 'plugin' });

const jwt = (exp: number): string =>
  ['{}', JSON.stringify({ exp }), 'x'].map((each) => Buffer.from(each).toString('base64url')).join('.');
const refreshed = `Bearer ${jwt(4e9)}`;

interface Row {
  /** The server's certificate. Null is plain HTTP. */
  readonly serving?: Issued | null;
  readonly host?: string;
  readonly path?: string;
  readonly cluster?: object;
  readonly user?: object;
  /** The start of its URL. It leads to the server whatever it is asked for. */
  readonly proxy?: string;
  readonly proxyServing?: Issued;
  /** kubectl sends plain HTTP to a proxy without `CONNECT`, which this proxy does not support. */
  readonly isTunnelOnly?: true;
  /** An OIDC provider that has to refresh the user's token. */
  readonly provider?: { readonly issuer: Issued; readonly trusted?: Issued };
}

const token = 'Bearer static';
const basic = `Basic ${btoa('u:p')}`;
const refused = null;

/** The last column is what the server learns about the caller. */
const rows: readonly (readonly [string, Row, string | null])[] = [
  ['a root CA', {}, token],
  ['an intermediate CA', { serving: servingPair(intermediate), cluster: trusts(intermediate) }, token],
  [
    'the server’s own certificate as the CA',
    { serving: elsewhere, cluster: { ...trusts(elsewhere), 'tls-server-name': 'kubernetes' } },
    token,
  ],
  ['an intermediate CA that has not signed the server', { cluster: trusts(intermediate) }, refused],
  ['a root CA, and a server that omits the intermediate', { serving: servingPair(intermediate) }, refused],
  ['a named CA, and a server under the system’s', { serving: servingPair(installed) }, refused],
  ['no CA, and a server under the system’s', { serving: servingPair(installed), cluster: noCa }, token],
  [
    'no CA, and a client certificate',
    { serving: servingPair(installed), cluster: noCa, user: asJane },
    'CN=jane',
  ],
  ['no CA, and a server under another', { cluster: noCa }, refused],
  ['an expired server', { serving: servingPair(root, undefined, expired) }, refused],
  ['no verification', { serving: elsewhere, cluster: { ...noCa, 'insecure-skip-tls-verify': true } }, token],
  ['no verification beside a CA', { cluster: { 'insecure-skip-tls-verify': true } }, refused],

  ['a host name', { host: 'localhost' }, token],
  ['a path', { path: '/k8s/clusters/c-1' }, token],
  ['a certificate for another address', { serving: elsewhere }, refused],
  ['a certificate for another name', { serving: elsewhere, host: 'localhost' }, refused],
  ['a certificate with only a common name', { serving: commonNameOnly, host: 'localhost' }, refused],
  ['a tls-server-name', { serving: elsewhere, cluster: { 'tls-server-name': 'kubernetes' } }, token],
  [
    'an address as tls-server-name',
    { serving: elsewhere, cluster: { 'tls-server-name': '127.0.0.2' } },
    token,
  ],
  ['a tls-server-name with a final dot', { cluster: { 'tls-server-name': 'api.internal.' } }, token],
  ['a wrong tls-server-name', { cluster: { 'tls-server-name': 'kubernetes' } }, refused],

  ['a client certificate', { user: asJane }, 'CN=jane'],
  ['a password', { user: { username: 'u', password: 'p' } }, basic],
  ['a token file beside a token', { user: { token: 'static', tokenFile: file('kept\n') } }, 'Bearer kept'],
  ['a missing token file beside a token', { user: { token: 'static', tokenFile: 'missing' } }, token],
  ['a plugin’s token', { user: plugin({ token: 'interactive-$mode' }) }, 'Bearer interactive-false'],
  [
    'a plugin’s certificate',
    { user: plugin({ clientCertificateData: jane.cert, clientKeyData: jane.key }) },
    'CN=jane',
  ],
  ['a token beside a plugin', { user: { ...byPlugin, token: 'static' } }, token],
  ['a token file beside a plugin', { user: { ...byPlugin, tokenFile: file('kept') } }, 'Bearer kept'],
  ['a password beside a plugin', { user: { ...byPlugin, username: 'u', password: 'p' } }, basic],
  ['a certificate beside a plugin', { user: { ...byPlugin, ...asJane } }, 'CN=jane'],
  [
    'impersonation',
    { user: { token: 'static', as: 'bob', 'as-uid': '7', 'as-groups': ['a', 'b'] } },
    `${token}, group=a+b, uid=7, user=bob`,
  ],
  ['groups without a user', { user: { token: 'static', 'as-groups': ['a'] } }, refused],
  ['plain HTTP', { serving: null }, ''],
  [
    'impersonation over plain HTTP',
    { serving: null, user: { ...byPlugin, as: 'bob', 'as-groups': ['a'] } },
    'group=a, user=bob',
  ],

  [
    'an OIDC provider under an intermediate CA',
    { provider: { issuer: intermediate, trusted: intermediate } },
    refreshed,
  ],
  ['an OIDC provider under the system’s CA', { provider: { issuer: installed } }, refreshed],
  ['an OIDC provider under the cluster’s CA', { provider: { issuer: root } }, refused],
  [
    'an OIDC provider that its named CA has not signed',
    { provider: { issuer: installed, trusted: root } },
    refused,
  ],
  [
    'a password beside OIDC',
    { provider: { issuer: installed }, user: { username: 'u', password: 'p' } },
    basic,
  ],

  [
    'an HTTP proxy with a password',
    { proxy: 'http://me:p%40ss@', host: 'api.internal' },
    `${token}, via api.internal me:p@ss`,
  ],
  ['an HTTP proxy to an IPv6 address', { proxy: 'http://', host: '[fd00::1]' }, `${token}, via [fd00::1]`],
  ['an HTTP proxy to another name', { proxy: 'http://', host: 'other.internal' }, refused],
  [
    'an HTTPS proxy under an intermediate CA',
    {
      proxy: 'https://',
      serving: servingPair(intermediate),
      cluster: trusts(intermediate),
      host: 'api.internal',
    },
    `${token}, via api.internal`,
  ],
  [
    'an HTTPS proxy under the system’s CA',
    { proxy: 'https://', serving: servingPair(installed), cluster: noCa },
    `${token}, via 127.0.0.1`,
  ],
  [
    'an HTTPS proxy that the named CA has not signed',
    { proxy: 'https://', proxyServing: servingPair(installed) },
    refused,
  ],
  [
    'an HTTPS proxy with the server’s name alone',
    { proxy: 'https://', host: 'api.internal', proxyServing: servingPair(root, ['api.internal']) },
    refused,
  ],
  [
    'an HTTPS proxy under the system’s CA, to plain HTTP',
    { proxy: 'https://', serving: null, proxyServing: servingPair(installed), isTunnelOnly: true },
    'via 127.0.0.1',
  ],
  [
    'an HTTPS proxy under another CA, to plain HTTP',
    { proxy: 'https://', serving: null, proxyServing: servingPair(root), isTunnelOnly: true },
    refused,
  ],
  [
    'an HTTPS proxy and a tls-server-name',
    { proxy: 'https://', serving: elsewhere, cluster: { 'tls-server-name': 'kubernetes' } },
    `${token}, via 127.0.0.1`,
  ],
  [
    'a SOCKS proxy with a password',
    { proxy: 'socks5://me:p%40ss@', host: 'api.internal' },
    `${token}, via api.internal me:p@ss`,
  ],
  [
    'a SOCKS proxy to an address',
    { proxy: 'socks5://', host: '127.0.0.2', serving: elsewhere },
    `${token}, via 7f000002`,
  ],
  [
    'a SOCKS proxy to an IPv6 address',
    { proxy: 'socks5://', host: '[fd00::1]' },
    `${token}, via fd${'0'.repeat(29)}1`,
  ],
  [
    'a SOCKS proxy to an address that the certificate lacks',
    { proxy: 'socks5://', host: '127.0.0.2' },
    refused,
  ],
  ['a SOCKS proxy and a client certificate', { proxy: 'socks5://', user: asJane }, 'CN=jane, via 7f000001'],
  [
    'a SOCKS proxy to plain HTTP',
    { proxy: 'socks5://', serving: null, host: 'api.internal' },
    'via api.internal',
  ],
];

function callerOf({ headers, headersDistinct, socket }: IncomingMessage): readonly string[] {
  const subject = socket instanceof TLSSocket ? socket.getPeerX509Certificate()?.subject : undefined;
  const impersonated = Object.entries(headersDistinct)
    .filter(([key]) => key.startsWith('impersonate-'))
    .map(([key, values]) => `${key.replace('impersonate-', '')}=${values?.join('+')}`);
  return [headers.authorization ?? [], subject ?? [], impersonated.sort()].flat();
}

async function oidcUser({ issuer, trusted }: NonNullable<Row['provider']>): Promise<object> {
  const provider = createHttpsServer(pemOf(servingPair(issuer)), ({ headers }, response) => {
    const answer = { token_endpoint: `https://${headers.host}/token`, access_token: 'a', id_token: jwt(4e9) };
    response.setHeader('content-type', 'application/json').end(JSON.stringify(answer));
  });
  const config = {
    'client-id': 'id',
    'id-token': jwt(1),
    'refresh-token': 'first',
    'idp-issuer-url': `https://localhost:${await listen(provider)}`,
    ...(trusted && { 'idp-certificate-authority': file(trusted.pem) }),
  };
  return { 'auth-provider': { name: 'oidc', config } };
}

/** Starts the servers of a row, and gives its kubeconfig to `call`. Resolves to the caller that the server has seen. */
async function callerWith(row: Row, call: (kubeconfig: string) => Promise<unknown>): Promise<string | null> {
  const { serving = servingPair(root), host = '127.0.0.1', path = '', proxy, provider } = row;
  let caller: string | null = null;
  let via: string[] = [];
  const note = (request: IncomingMessage): void => {
    if ([`${path}/api/v1/`, `${path}/version`].some((start) => request.url?.startsWith(start)))
      caller = [...callerOf(request), ...via].join(', ');
  };
  const answer: RequestListener = (request, response) => {
    note(request);
    response.end('{}');
  };
  const asksForCertificate = { requestCert: true, rejectUnauthorized: false };
  const server = serving
    ? createHttpsServer({ ...pemOf(serving), ...asksForCertificate }, answer)
    : createHttpServer(answer);
  server.on('upgrade', (request: IncomingMessage, socket: Duplex) => {
    note(request);
    socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
  });
  const port = await listen(server);
  const pair = pemOf(row.proxyServing ?? serving ?? root);
  const relay = proxy && proxyTo(port, proxy.replace(/:.*/, ''), pair, (asked) => (via = [`via ${asked}`]));
  const cluster = {
    server: `${serving ? 'https' : 'http'}://${host}:${port}${path}`,
    ...trusts(root),
    ...(relay && { 'proxy-url': `${proxy}127.0.0.1:${await listen(relay)}` }),
    ...row.cluster,
  };
  const user = provider ? { ...(await oidcUser(provider)), ...row.user } : (row.user ?? { token: 'static' });
  const kubeconfig = file({
    'current-context': 'one',
    contexts: [{ name: 'one', context: { cluster: 'one', user: 'one' } }],
    clusters: [{ name: 'one', cluster }],
    users: [{ name: 'one', user }],
  });
  // Only what reaches the server counts.
  await Promise.allSettled([Promise.resolve(kubeconfig).then(call)]);
  return caller;
}

const load = (path: string): KubeConfig => loadKubeconfig({ file: path, environment: {} });
const request = (config: KubeConfig): Promise<unknown> =>
  withKubeClient(config, (client) => client.request({ method: 'GET', path: '/api/v1/pods' }));
const hasKubectl = isInstalled('kubectl');

describe.runIf(process.platform === 'linux').for(rows)('with %s', ([, row, expected]) => {
  test.runIf(hasKubectl && row.isTunnelOnly === undefined)('kubectl is the reference', async () => {
    const env = { PATH: process.env['PATH'], HOME: folder, ...system };
    // With `--raw`, kubectl 1.32 drops the path of the server's URL.
    const args = row.path === undefined ? ['get', '--raw=/api/v1/pods'] : ['version'];
    const call = (path: string) => promisify(execFile)('kubectl', [`--kubeconfig=${path}`, ...args], { env });
    expect(await callerWith(row, call)).toBe(expected);
  });

  test('a request and a port-forward do the same', async () => {
    expect(await callerWith(row, (path) => request(load(path)))).toBe(expected);
    const target = { namespace: 'own', pod: 'a', port: 1 };
    expect(await callerWith(row, (path) => openPortForward(load(path), target))).toBe(expected);
  });

  test.runIf(expected === refused)('NODE_TLS_REJECT_UNAUTHORIZED=0 changes nothing', async () => {
    turnOffNodeChecks();
    expect(await callerWith(row, (path) => request(load(path)))).toBe(refused);
    const target = { namespace: 'own', pod: 'a', port: 1 };
    expect(await callerWith(row, (path) => openPortForward(load(path), target))).toBe(refused);
  });

  test.runIf((row.user ?? row.provider) === undefined && row.serving !== null)(
    'an actor of a policy test does the same',
    async () => {
      expect(await callerWith(row, (path) => request(kubeConfigWithToken(load(path), 'static')))).toBe(
        expected,
      );
    },
  );
});

function requestWithClientNode(path: string): Promise<unknown> {
  const config = new KubeConfig();
  config.loadFromFile(path);
  return request(config);
}

test.for<Row>([
  { cluster: { 'proxy-url': '' } },
  { cluster: { 'proxy-url': null } },
  { serving: servingPair(intermediate), cluster: trusts(intermediate) },
  { proxy: 'socks5://', host: '127.0.0.2', serving: elsewhere },
])('the elector’s library connects with a KubeConfig of client-node, case %$', async (row) => {
  expect(await callerWith(row, requestWithClientNode)).toContain(token);
});

test.for<Row>([
  { cluster: trusts(intermediate) },
  { proxy: 'https://', proxyServing: servingPair(intermediate) },
  // client-node would refresh the token with a connection of its own. So far, it fails before it opens one.
  { provider: { issuer: intermediate } },
  { provider: { issuer: intermediate, trusted: installed } },
])('the elector’s library ignores NODE_TLS_REJECT_UNAUTHORIZED=0, case %$', async (row) => {
  turnOffNodeChecks();
  expect(await callerWith(row, requestWithClientNode)).toBe(refused);
});

test('/dev/null in KUBECONFIG is no pipe', async () => {
  const caller = await callerWith({}, (path) =>
    request(loadKubeconfig({ environment: { KUBECONFIG: `/dev/null:${path}` } })),
  );
  expect(caller).toBe(token);
  expect(requireUnpipedKubeconfig).not.toThrow();
});

test('a kubeconfig from a pipe can be loaded twice, but not be given to kubectl', async () => {
  const pipe = join(folder, 'pipe');
  execFileSync('mkfifo', [pipe]);
  requireUnpipedKubeconfig();
  const caller = await callerWith({}, (path) => {
    // A second read would get nothing.
    const writer = spawn('sh', ['-c', 'cat "$0" > "$1"; sleep 1; : > "$1"', path, pipe], { stdio: 'ignore' });
    onTestFinished(() => void writer.kill());
    load(pipe);
    return request(load(pipe));
  });
  expect(caller).toBe(token);
  expect(() => pinCluster({ kubeconfig: pipe }, load(pipe))).toThrow(`\`${pipe}\` is a pipe; give a file`);
});
