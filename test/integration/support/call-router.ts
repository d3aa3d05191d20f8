/** Sends each call of the API server to any replica, as Kubernetes 1.37 may. A `Balancer` can only route whole connections. */
import { once } from 'node:events';
import { Agent, createServer, request } from 'node:https';
import type { AddressInfo } from 'node:net';

import type { KubeClient } from '../../../src/kube-client/client.ts';
import { textAt } from '../../../src/general/json.ts';
import { ownNamespace, type ReplicaSet } from './replica-set.ts';

const host = '127.0.0.1';

export interface CallRouter {
  /** The number of calls that each replica has got. */
  readonly calls: readonly number[];
  close(): void;
}

/** Takes the place of the replicas behind their balancer, with their certificate. Each call goes to a random one. */
export async function routeEachCall(
  { replicas, balancer }: ReplicaSet,
  client: KubeClient,
): Promise<CallRouter> {
  const path = `/api/v1/namespaces/${ownNamespace}/secrets/lockwarden-certs`;
  const { body } = await client.request({ method: 'GET', path });
  const pem = (key: string): Buffer => Buffer.from(textAt(body, 'data', key), 'base64');
  const agent = new Agent({ keepAlive: true, ca: pem('ca.crt') });
  const calls = replicas.map(() => 0);
  const server = createServer(
    { cert: pem('tls.crt'), key: pem('tls.key'), keepAliveTimeout: 0 },
    (call, response) => {
      const index = Math.floor(Math.random() * replicas.length);
      calls[index] = calls[index]! + 1;
      const forwarded = request({
        host,
        port: replicas[index]!.port,
        agent,
        method: call.method,
        path: call.url,
        headers: call.headers,
      });
      forwarded.on('response', (answer) =>
        answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
      );
      call.pipe(forwarded.on('error', () => response.destroy()));
    },
  );
  await once(server.listen(0, host), 'listening');
  balancer.divert((server.address() as AddressInfo).port);
  return {
    calls,
    close: () => {
      server.close().closeAllConnections();
      agent.destroy();
    },
  };
}
