/** A relay to etcd that can hold back the events of watches. Reads and writes still work, so only the API server's cache falls behind. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import * as http2 from 'node:http2';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';

export interface EtcdRelay {
  readonly port: number;
  holdEvents(isHeld: boolean): void;
  close(): void;
}

const ignore = (): void => undefined;

/** @param folder has the control plane's certificates */
export async function startEtcdRelay(etcdUrl: string, folder: string): Promise<EtcdRelay> {
  const [ca, cert, key] = ['ca.crt', 'server.crt', 'server.key'].map((name) =>
    readFileSync(join(folder, name)),
  );
  const watches = new Set<http2.ClientHttp2Stream>();
  let isHeld = false;
  const server = http2.createSecureServer({ cert, key }).on('session', (caller) => {
    const etcd = http2.connect(etcdUrl, { ca, cert, key });
    etcd.on('error', ignore).once('close', () => caller.destroy());
    caller.on('error', ignore).once('close', () => etcd.destroy());
    caller.on('stream', (call, headers) => {
      call.on('error', ignore);
      if (etcd.closed || etcd.destroyed) return;
      const answer = relay(call, etcd.request(headers, { endStream: false }));
      if (headers[':path'] !== '/etcdserverpb.Watch/Watch') return;
      watches.add(answer.once('close', () => watches.delete(answer)));
      if (isHeld) answer.pause();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    holdEvents: (holds) => {
      isHeld = holds;
      for (const watch of watches) watch[holds ? 'pause' : 'resume']();
    },
    close: () => void server.close(),
  };
}

/** gRPC has its status in the trailers, or in the headers of an answer without a body. */
function relay(call: http2.ServerHttp2Stream, answer: http2.ClientHttp2Stream): http2.ClientHttp2Stream {
  let trailers: http2.IncomingHttpHeaders = {};
  call.pipe(answer);
  call.once('close', () => answer.close()).once('wantTrailers', () => call.sendTrailers(trailers));
  answer.once('response', (headers) => {
    const hasBody = headers['grpc-status'] === undefined;
    if (!call.destroyed) call.respond(headers, { waitForTrailers: hasBody, endStream: !hasBody });
  });
  answer.once('trailers', (given: http2.IncomingHttpHeaders) => (trailers = given));
  answer.on('data', (bytes: Buffer) => call.writable && call.write(bytes));
  return answer.once('end', () => call.end()).on('error', () => call.destroy());
}
