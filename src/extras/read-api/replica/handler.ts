/**
 * The HTTP handler of the read API. All checks run before any data is read: the cheap ones (method, size, rate, path), authentication, the
 * query, then authorization.
 */
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { TokenBucket } from '../../../runtime/token-bucket.ts';
import { Authorizer, type AuthenticatedCaller } from './authorizer.ts';
import type { ReadApiDependencies } from './context.ts';
import { ContinueTokenCipher } from './continue-tokens.ts';
import { listPageOf } from './pages.ts';
import { parseReadQuery, type ReadQuery, type ReadApiResource } from './query.ts';
import { StatusError, tooManyRequestsError, unavailableError } from './status-error.ts';
import { RejectionStream } from './rejection-stream.ts';

type Resource = ReadApiResource | 'other';

/**
 * LIMIT: the costs against the rate limits. A page of locks scans all known locks. Measured: 20 ms with 100,000 locks, and 1 ms for a page
 * of 500 rejections.
 */
const costs: Readonly<Record<Resource, number>> = { rejections: 1, locks: 10, other: 1 };

/** INVARIANT: these response headers forbid caching, and keep web pages of other origins from reading a response. */
const commonHeaders = { 'Cache-Control': 'no-store', 'X-Content-Type-Options': 'nosniff' };

export class ReadApiHandler {
  readonly #context: ReadApiDependencies;
  readonly #authorizer: Authorizer;
  readonly #tokens = new ContinueTokenCipher();
  readonly #sharedRate: TokenBucket;
  readonly #connectionRates = new WeakMap<Socket, TokenBucket>();
  /** The open streams, with the name of the user who opened each. */
  readonly #streams = new Map<RejectionStream, string>();
  #closed = false;

  constructor(context: ReadApiDependencies) {
    this.#context = context;
    this.#authorizer = new Authorizer(context);
    this.#sharedRate = new TokenBucket(context.limits.allCallers);
  }

  async serve(response: ServerResponse, resource: Resource): Promise<void> {
    const [, search = ''] = (response.req.url ?? '').split(/\?(.*)/s, 2);
    // Without a listener, a connection reset after the response would crash the process.
    response.req.on('error', () => undefined);
    response.on('error', () => undefined);
    try {
      this.#checkRequest(response, resource);
      await this.#answer(response, resource, search);
    } catch (error) {
      if (!(error instanceof StatusError)) this.#context.log.error({ err: error }, 'read request failed');
      const statusError =
        error instanceof StatusError ? error : new StatusError(500, 'InternalError', 'internal error');
      if (response.headersSent) response.destroy();
      else this.#reject(response, resource, statusError);
    }
  }

  closeStreams(): void {
    this.#closed = true;
    for (const stream of this.#streams.keys()) stream.close(unavailableError);
  }

  /** Runs the cheap checks that come before authentication. */
  #checkRequest(response: ServerResponse, resource: Resource): asserts resource is ReadApiResource {
    const { limits, clock } = this.#context;
    const { headers, url = '', method, socket } = response.req;
    if (headers['transfer-encoding'] !== undefined || (headers['content-length'] ?? '0') !== '0') {
      // The body is never read, so the connection must be closed.
      response.shouldKeepAlive = false;
      throw new StatusError(413, 'RequestEntityTooLarge', 'no request has a body');
    }
    if (url.length > limits.targetLengthMax)
      throw new StatusError(414, 'RequestURITooLong', 'the path with its query is too long');
    const rate = this.#connectionRates.getOrInsertComputed(
      socket,
      () => new TokenBucket(limits.perConnection),
    );
    if (!rate.take(clock.monotonicMs(), costs[resource])) throw tooManyRequestsError;
    if (method !== 'GET') throw new StatusError(405, 'MethodNotAllowed', 'only GET is served');
    if (resource === 'other') throw new StatusError(404, 'NotFound', 'there is nothing at this path');
  }

  async #answer(response: ServerResponse, resource: ReadApiResource, search: string): Promise<void> {
    const caller = await this.#authenticate(response);
    // INVARIANT: only authenticated requests count against the shared rate limit. Otherwise anybody could exhaust it.
    if (!this.#sharedRate.take(this.#context.clock.monotonicMs(), costs[resource]))
      throw tooManyRequestsError;
    const query = parseReadQuery(resource, search);
    await this.#authorizer.authorize(caller, query);
    if (response.destroyed) return;
    if (query.verb === 'watch') return this.#watch(response, query, caller);

    const list = await listPageOf(this.#context, query, this.#tokens);
    // A client that stops reading would keep the unsent response in memory.
    response.setTimeout(this.#context.limits.stalledMs, () => response.destroy());
    this.#send(response, resource, 200, list);
  }

  /**
   * Authenticates a request. A request with several `Authorization` headers is suspicious, and is rejected. Node would silently use the
   * first.
   */
  #authenticate({ req: request }: ServerResponse): Promise<AuthenticatedCaller> {
    const headers = request.headersDistinct['authorization'] ?? [];
    return this.#authorizer.authenticate(headers.length === 1 ? headers[0] : undefined);
  }

  async #watch(
    response: ServerResponse,
    query: ReadQuery,
    { user, expiresMs }: AuthenticatedCaller,
  ): Promise<void> {
    const { limits, metrics } = this.#context;
    const own = [...this.#streams.values()].filter((name) => name === user.username).length;
    if (this.#closed) throw unavailableError;
    if (this.#streams.size >= limits.streamsMax || own >= limits.streamsPerUserMax)
      throw tooManyRequestsError;

    response.writeHead(200, { 'Content-Type': 'application/jsonl', ...commonHeaders }).flushHeaders();
    metrics.requests.inc({ resource: query.resource, code: '200' });
    const reauthorize = async () => this.#authorizer.authorize(await this.#authenticate(response), query);
    const stream = new RejectionStream(this.#context, response, { ...query, expiresMs, reauthorize });
    this.#streams.set(stream, user.username);
    metrics.streams.inc();
    try {
      await stream.run();
    } finally {
      this.#streams.delete(stream);
      metrics.streams.dec();
    }
  }

  #reject(response: ServerResponse, resource: Resource, statusError: StatusError): void {
    const { code, retryAfterSeconds } = statusError;
    if (code === 401) response.setHeader('WWW-Authenticate', 'Bearer realm="lockwarden"');
    if (code === 405) response.setHeader('Allow', 'GET');
    if (retryAfterSeconds !== null) response.setHeader('Retry-After', retryAfterSeconds);
    this.#send(response, resource, code, statusError.toStatus());
  }

  #send(response: ServerResponse, resource: Resource, code: number, content: object): void {
    const body = JSON.stringify(content);
    const headers = { 'Content-Type': 'application/json', 'Content-Length': Buffer.byteLength(body) };
    response.writeHead(code, { ...headers, ...commonHeaders }).end(body);
    this.#context.metrics.requests.inc({ resource, code: String(code) });
  }
}
