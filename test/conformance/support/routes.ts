/** The network around several API servers, on loopback: their load balancer, and the tunnel from one of them to the webhook. */
import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { connect, createServer, type AddressInfo, type Server } from 'node:net';
import type { Duplex } from 'node:stream';

/** Forwards connections to ports, and remembers where each leads. */
class Route {
  readonly #open = new Map<Duplex, number>();
  protected server: Server | null = null;

  protected forward(caller: Duplex, port: number): void {
    const target = connect({ host: '127.0.0.1', port, noDelay: true });
    this.#open.set(caller, port);
    caller.pipe(target).pipe(caller);
    for (const socket of [caller, target])
      socket
        .on('error', () => undefined)
        .once('close', () => {
          this.#open.delete(caller);
          caller.destroy();
          target.destroy();
        });
  }

  /** Closes the open connections, except those to `spared`. */
  hangUp(spared?: number): void {
    for (const [caller, port] of this.#open) if (port !== spared) caller.destroy();
  }

  close(): void {
    this.hangUp();
    this.server?.close();
  }
}

/** New connections go to the targets in turn. Open ones stay where they are, as with kube-proxy. */
export class LoadBalancer extends Route {
  targets: readonly number[] = [];
  #turn = 0;

  /** Resolves to its port. */
  async listen(): Promise<number> {
    this.server = createServer({ noDelay: true }, (caller) => {
      this.#turn += 1;
      this.forward(caller, this.targets[this.#turn % this.targets.length]!);
    });
    await once(this.server.listen(0, '127.0.0.1'), 'listening');
    return (this.server.address() as AddressInfo).port;
  }
}

/** An API server's way to the webhook, as with Konnectivity. While it is cut, calls hang. */
export class Tunnel extends Route {
  #isCut = false;

  /** Resolves to the configuration that makes an API server use it. It leads only to `webhookPort`. */
  async listen(udsName: string, webhookPort: number): Promise<object> {
    this.server = createHttpServer().on('connect', (_request, caller) => {
      if (this.#isCut)
        caller
          .on('error', () => undefined)
          .once('end', () => caller.destroy())
          .resume();
      else {
        caller.write('HTTP/1.1 200 OK\r\n\r\n');
        this.forward(caller, webhookPort);
      }
    });
    await once(this.server.listen(udsName), 'listening');
    const connection = { proxyProtocol: 'HTTPConnect', transport: { uds: { udsName } } };
    const egressSelections = [{ name: 'controlplane', connection }];
    return { apiVersion: 'apiserver.k8s.io/v1beta1', kind: 'EgressSelectorConfiguration', egressSelections };
  }

  cut(isCut: boolean): void {
    this.#isCut = isCut;
    if (isCut) this.hangUp();
  }
}
