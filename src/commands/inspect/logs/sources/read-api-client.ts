/** The client of the HTTPS endpoint on which a replica serves its recent rejections. Each list or watch has its own connection. */
import { Agent, request, type IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import type { Writable } from 'node:stream';
import { checkServerIdentity, connect, type ConnectionOptions, type TLSSocket } from 'node:tls';
import { parseJsonLineStream } from '../../../../api-server/json-lines.ts';
import { isObject, listAt, objectAt, textAt, type JsonObject } from '../../../../core/locks/json.ts';
import { LockwardenError, messageOf } from '../../../../runtime/errors.ts';
import { readApiRoot } from '../../../../stored/names.ts';
import type { ReplicaRef } from './replicas.ts';

export interface ReadApiEndpoint extends ReplicaRef {
  /** When the replica's process started, if that is known. */
  readonly startedMs?: number | null;
  /** The CAs (PEM) that must have signed the replica's certificate, and the host name that the certificate must have. */
  readonly ca: string;
  readonly serverName: string;
  /** The TLS connection options that reach the replica: its host and port, or the socket of a new port-forward. */
  transport(): ConnectionOptions | Promise<ConnectionOptions>;
}

export interface ReadApiQuery {
  readonly token: string;
  readonly params: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
}

/** The error for a request to a replica's read API that the replica rejected, or that did not reach it. */
export class ReadApiError extends LockwardenError {
  /** The HTTP status of the replica's response, or 0 if there was no response. */
  readonly status: number;
  readonly isTransient: boolean;

  constructor(message: string, status: number) {
    super(status === 401 || status === 403 ? 'PermissionMissing' : 'ClusterUnreachable', message);
    this.status = status;
    this.isTransient = status === 0 || status === 429 || status >= 500;
  }
}

/** LIMIT: the page size and response sizes for a replica's rejections. A record has at most 6 KiB, so a page fits. */
const pageLength = '500';
const answerBytesMax = 10 * 1024 * 1024;
const lineBytesMax = 256 * 1024;
/** LIMIT: a TLS handshake with a replica takes two round trips, in a port-forward through the API server and a kubelet. */
const handshakeTimeoutMs = 10_000;
/** LIMIT: the timeout for a response. A replica answers in milliseconds once the API server has authenticated the caller. */
const answerTimeoutMs = 15_000;
/**
 * LIMIT: a list of rejections is tried at most this many times if the connection breaks between pages. A replica closes its connections
 * when it changes its certificate, which happens days apart.
 */
const listAttemptsMax = 3;

type OnRecord = (record: JsonObject) => void;
type Get = (params: ReadApiQuery['params']) => Promise<IncomingMessage>;

/**
 * Lists the rejections that a replica remembers, newest first. All pages use one connection, because a Service may route a new connection
 * to a replica that does not know the continue token. If the connection breaks between pages, the list starts again.
 */
export async function listRejectionRecords(
  endpoint: ReadApiEndpoint,
  query: ReadApiQuery,
  onRecord: OnRecord,
): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    let next = '';
    try {
      await withConnection(endpoint, query, async (get) => {
        do {
          const page = await readJson(
            await get({ limit: pageLength, ...(next !== '' && { continue: next }) }),
          );
          listAt(page, 'items').filter(isObject).forEach(onRecord);
          next = textAt(objectAt(page, 'metadata'), 'continue');
        } while (next !== '');
      });
      return;
    } catch (error) {
      const isBroken = error instanceof ReadApiError && (error.isTransient || error.status === 410);
      if (!isBroken || next === '' || attempt === listAttemptsMax) throw error;
    }
  }
}

/** Calls `onRecord` for a replica's existing rejections and then for new ones, until the replica ends the stream. */
export function watchRejectionRecords(
  endpoint: ReadApiEndpoint,
  query: ReadApiQuery,
  onRecord: OnRecord,
  onAccepted: () => void,
): Promise<void> {
  return withConnection(endpoint, query, async (get) => {
    const response = await get({ watch: 'true' });
    onAccepted();
    for await (const event of parseJsonLineStream(response, lineBytesMax)) {
      const type = textAt(event, 'type');
      if (type === 'ERROR') throw statusError(endpoint, objectAt(event, 'object'));
      if (type === 'ADDED' || type === 'MODIFIED') onRecord(objectAt(event, 'object'));
    }
  });
}

/** Opens one verified TLS connection to a replica, and sends all requests of the callback `use` over it. */
async function withConnection(
  endpoint: ReadApiEndpoint,
  query: ReadApiQuery,
  use: (get: Get) => Promise<void>,
): Promise<void> {
  let socket: TLSSocket | undefined;
  try {
    socket = await dial(endpoint);
    const agent = singleSocketAgent(socket);
    await use(async (params) => {
      const path = `${readApiRoot}/rejections?${new URLSearchParams({ ...query.params, ...params }).toString()}`;
      const headers = { authorization: `Bearer ${query.token}`, accept: 'application/json' };
      const outgoing = request({ agent, host: endpoint.name, path, headers, signal: query.signal }).end();
      const response = await waitFor<IncomingMessage>(outgoing, 'response', answerTimeoutMs);
      if (response.statusCode === 200) return response;
      throw statusError(endpoint, await readJson(response));
    });
  } catch (error) {
    if (error instanceof LockwardenError) throw error;
    throw new ReadApiError(`${endpoint.name} cannot be read from: ${messageOf(error)}`, 0);
  } finally {
    socket?.destroy();
  }
}

async function dial(endpoint: ReadApiEndpoint): Promise<TLSSocket> {
  const { ca, serverName } = endpoint;
  const socket = connect({
    ...(await endpoint.transport()),
    ca,
    minVersion: 'TLSv1.2',
    // Omit SNI for an IP address, which SNI does not allow. The certificate is still checked against that address.
    ...(isIP(serverName) === 0 && { servername: serverName }),
    checkServerIdentity: (_host, certificate) => checkServerIdentity(serverName, certificate),
  });
  await waitFor(socket, 'secureConnect', handshakeTimeoutMs);
  return socket;
}

/** An HTTP agent that uses only the given socket. If the server closes it, the next request fails instead of reconnecting. */
function singleSocketAgent(socket: TLSSocket): Agent {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  let isUsed = false;
  agent.createConnection = (_options, done): undefined => {
    done?.(isUsed ? new Error('the connection was ended') : null, socket);
    isUsed = true;
  };
  return agent;
}

/** Waits for a stream's event, with a timeout. The error listener stays, so that a later error does not crash the process. */
function waitFor<T>(stream: Writable, event: string, timeoutMs: number): Promise<T> {
  const timer = setTimeout(() => stream.destroy(new Error(`no answer within ${timeoutMs} ms`)), timeoutMs);
  return new Promise<T>((resolve, reject) => {
    stream.once(event, resolve).on('error', reject);
    stream.once('close', () => reject(new Error('the connection was closed')));
  }).finally(() => clearTimeout(timer));
}

async function readJson(response: AsyncIterable<Buffer>): Promise<unknown> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of response) {
    chunks.push(chunk);
    length += chunk.length;
    if (length > answerBytesMax) throw new Error('the answer is too long');
  }
  return JSON.parse(Buffer.concat(chunks).toString('utf8'));
}

function statusError({ name }: ReadApiEndpoint, status: unknown): ReadApiError {
  const code = isObject(status) && typeof status['code'] === 'number' ? status['code'] : 1;
  return new ReadApiError(`${name} rejects: ${textAt(status, 'message') || 'it did not say why'}`, code);
}
