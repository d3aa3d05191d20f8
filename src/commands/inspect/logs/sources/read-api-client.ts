/** The client of the read API. Each list or watch uses its own connection. */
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
  /** The CAs to trust, and the name that the certificate must have. */
  readonly ca: string;
  readonly serverName: string;
  /** Returns the host and port, or opens a tunnel. */
  transport(): ConnectionOptions | Promise<ConnectionOptions>;
}

export interface ReadApiQuery {
  readonly token: string;
  readonly params: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
}

/** A replica rejected the request or was unreachable. */
export class ReadApiError extends LockwardenError {
  /** The HTTP status, or 0 if there was no answer. */
  readonly status: number;
  readonly isTransient: boolean;

  constructor(message: string, status: number) {
    super(status === 401 || status === 403 ? 'PermissionMissing' : 'ClusterUnreachable', message);
    this.status = status;
    this.isTransient = status === 0 || status === 429 || status >= 500;
  }
}

/** LIMIT: a record has at most 6 KiB, and a page has 500 records. */
const pageLength = '500';
const answerBytesMax = 10 * 1024 * 1024;
const lineBytesMax = 256 * 1024;
/** LIMIT: a handshake is two round trips; a port-forward adds the API server and a kubelet. */
const handshakeTimeoutMs = 10_000;
/** LIMIT: a replica answers within milliseconds once the API server has authenticated the caller. */
const answerTimeoutMs = 15_000;
/** LIMIT: a replica closes connections when it changes its certificate, which happens days apart. */
const listAttemptsMax = 3;

type OnRecord = (record: JsonObject) => void;
type Get = (params: ReadApiQuery['params']) => Promise<IncomingMessage>;

/**
 * Lists the records of a replica, newest first. All pages use one connection, because a Service may route a new one to a replica that does
 * not know the continue token. If the connection breaks between pages, the list starts again.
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

/** Receives existing and then new records until the replica ends the stream. */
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

/** Opens one verified connection for all requests that `use` makes. */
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
    // SNI does not allow IP addresses, but the certificate is still checked against them.
    ...(isIP(serverName) === 0 && { servername: serverName }),
    checkServerIdentity: (_host, certificate) => checkServerIdentity(serverName, certificate),
  });
  await waitFor(socket, 'secureConnect', handshakeTimeoutMs);
  return socket;
}

/** An agent asks for a second connection only if the server has closed the first. That fails the request. */
function singleSocketAgent(socket: TLSSocket): Agent {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  let isUsed = false;
  agent.createConnection = (_options, done): undefined => {
    done?.(isUsed ? new Error('the connection was ended') : null, socket);
    isUsed = true;
  };
  return agent;
}

/** The error listener stays, so that a later error does not crash the process. */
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
