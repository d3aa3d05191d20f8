import { once } from 'node:events';
import { createServer } from 'node:http';

import { LoadBalancer } from '../../support/load-balancer.ts';

/** An API server's way to the webhook, as with Konnectivity. While it is cut, calls hang. */
export class Tunnel {
  readonly #server = createServer();
  readonly #connections = new LoadBalancer();
  #isCut = false;

  /** Resolves to the configuration that makes an API server use it. It leads only to `webhookPort`. Calls of a Service take the egress `cluster`. */
  async listen(udsName: string, webhookPort: number, egress = 'controlplane'): Promise<object> {
    this.#connections.targets = [webhookPort];
    this.#server.on('connect', (_request, caller) => {
      if (this.#isCut)
        caller
          .on('error', () => undefined)
          .once('end', () => caller.destroy())
          .resume();
      else {
        caller.write('HTTP/1.1 200 OK\r\n\r\n');
        this.#connections.accept(caller);
      }
    });
    await once(this.#server.listen(udsName), 'listening');
    const connection = { proxyProtocol: 'HTTPConnect', transport: { uds: { udsName } } };
    const egressSelections = [{ name: egress, connection }];
    return { apiVersion: 'apiserver.k8s.io/v1beta1', kind: 'EgressSelectorConfiguration', egressSelections };
  }

  cut(isCut: boolean): void {
    this.#isCut = isCut;
    if (isCut) this.#connections.hangUp();
  }

  silence(): void {
    this.#connections.silence();
  }

  close(): void {
    this.#connections.hangUp();
    this.#server.close();
  }
}
