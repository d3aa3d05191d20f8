/**
 * The HTTP client for the API server, which sends raw JSON over node:https with its own keep-alive agent.
 *
 * @kubernetes/client-node provides the types of objects and the kubeconfig's credentials. Its generated clients keep no connection
 * alive, so every renewal would cost a TLS handshake.
 */
import * as http from 'node:http';
import * as https from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';
import { monotonicMs } from '../core/time/time.ts';
import { messageOf, systemErrorCodeOf } from '../runtime/errors.ts';
import { throughAgent } from './agent.ts';
import { chunksOf } from './chunks.ts';
import { clusterUrlsOf } from './cluster-urls.ts';
import { ConnectionPool } from './connections.ts';
import { RequestDeadline, startStopwatch } from './deadline.ts';
import { kubeErrorFromStatus, kubeErrorFromNetwork, KubeError, throughProxy } from './errors.ts';
import type { MonotonicClock, Sleep } from '../runtime/ports.ts';
import { parseJson } from '../general/json.ts';
import { hostAndPortOf } from './proxy.ts';
import { retryThrottled } from './throttling.ts';

/** One request to the API server. `path` starts with a slash and is percent-encoded; `body` is sent as JSON. */
export interface KubeRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  /** The `Accept` header. Default: `application/json`. */
  readonly accept?: string;
  readonly body?: unknown;
  /** The `Content-Type` header. Default: `application/json`; a PATCH needs one of the patch types. */
  readonly contentType?: string;
  readonly signal?: AbortSignal | undefined;
  /** How long to wait for the whole response, or for the headers of a stream. Default: `defaultRequestTimeoutMs`. */
  readonly timeoutMs?: number;
  /** The size of the largest response that is accepted. Default: `responseBytesMax`. */
  readonly bytesMax?: number;
  /** Whether the request is retried after a 429. Default: true. */
  readonly retriesThrottled?: boolean;
}

/** A 2xx response. */
export interface KubeResponse {
  readonly status: number;
  readonly body: unknown;
  /** The `Date` header, accurate to whole seconds. Null if it is missing or invalid. */
  readonly dateMs: number | null;
  /** The texts of the `Warning` headers. */
  readonly warnings: readonly string[];
}

/** A 2xx response whose body is read as it arrives, such as that of a watch. */
export interface KubeStream {
  /** The body. Iterating throws a KubeError when the connection breaks. */
  readonly chunks: AsyncIterable<Buffer>;
  /** Ends the stream. Reading then throws a KubeError `aborted`. Safe to call more than once. */
  close(): void;
}

/** Sends requests to a cluster's API server. Every failure of its methods is a KubeError. */
export interface KubeClient {
  /** The API server's URL without any user and password, for messages. */
  readonly server: string;
  request(request: KubeRequest): Promise<KubeResponse>;
  stream(request: KubeRequest): Promise<KubeStream>;
  /** Closes all connections, and open streams fail with `aborted`. To cancel a single request, use its signal. */
  close(): void;
  /**
   * Creates a client with the same credentials but its own connections, so that a load balancer may choose another API server. Its
   * consecutive requests share one connection, until that breaks or a request times out. With `address` (`HOST:PORT`), it connects directly
   * to that API server.
   */
  another?(address?: string): KubeClient;
  /** Counts the connections opened so far. While the number is unchanged, the client talks to the same API server. */
  opened?(): number;
  /** Aborts all open streams with the error `why`. Later requests use new connections. */
  reconnect?(why: KubeError): void;
}

/** LIMIT: below client-go's 32 s, and well above the second that a slow response usually takes. */
export const defaultRequestTimeoutMs = 10_000;
/**
 * LIMIT: fits any single object. etcd accepts 1.5 MiB per object, and JSON needs at most six characters per byte (`\u003c`).
 * SOURCE: https://etcd.io/docs/v3.6/dev-guide/limit/
 */
export const responseBytesMax = 10 * 1024 * 1024;

/** LIMIT: a proxy or load balancer that resets this many new connections is down. */
const connectionAttemptsMax = 3;

