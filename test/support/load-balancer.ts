/** A TCP load balancer on the loopback address. It forwards bytes unchanged; `FaultyProxy` loses or delays them. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';

const host = '127.0.0.1';

/** New connections go to the targets in turn. Open ones stay where they are, as with kube-proxy. */
export class LoadBalancer {
  /** The ports for new connections. */
  targets: readonly number[] = [];
  readonly #server: Server;
  /** The port to which each caller is connected, or null while it has none. */
  readonly #callers = new Map<Duplex, number | null>();
  #turn = 0;
  #received = 0;

  constructor({ allowHalfOpen = false } = {}) {
    this.#server = createServer({ allowHalfOpen, noDelay: true }, (caller) => this.accept(caller));
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** The bytes that the targets have sent so far, including TLS overhead. */
  get received(): number {
    return this.#received;
  }

  /** Resolves to its port. */
  async listen(): Promise<number> {
    await once(this.#server.listen(0, host), 'listening');
    return this.port;
  }

  /** Takes over a connection, which may have arrived at another server. */
  accept(caller: Duplex): void {
    this.#callers.set(caller, null);
    caller.once('close', () => this.#callers.delete(caller)).on('error', () => caller.destroy());
    this.route(caller);
  }

  /** Closes the open connections, except those to the port `spared`. New connections still work. */
  hangUp(spared?: number): void {
    for (const [caller, port] of this.#callers) if (port !== spared) caller.destroy();
  }

  /** Makes the open connections drop what their callers send, as a lost node does. New connections still work. */
  silence(): void {
    for (const caller of this.#callers.keys())
      caller
        .unpipe()
        .once('end', () => caller.destroy())
        .resume();
  }

  async close(): Promise<void> {
    this.hangUp();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  protected route(caller: Duplex): void {
    const port = this.inTurn(this.targets)[0]!;
    this.#callers.set(caller, port);
    this.join(caller, connect({ host, port, noDelay: true }));
  }

  /** Rotates the choices by one more place with each call. */
  protected inTurn<T>(choices: readonly T[]): readonly T[] {
    this.#turn += 1;
    return choices.map((_, index) => choices[(index + this.#turn) % choices.length]!);
  }

  /** Pipes both sockets together. An end of file is forwarded as such, and a reset as a close. */
  protected join(caller: Duplex, target: Socket): void {
    caller.pipe(target).pipe(caller);
    target.on('data', (bytes: Buffer) => (this.#received += bytes.length));
    for (const event of ['error', 'close']) {
      caller.on(event, () => target.destroy());
      target.on(event, () => caller.destroy());
    }
  }
}
