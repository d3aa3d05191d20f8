/** A minimal kubelet that serves only a pod's log, for `kubectl logs` and `lockwarden review --cluster` in the demo. */
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { textAt } from '../general/json.ts';
import { loopbackAddress } from './free-port.ts';

interface Kubelet extends Disposable {
  readonly port: number;
}

/** A file of JSON lines, and the byte offset at which this pod's lines begin. */
interface PodLogFile {
  readonly file: string;
  readonly start: number;
}

/** LIMIT: users do not notice this delay. */
const followEveryMs = 200;

/** Starts the kubelet on a free loopback port. Clients need a certificate of the control plane's CA in `folder`. */
export async function startKubelet(folder: string, podLog: () => PodLogFile): Promise<Kubelet> {
  const read = (name: string) => readFile(join(folder, name));
  const [ca, cert, key] = await Promise.all([read('ca.crt'), read('server.crt'), read('server.key')]);
  const server = createServer({ ca, cert, key, requestCert: true }, (request, response) => {
    const [path = '', search] = (request.url ?? '').split('?', 2);
    const query = new URLSearchParams(search);
    if (!path.startsWith('/containerLogs/')) response.writeHead(404).end('this node serves only logs');
    else if (query.get('previous') === 'true') response.writeHead(400).end('the container has not restarted');
    else {
      response.flushHeaders();
      // This fails when the client disconnects, and then there is nobody to tell.
      pipeline(
        streamPodLog(podLog(), query, () => response.destroyed),
        response,
      ).catch(() => undefined);
    }
  });
  await once(server.listen(0, loopbackAddress), 'listening');
  const { port } = server.address() as AddressInfo;
  return { port, [Symbol.dispose]: () => server.close().closeAllConnections() };
}

/**
 * Yields a pod's log, filtered and followed as `query` asks.
 * SOURCE: the query has the fields of PodLogOptions, https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/pod-v1/
 */
export async function* streamPodLog(
  { file, start }: PodLogFile,
  query: URLSearchParams,
  isClosed: () => boolean,
): AsyncGenerator<Buffer> {
  const sinceMs = sinceMsOf(query);
  const shown = (line: string): string => {
    const time = textAt(JSON.parse(line), 'time');
    if (Date.parse(time) < sinceMs) return '';
    return query.get('timestamps') === 'true' ? `${time} ${line}\n` : `${line}\n`;
  };
  let bytesLeft = Number(query.get('limitBytes') ?? Infinity);
  let linesMax = Number(query.get('tailLines') ?? Infinity);
  while (!isClosed()) {
    const added = await buffer(createReadStream(file, { start }));
    const whole = added.subarray(0, added.lastIndexOf('\n') + 1);
    start += whole.length;
    const lines = whole.toString().split('\n').slice(0, -1);
    const last = lines.slice(Math.max(0, lines.length - linesMax));
    const chunk = Buffer.from(last.map(shown).join('')).subarray(0, bytesLeft);
    bytesLeft -= chunk.length;
    if (chunk.length > 0) yield chunk;
    if (query.get('follow') !== 'true' || bytesLeft === 0) return;
    // `tailLines` limits only the lines that were there at the start.
    linesMax = Infinity;
    await sleep(followEveryMs);
  }
}

function sinceMsOf(query: URLSearchParams): number {
  const time = query.get('sinceTime');
  const seconds = query.get('sinceSeconds');
  if (time !== null) return Date.parse(time);
  return seconds === null ? 0 : Date.now() - Number(seconds) * 1_000;
}