/** The user that a client acts as, like kubectl's `--as`. */
export interface Impersonation {
  readonly user: string;
  readonly uid?: string;
  /**
   * The user's groups. Empty for a ServiceAccount: the API server adds its groups, and naming them would need the permission to impersonate
   * groups.
   */
  readonly groups: readonly string[];
  readonly extra?: Readonly<Record<string, string | readonly string[]>>;
}

/** The part of client-node's KubeConfig that the client needs. It is the same in client-node 1 and 2. */
export interface KubeConnectionConfig {
  getCurrentCluster(): { readonly server: string; readonly proxyUrl?: string | undefined } | null;
  getCurrentUser(): { readonly name: string } | null;
  applyToHTTPSOptions(options: https.RequestOptions): Promise<void>;
  /** The longest wait for an interactive login, which does not count against a request's timeout. Undefined if none can occur. */
  readonly loginMs?: number | undefined;
  /** Discards the credentials that got a 401 for a request sent at `sentMs`. True if a retry may get new credentials. */
  renewCredentials?(sentMs: number): boolean;
}

interface KubeClientOptions {
  readonly userAgent?: string;
  readonly impersonate?: Impersonation;
  /** Whether the account is a replica's own. Only then do errors advise granting every permission that it lacks. */
  readonly isReplica?: boolean;
}

/** Creates a client for the current cluster and user of `config`. It keeps its connections alive, and retries after a 429. */
export function createKubeClient(
  config: KubeConnectionConfig,
  options: KubeClientOptions = {},
): KubeClient & Disposable {
  const client = withThrottleRetry(createTransport(config, options), {
    clock: { monotonicMs: () => monotonicMs(performance.now()) },
    // Unlike `timerSleep`, this keeps the event loop alive, so that a command does not exit while it waits to retry.
    sleep: (ms, signal) => delay(ms, undefined, { signal }).catch(() => undefined),
  });
  return Object.assign(client, { [Symbol.dispose]: () => client.close() });
}

/** Wraps a client so that it retries after a 429, as `Retry-After` says and as far as the request's timeout allows. */
export function withThrottleRetry(
  client: KubeClient,
  time: { readonly clock: MonotonicClock; readonly sleep: Sleep },
): KubeClient {
  return interceptRequests(client, (request, send) => {
    if (request.retriesThrottled === false) return send(request);
    const limits = { timeoutMs: request.timeoutMs ?? defaultRequestTimeoutMs, signal: request.signal };
    return retryThrottled((timeoutMs) => send({ ...request, timeoutMs }), limits, time);
  });
}

/** Wraps a client so that each request and stream goes through `intercept`, also those of the clients that `another` makes. */
export function interceptRequests(
  client: KubeClient,
  intercept: <T>(request: KubeRequest, send: (request: KubeRequest) => Promise<T>) => Promise<T>,
): KubeClient {
  const another = client.another?.bind(client);
  const reconnect = client.reconnect?.bind(client);
  return {
    server: client.server,
    request: (request) => intercept(request, (sent) => client.request(sent)),
    stream: (request) => intercept(request, (sent) => client.stream(sent)),
    close: () => client.close(),
    ...(another && { another: (address) => interceptRequests(another(address), intercept) }),
    opened: () => client.opened?.() ?? 0,
    ...(reconnect && { reconnect }),
  };
}

