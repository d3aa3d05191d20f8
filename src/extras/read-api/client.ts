/** The client of the HTTPS endpoint on which a replica serves its recent rejections. Each list or watch has its own connection. */
import { Agent, request, type IncomingMessage } from 'node:http';
import type { Duplex, Writable } from 'node:stream';
import { connect, type TLSSocket } from 'node:tls';
import { networkMessageOf } from '../../kube-client/errors.ts';
import { parseJsonLines } from '../../kube-client/json-lines.ts';
import { trustOptions } from '../../kube-client/trust.ts';
import { isObject, listAt, objectAt, textAt, type JsonObject } from '../../general/json.ts';
import { LockwardenError } from '../../runtime/errors.ts';
import { readApiRoot } from '../../webhook/replica/names.ts';

type Params = Readonly<Record<string, string>>;

export interface ReadApiEndpoint {
  readonly name: string;
  /** The CAs (PEM) that must have signed the replica's certificate, and the host name that it must have. */
  readonly ca: string;
  readonly serverName: string;
  /** Opens a TCP connection or a port-forward. */
  transport(signal: AbortSignal): Promise<Duplex>;
}

export interface ReadApiQuery {
  readonly token: string;
  readonly params: Params;
  readonly signal: AbortSignal;
  readonly onRecord: (record: JsonObject) => void;
  /** Called if a list says that the replica checks only Leases. */
  readonly onLeasesOnly?: () => void;
  /** Gets the summary's violations, if a list has them. */
  readonly onSaved?: (saved: readonly unknown[]) => void;
}

export class ReadApiError extends LockwardenError {
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number;
  readonly isTransient: boolean;

  constructor(message: string, status: number) {
    super(status === 401 || status === 403 ? 'PermissionMissing' : 'ClusterUnreachable', message);
    this.status = status;
    this.isTransient = status === 0 || status === 429 || status >= 500;
  }
}

/** LIMIT: a record has at most 6 KiB, so a page fits. */
const pageLength = '500';
const answerBytesMax = 10 * 1024 * 1024;
const lineBytesMax = 256 * 1024;
/** LIMIT: a handshake takes two round trips, in a port-forward through the API server and a kubelet. */
const handshakeTimeoutMs = 10_000;
/** LIMIT: a replica answers in milliseconds once the API server has authenticated the caller. */
const answerTimeoutMs = 15_000;
/** LIMIT: a replica closes its connections when it changes its certificate, which happens days apart. */
const listAttemptsMax = 3;

/**
 * Lists a replica's rejections, newest first. All pages use one connection, because a Service may route a new one to a replica that does
 * not know the continue token. If it breaks between pages, the list starts again.
 */
export async function listRejections(endpoint: ReadApiEndpoint, query: ReadApiQuery): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    let next = '';
    try {
      await withConnection(endpoint, query, async (get) => {
        do {
          const page = await readJson(
            await get({ limit: pageLength, ...(next !== '' && { continue: next }) }),
          );
          listAt(page, 'items').filter(isObject).forEach(query.onRecord);
          query.onSaved?.(listAt(page, 'saved'));
          if (listAt(page, 'excludedKinds').length > 0) query.onLeasesOnly?.();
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

/** Reports the existing rejections and then new ones, until the replica ends the stream. */
export function watchRejections(
  endpoint: ReadApiEndpoint,
  query: ReadApiQuery,
  onAccepted: () => void,
): Promise<void> {
  return withConnection(endpoint, query, async (get) => {
    const response = await get({ watch: 'true' });
    onAccepted();
    for await (const event of parseJsonLines(response, lineBytesMax)) {
      const type = textAt(event, 'type');
      if (type === 'ERROR') throw statusError(endpoint, objectAt(event, 'object'));
      if (type === 'ADDED' || type === 'MODIFIED') query.onRecord(objectAt(event, 'object'));
    }
  });
}

async function withConnection(
  endpoint: ReadApiEndpoint,
  { token, params, signal }: ReadApiQuery,
  use: (get: (more: Params) => Promise<IncomingMessage>) => Promise<void>,
): Promise<void> {
  const { name, ca, serverName } = endpoint;
  let socket: TLSSocket | undefined;
  try {
    const plain = await endpoint.transport(
      AbortSignal.any([signal, AbortSignal.timeout(handshakeTimeoutMs)]),
    );
    socket = connect(trustOptions({ socket: plain, ca }, serverName));
    await waitFor(socket, 'secureConnect', handshakeTimeoutMs);
    const agent = singleSocketAgent(socket);
    const headers = { authorization: `Bearer ${token}`, accept: 'application/json' };
    await use(async (more) => {
      const path = `${readApiRoot}/rejections?${new URLSearchParams({ ...params, ...more }).toString()}`;
      const outgoing = request({ agent, host: name, path, headers, signal }).end();
      const response = await waitFor<IncomingMessage>(outgoing, 'response', answerTimeoutMs);
      if (response.statusCode === 200) return response;
      throw statusError(endpoint, await readJson(response));
    });
  } catch (error) {
    if (error instanceof LockwardenError) throw error;
    throw new ReadApiError(`${name} cannot be read from: ${networkMessageOf(error)}`, 0);
  } finally {
    socket?.destroy();
  }
}

/** An HTTP agent that uses only this socket. If the server closes the socket, the next request fails instead of reconnecting. */
function singleSocketAgent(socket: TLSSocket): Agent {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  let isUsed = false;
  agent.createConnection = (_options, done): undefined => {
    done?.(isUsed ? new Error('the connection was ended') : null, socket);
    isUsed = true;
  };
  return agent;
}

/**
 * Waits for an event of a stream, and destroys the stream after the timeout. Unlike `events.once`, this keeps its error listener, so that a
 * later error does not crash the process.
 */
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
  return JSON.parse(Buffer.concat(chunks).toString());
}

function statusError({ name }: ReadApiEndpoint, status: unknown): ReadApiError {
  const code = isObject(status) && typeof status['code'] === 'number' ? status['code'] : 1;
  return new ReadApiError(`${name} rejects: ${textAt(status, 'message') || 'it did not say why'}`, code);
}
