/** Opens the connections to an API server or an OIDC provider as kubectl does: directly, or through an HTTP, HTTPS or SOCKS proxy. */
import { EventEmitter, once } from 'node:events';
import * as http from 'node:http';
import * as https from 'node:https';
import { isIP, type Socket } from 'node:net';
import { unescape } from 'node:querystring';
import type { Duplex } from 'node:stream';
import { connect as connectTls, type ConnectionOptions } from 'node:tls';
import { proxyErrors } from './errors.ts';
import { hostAndPortOf } from './proxy.ts';
import { connectTcp } from './tcp.ts';
import { trustOptions } from './trust.ts';

/** A server, and the proxy or address through which it is reached. */
export interface Route {
  readonly server: URL;
  readonly proxyUrl?: string | undefined;
  /** The `HOST:PORT` to connect to instead. The certificate must still be valid for the server. */
  readonly address?: string | undefined;
}

/** The agent that client-node makes for a SOCKS proxy. Using it keeps the elector's package free of dependencies. */
interface SocksAgent {
  shouldLookup: boolean;
  readonly proxy: { host: string };
  connect(request: EventEmitter, target: { host: string; port: number }): Promise<Socket>;
}

interface RoutedOptions extends https.RequestOptions {
  readonly dial: { readonly signal: AbortSignal; readonly socks: unknown };
}

/** Changes a copy of client-node's request options to use an agent of `createAgent`. `signal` ends the attempt to connect. */
export function throughAgent(
  options: https.RequestOptions,
  agent: http.Agent,
  signal: AbortSignal,
): RoutedOptions {
  return { ...options, agent, dial: { signal, socks: options.agent } };
}

/** Creates an HTTP agent that connects along `route`, for requests made with `throughAgent`. It calls `onOpen` for each new connection. */
export function createAgent(route: Route, settings?: http.AgentOptions, onOpen?: () => void): http.Agent {
  const isPlain = route.server.protocol === 'http:';
  const agent = isPlain ? new http.Agent(settings) : new https.Agent(settings);
  const { host } = hostAndPortOf(route.server);
  const create = agent.createConnection.bind(agent);
  const destroy = agent.destroy.bind(agent);
  const attempts = new Set<AbortController>();
  agent.createConnection = (options: RoutedOptions, done: (error: Error | null, socket?: Duplex) => void) => {
    onOpen?.();
    const trusting = isPlain ? options : trustOptions(options, host);
    const isDirect = route.proxyUrl === undefined && route.address === undefined;
    if (isDirect && isIP(host) !== 0) return create(trusting);
    const attempt = new AbortController();
    const abort = (): void => attempt.abort(options.dial.signal.reason);
    options.dial.signal.addEventListener('abort', abort);
    // Node heeds only the first call of `done`.
    attempt.signal.addEventListener('abort', () => done(attempt.signal.reason as Error));
    attempts.add(attempt);
    void dial(route, options, attempt.signal)
      .finally(() => {
        attempts.delete(attempt);
        options.dial.signal.removeEventListener('abort', abort);
      })
      .then((socket) => {
        if (attempt.signal.aborted) return void socket.destroy();
        socket.setKeepAlive(settings?.keepAlive, settings?.keepAliveMsecs);
        done(null, isPlain ? socket : secure(socket, (plain) => create({ ...trusting, ...plain })));
      })
      .catch(done);
    return undefined;
  };
  agent.destroy = () => {
    for (const attempt of attempts) attempt.abort(new Error('the connection was closed'));
    destroy();
  };
  return agent;
}

/**
 * Wraps a connected socket in TLS. The handshake begins only once the request has the socket. Node 24.24 drops a socket that has something
 * to read before that.
 */
function secure(socket: Socket, wrap: (plain: object) => Duplex | null | undefined): Duplex | undefined {
  try {
    const secured = wrap({ socket: Object.assign(socket, { connecting: true }) });
    setImmediate(() => Object.assign(socket, { connecting: false }).emit('connect'));
    return secured ?? undefined;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Opens a connection to the server, through the proxy or to the address that the route names. It starts no TLS with the server. */
async function dial(route: Route, options: RoutedOptions, signal: AbortSignal): Promise<Socket> {
  const { server, proxyUrl, address } = route;
  const firstHop = new URL(proxyUrl ?? (address === undefined ? server : `https://${address}`));
  const { host, port } = hostAndPortOf(firstHop);
  if (firstHop.protocol.startsWith('socks')) {
    const socks = options.dial.socks as SocksAgent;
    const target = hostAndPortOf(server);
    // Like kubectl, let the proxy resolve the server's name, which often only the cluster's network knows.
    socks.shouldLookup = false;
    socks.proxy.host = host;
    return socks.connect(new EventEmitter(), { host: target.host, port: Number(target.port) });
  }
  const socket = await connectTcp(host, Number(port), signal);
  if (proxyUrl === undefined) return socket;
  try {
    if (firstHop.protocol === 'http:') return await tunnel(socket, firstHop, server, signal);
    const trusting = trustOptions(proxyTlsSettings(server, options), host);
    const secured = secure(socket, (plain) => connectTls({ ...trusting, ...plain }));
    return await tunnel(secured as Socket, firstHop, server, signal);
  } catch (error) {
    socket.destroy();
    if (error instanceof Error) proxyErrors.add(error);
    throw error;
  }
}

/**
 * The TLS settings for the connection to an HTTPS proxy. As in kubectl, an HTTPS proxy is verified with the cluster's TLS settings, and a
 * cluster with `http://` has none. client-node accepts such a cluster only with `insecure-skip-tls-verify`, which must not send the proxy's
 * password to a stranger.
 */
function proxyTlsSettings(server: URL, options: RoutedOptions): ConnectionOptions {
  if (server.protocol === 'http:') return {};
  const { ca, cert, key, rejectUnauthorized, servername } = options;
  const name = servername === server.hostname ? '' : servername;
  return { ca, cert, key, rejectUnauthorized, servername: name };
}

async function tunnel(socket: Socket, proxy: URL, server: URL, signal: AbortSignal): Promise<Socket> {
  const path = `${server.hostname}:${hostAndPortOf(server).port}`;
  const login = Buffer.from(unescape(`${proxy.username}:${proxy.password}`));
  const headers = {
    host: path,
    connection: 'keep-alive',
    ...(login.length > 1 && { 'proxy-authorization': `Basic ${login.toString('base64')}` }),
  };
  const request = http.request({ method: 'CONNECT', path, headers, createConnection: () => socket });
  request.on('error', () => undefined).end();
  const [{ statusCode }] = (await once(request, 'connect', { signal })) as [http.IncomingMessage];
  if (statusCode === 200) return socket;
  const advice = statusCode === 407 ? '; check the user and the password in its URL' : '';
  throw new Error(`the proxy answered with status ${statusCode}${advice}`);
}