function createTransport(
  config: KubeConnectionConfig,
  options: KubeClientOptions,
  address?: string,
): KubeClient {
  const { server, proxyUrl } = clusterUrlsOf(config);
  const base = new URL(server);
  const connections = new ConnectionPool({ server: base, proxyUrl, address });
  const asKubeError = (error: unknown) => kubeErrorFromNetwork(error, server, proxyUrl);

  /** Sends a request, and resolves once the headers of a 2xx response have arrived. Any other status throws a KubeError. */
  async function open(
    request: KubeRequest,
    deadline: RequestDeadline,
    { isRetry = false } = {},
  ): Promise<http.IncomingMessage> {
    if (address !== undefined && proxyUrl !== undefined)
      throw new KubeError('unreachable', 'a single API server cannot be chosen through a proxy');
    const credentials = await credentialsOf(config, deadline, request.timeoutMs ?? defaultRequestTimeoutMs);
    const body = request.body === undefined ? undefined : JSON.stringify(request.body);
    const requestOptions = {
      ...throughAgent(credentials, connections.agent, deadline.signal),
      port: hostAndPortOf(base).port,
      method: request.method,
      path: pathOf(base, request),
      headers: { ...trimHeaderValues(credentials.headers), ...headersOf(request, body, options) },
    };
    const sentMs = performance.now();
    const response = await send(base, requestOptions, body, deadline.signal);
    const { statusCode: status = 0 } = response;
    if (status >= 200 && status < 300) return response;
    if (status === 401 && !isRetry && config.renewCredentials?.(sentMs) === true) {
      response.destroy();
      return open(request, deadline, { isRetry: true });
    }
    throw await errorOfResponse(response, request, options);
  }

  return {
    server,
    request: async (request) => {
      const deadline = new RequestDeadline(request.signal);
      try {
        return await readResponse(await open(request, deadline), request);
      } catch (error) {
        throw asKubeError(error);
      } finally {
        deadline.dispose();
      }
    },
    stream: async (request) => {
      const deadline = connections.trackStream(new RequestDeadline(request.signal));
      const close = (): void => {
        deadline.abort(new KubeError('aborted', 'the stream was closed'));
        deadline.dispose();
      };
      try {
        const response = await open(request, deadline);
        deadline.clearTimeout();
        return { chunks: chunksOf(response, () => deadline.dispose(), asKubeError), close };
      } catch (error) {
        deadline.dispose();
        throw asKubeError(error);
      }
    },
    close: () => connections.close(),
    another: (other) => createTransport(config, options, other),
    opened: () => connections.opened,
    reconnect: (why) => connections.replace(why),
  };
}

async function errorOfResponse(
  response: http.IncomingMessage,
  request: KubeRequest,
  { isReplica, impersonate }: KubeClientOptions,
): Promise<KubeError> {
  const { statusCode: status = 0 } = response;
  const body = await readJson(response, request);
  const requester = { isReplica, impersonated: impersonate?.user };
  return kubeErrorFromStatus(status, body, retryAfterMsOf(response), warningsOf(response), requester);
}

/**
 * Gets the credentials for one request, and then starts the response timeout. They are not kept, because tokens and certificates rotate.
 * The time spent here counts against the timeout, unless an interactive login is possible.
 */
async function credentialsOf(
  config: KubeConnectionConfig,
  deadline: RequestDeadline,
  timeoutMs: number,
): Promise<https.RequestOptions> {
  const elapsedMs = startStopwatch();
  const options: https.RequestOptions = {};
  deadline.setTimeout('the credentials could not be obtained', config.loginMs ?? timeoutMs);
  try {
    await deadline.race(config.applyToHTTPSOptions(options));
  } catch (cause) {
    deadline.signal.throwIfAborted();
    const user = config.getCurrentUser()?.name ?? '';
    const why = messageOf(cause).trim().split('\n').at(-1) ?? '';
    const message = `the credentials of the user \`${user}\` cannot be obtained: ${why}`;
    throw new KubeError('unauthorized', message, { cause });
  }
  const spentMs = config.loginMs === undefined ? elapsedMs() : 0;
  const route = throughProxy(clusterUrlsOf(config).proxyUrl);
  deadline.setTimeout(`the API server did not answer${route}`, timeoutMs, spentMs);
  return options;
}

function pathOf(base: URL, request: KubeRequest): string {
  const query = new URLSearchParams(request.query).toString();
  return `${base.pathname.replace(/\/$/u, '')}${request.path}${query === '' ? '' : `?${query}`}`;
}

function headersOf(
  { accept = 'application/json', contentType = 'application/json' }: KubeRequest,
  body: string | undefined,
  { userAgent = 'lockwarden', impersonate }: KubeClientOptions,
): http.OutgoingHttpHeaders {
  return {
    'user-agent': userAgent,
    ...(impersonate !== undefined && impersonationHeaders(impersonate)),
    accept,
    ...(body !== undefined && { 'content-type': contentType, 'content-length': Buffer.byteLength(body) }),
  };
}

