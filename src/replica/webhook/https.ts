/**
 * The HTTPS listener: TLS, connections, and how to shut down without failing a caller.
 *
 * Most failed calls to a webhook come from connections, not certificates. An API server sends its next review on an idle connection at any
 * moment, and does not repeat it when the connection turns out to be closed. So a connection is only ever closed by an answer that says so
 * (`Connection: close`): at the end of the process, and after a new certificate, because a busy connection would otherwise keep the old
 * certificate for ever. `server.close()` closes idle connections that callers may be about to use, and `closeIdleConnections()` on a live
 * server failed 18 % of all calls.
 */
import { X509Certificate } from 'node:crypto';
import { STATUS_CODES, type RequestListener, type ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { LockwardenError, messageOf, systemErrorCodeOf } from '../../runtime/errors.ts';
import { limitConnections, remoteAddressAndPortOf } from './connection-limit.ts';
import type { ConnectionLimits } from './limits.ts';
import { listenOn } from './listen.ts';
import type { WebhookMetrics } from '../metrics/metrics.ts';
import type { Readiness } from './readiness.ts';
import { errorResponse } from '../../enforcement/judge/response.ts';

/** The served certificate: the chain (leaf first) and the leaf's private key, both PEM. */
export interface ServedCertificate {
  readonly certPem: string;
  readonly keyPem: string;
}

export interface HttpsOptions {
  readonly handler: RequestListener;
  readonly limits: ConnectionLimits;
  readonly metrics: WebhookMetrics;
  /** Receives the `serving` condition. Omit it if readiness does not depend on this listener. */
  readonly readiness?: Pick<Readiness, 'set'>;
  /** Builds the response body if no HTTP request could be parsed. Default: an AdmissionReview. */
  readonly errorBody?: (httpStatus: number, message: string) => object;
  /** The flag that sets the port, for error messages. Default: `--port`. */
  readonly flag?: '--port' | '--read-port';
  /** The CAs, as PEM, of which callers must show a certificate. Default: callers need none. */
  readonly clientCaPem?: string;
  /** Called with OpenSSL's code if a caller's certificate is missing or not accepted. */
  readonly onUnauthenticated?: (code: string) => void;
}

export interface DrainTimes {
  /** The minimum time to keep accepting. Callers open new connections until this replica is removed from the Endpoints. */
  readonly settleMs: number;
  /** How long to wait for the last caller; remaining connections are then closed. API servers keep idle connections for 90 s. */
  readonly graceMs: number;
}

/** An HTTPS server whose certificate can be replaced. It rejects all connections until the first `reload`. */
export class HttpsListener {
  readonly #options: HttpsOptions;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  /**
   * The connections that use the current certificate, each with its pending response (the latest, if requests are pipelined). Do not use a
   * Set of responses. A small Set that changes on each request is often reallocated, and the old copies keep responses alive into the old
   * generation. That was a sixth of all allocated memory, and caused most major collections.
   */
  readonly #current = new Map<Socket, ServerResponse | null>();
  /** SHA-256 of the leaf that is served now; null: there is none, and new connections are turned away. */
  #served: string | null = null;
  #tls: SecureContextOptions = {};
  #clientCaPem: string | undefined;
  /** The connections that were open when the client CAs last changed. Some may not have finished their handshake. */
  #peersOfOldCas = new Set<string>();
  readonly #closed = Promise.withResolvers<unknown>();
  /** `settling` and `emptying` are the two phases of a drain: before and after `settleMs`. */
  #phase: 'serving' | 'settling' | 'emptying' = 'serving';

  constructor(options: HttpsOptions) {
    const { connectionsMax, ...timeouts } = options.limits;
    const server = createServer({
      ...timeouts,
      requestCert: options.clientCaPem !== undefined,
      rejectUnauthorized: true,
    });
    this.#clientCaPem = options.clientCaPem;
    this.#options = options;
    this.#server = server;
    limitConnections(server, connectionsMax, () => options.metrics.connectionsRefused.inc());
    this.#trackConnections();
    server.on('request', options.handler);
    handleProtocolErrors(server, options);
  }

  /** @throws LockwardenError `ListenFailed` */
  async listen(port: number, host: string): Promise<number> {
    const actual = await listenOn(this.#server, port, host, this.#options.flag ?? '--port');
    this.#options.readiness?.set('serving', true);
    return actual;
  }

  /**
   * Serves another certificate from the next handshake on; connections made before are closed with their next answer.
   * @throws LockwardenError `CertificateInvalid`; the previous certificate stays in use
   */
  reload(certificate: ServedCertificate): void {
    this.#tls = tlsOptions(certificate);
    this.#server.setSecureContext({ ...this.#tls, ca: this.#clientCaPem });
    this.#served = new X509Certificate(certificate.certPem).fingerprint256;
    this.#retireConnections();
  }

  /** Replaces `clientCaPem` from the next handshake on. Connections made before are closed with their next answer. */
  trustClients(caPem: string): void {
    this.#server.setSecureContext({ ...this.#tls, ca: caPem });
    this.#clientCaPem = caPem;
    this.#peersOfOldCas = new Set([...this.#sockets].map(remoteAddressAndPortOf));
    this.#retireConnections();
  }

  /**
   * Closes every new connection before its handshake, until the next `reload`. Used when no certificate may be served. For an API server,
   * this fails the call just as an expired certificate would, and without delay.
   */
  withhold(): void {
    this.#served = null;
    this.#retireConnections();
  }

  /**
   * Becomes unready, goes on accepting and answering, closes each connection with its next answer, and resolves when
   * none is left or the grace period is over. A second call ends at once.
   */
  async drain({ settleMs, graceMs }: DrainTimes): Promise<void> {
    this.#options.readiness?.set('serving', false, 'draining');
    this.#retireConnections();
    if (this.#phase === 'serving') this.#phase = 'settling';
    else this.#closeNow();
    const settle = setTimeout(() => this.#closeWhenEmpty(), settleMs);
    const grace = setTimeout(() => this.#closeNow(), graceMs);
    await this.#closed.promise;
    clearTimeout(settle);
    clearTimeout(grace);
  }

  #trackConnections(): void {
    this.#server.on('connection', (socket: Socket) => {
      if (this.#served === null) socket.destroy();
      this.#sockets.add(socket);
      socket.once('close', () => {
        this.#sockets.delete(socket);
        if (this.#phase === 'emptying') this.#closeWhenEmpty();
      });
    });
    this.#server.on('secureConnection', (socket) => {
      // A connection gets its certificate when it is accepted, and a reload may happen during the handshake.
      if (this.#phase !== 'serving' || socket.getX509Certificate()?.fingerprint256 !== this.#served) return;
      if (this.#peersOfOldCas.delete(remoteAddressAndPortOf(socket))) return;
      this.#current.set(socket, null);
      socket.once('close', () => this.#current.delete(socket));
    });
    this.#server.on('request', ({ socket }, response) => {
      if (this.#current.has(socket)) this.#current.set(socket, response);
      else response.shouldKeepAlive = false;
      response.on('close', () => {
        if (this.#current.get(socket) === response) this.#current.set(socket, null);
      });
    });
  }

  /** Closes each existing connection with its next answer, or after its pending answers if requests are pipelined. */
  #retireConnections(): void {
    for (const response of this.#current.values()) if (response !== null) response.shouldKeepAlive = false;
    this.#current.clear();
  }

  #closeNow(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#closeWhenEmpty();
  }

  #closeWhenEmpty(): void {
    this.#phase = 'emptying';
    if (this.#sockets.size === 0) this.#server.close(this.#closed.resolve);
  }
}

/**
 * Builds and validates the complete TLS options, because `setSecureContext` resets omitted options (such as the
 * minimum version) and accepts a context without a certificate, which fails every handshake.
 *
 * @throws LockwardenError `CertificateInvalid` when chain and key cannot be read or do not belong together
 */
function tlsOptions(certificate: ServedCertificate): SecureContextOptions {
  const options: SecureContextOptions = {
    cert: certificate.certPem,
    key: certificate.keyPem,
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.3',
  };
  try {
    if (certificate.certPem === '' || certificate.keyPem === '') throw new Error('it is empty');
    createSecureContext(options);
  } catch (error) {
    const why = messageOf(error);
    const message = `the serving certificate cannot be used: ${why}; check that chain and key are PEM and belong together`;
    throw new LockwardenError('CertificateInvalid', message, { cause: error });
  }
  return options;
}

/** Answers input for which node:http emits no `request`, and counts failed handshakes. */
function handleProtocolErrors(server: Server, { metrics, errorBody, onUnauthenticated }: HttpsOptions): void {
  const reject = (socket: Duplex, status: number, message: string): void => {
    const body = JSON.stringify(errorBody?.(status, message) ?? errorResponse('', status, message));
    const head = [
      `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}`,
      'Content-Type: application/json',
      `Content-Length: ${Buffer.byteLength(body)}`,
      'Connection: close',
    ];
    socket.on('error', () => undefined).end(`${head.join('\r\n')}\r\n\r\n${body}`, () => socket.destroy());
  };
  const established = new WeakSet<Duplex>();
  server.on('secureConnection', (socket) => established.add(socket));
  server.on('clientError', (error, socket: Duplex) => {
    // Failed handshakes also emit this event, and no response can be written to them.
    if (established.has(socket)) metrics.malformed.inc({ cause: 'http' });
    if (!established.has(socket) || systemErrorCodeOf(error) === 'ECONNRESET' || !socket.writable)
      socket.destroy();
    else
      reject(socket, httpStatusFor(systemErrorCodeOf(error)), 'this is not an HTTP request that can be read');
  });
  server.on('connect', (_request, socket) => {
    metrics.malformed.inc({ cause: 'method' });
    reject(socket, 405, errorBody === undefined ? 'reviews are sent with POST' : 'only GET is served');
  });
  server.on('checkExpectation', (request, response) => server.emit('request', request, response));
  server.on('tlsClientError', (error, socket) => {
    metrics.handshakeFailures.inc();
    // Node sets `authorizationError` to a code, although its type says Error.
    const rejection: unknown = socket.authorizationError;
    const code = systemErrorCodeOf(error);
    if (typeof rejection === 'string') onUnauthenticated?.(rejection);
    else if (code === 'ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE') onUnauthenticated?.(code);
  });
}

function httpStatusFor(code: string | null): number {
  if (code === 'HPE_HEADER_OVERFLOW') return 431;
  return code === 'ERR_HTTP_REQUEST_TIMEOUT' ? 408 : 400;
}