/** SOURCE: https://kubernetes.io/docs/reference/access-authn-authz/authentication/#user-impersonation */
export function impersonationHeaders(impersonation: Impersonation): http.OutgoingHttpHeaders {
  const { user, uid = '', groups, extra = {} } = impersonation;
  const headers: http.OutgoingHttpHeaders = { 'impersonate-user': user, 'impersonate-group': [...groups] };
  if (uid !== '') headers['impersonate-uid'] = uid;
  for (const [key, values] of Object.entries(extra))
    headers[`impersonate-extra-${encodeURIComponent(key)}`] = [values].flat();
  return headers;
}

/** Trims white space from the values of headers. A token file usually ends in a line feed, which is not allowed in a header. */
export function trimHeaderValues(headers: http.RequestOptions['headers']): http.OutgoingHttpHeaders {
  if (headers === undefined || Array.isArray(headers)) return {};
  return Object.fromEntries(
    Object.entries(headers).map(([key, value]) => [key, typeof value === 'string' ? value.trim() : value]),
  );
}

/**
 * Sends one HTTP request, and repeats it after a reset connection if that is safe. If `signal` aborts, the request or the body of its
 * response fails with the signal's reason.
 */
function send(
  server: URL,
  options: https.RequestOptions,
  body: string | undefined,
  signal: AbortSignal,
  attempt = 1,
): Promise<http.IncomingMessage> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const transport = server.protocol === 'http:' ? http : https;
    const request = transport.request(server.origin, options);
    let response: http.IncomingMessage | null = null;
    // Once the response has begun, destroying the request would end the body without an error.
    signal.addEventListener('abort', () => (response ?? request).destroy(signal.reason as KubeError));
    request.once('response', (incoming) => {
      // Without a listener, a connection error between two reads of the body would crash the process.
      response = incoming.on('error', () => undefined);
      resolve(response);
    });
    request.on('error', (error) => {
      const isReset = ['ECONNRESET', 'EPIPE'].includes(systemErrorCodeOf(error) ?? '');
      // The server may have closed the reused keep-alive connection. Only a GET is safe to retry on a new connection.
      const isStale = request.reusedSocket && response === null && options.method === 'GET';
      // Without a socket, nothing was sent.
      const isUnsent = request.socket === null && attempt < connectionAttemptsMax;
      if (isReset && (isStale || isUnsent))
        resolve(send(server, options, body, signal, attempt + Number(isUnsent)));
      else reject(error);
    });
    request.end(body);
  });
}

async function readResponse(response: http.IncomingMessage, request: KubeRequest): Promise<KubeResponse> {
  const body = await readJson(response, request);
  if (body === undefined)
    throw new KubeError('malformed', 'the API server answered with something that is not JSON');
  const dateMs = Date.parse(response.headers.date ?? '');
  const warnings = warningsOf(response);
  return { status: response.statusCode ?? 0, body, dateMs: Number.isNaN(dateMs) ? null : dateMs, warnings };
}

async function readJson(response: AsyncIterable<Buffer>, request: KubeRequest): Promise<unknown> {
  const { bytesMax = responseBytesMax } = request;
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response) {
    bytes += chunk.length;
    if (bytes > bytesMax)
      throw new KubeError('too-large', `the API server's answer is larger than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return parseJson(Buffer.concat(chunks, bytes).toString());
}

function warningsOf({ headersDistinct }: http.IncomingMessage): readonly string[] {
  return (headersDistinct['warning'] ?? []).flatMap(warningsIn);
}

function retryAfterMsOf({ headers }: http.IncomingMessage): number {
  const seconds = Number(headers['retry-after']);
  return Number.isFinite(seconds) ? Math.max(0, seconds) * 1000 : 0;
}

/**
 * Extracts the texts from a `Warning` header, which has the form `299 - "text"`, with quotes and backslashes escaped. A proxy may add a
 * date, and join several warnings with commas. Node decodes headers as Latin-1, but the API server sends UTF-8.
 * SOURCE: https://github.com/kubernetes/apimachinery/blob/v0.36.3/pkg/util/net/http.go (ParseWarningHeaders)
 */
function warningsIn(header: string): readonly string[] {
  const warning = /\d{3} \S+ "((?:[^"\\]|\\.)*)"(?: "[^"]*")?[\s,]*/guy;
  const found = Buffer.from(header, 'latin1').toString().matchAll(warning);
  return [...found].map(([, text = '']) => text.replaceAll(/\\(.)/gu, '$1'));
}
