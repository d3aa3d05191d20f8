/** The connections of one client. A load balancer picks the API server of a new one, and the client reuses it as Node's agent does. */
import type { ApiNode } from './api-node.ts';
import type { Random } from './random.ts';
import type { Scheduler } from './scheduler.ts';

export interface Connection {
  readonly node: ApiNode;
  /** How often its API server had restarted when it was opened. */
  readonly restarts: number;
}

const idleMs = 60_000;

export class Connections {
  opened = 0;
  /** The most recently used one is the last. */
  #idle: (Connection & { readonly since: number })[] = [];
  readonly #scheduler: Scheduler;
  readonly #balance: () => ApiNode;

  constructor(scheduler: Scheduler, balance: () => ApiNode) {
    this.#scheduler = scheduler;
    this.#balance = balance;
  }

  take(): Connection {
    for (let idle = this.#idle.pop(); idle !== undefined; idle = this.#idle.pop())
      if (idle.restarts === idle.node.restarts && this.#scheduler.now - idle.since < idleMs) return idle;
    return this.open();
  }

  open(): Connection {
    const node = this.#balance();
    this.opened += 1;
    return { node, restarts: node.restarts };
  }

  /** Called after a complete answer. A request that was given up loses its connection. */
  keep({ node, restarts }: Connection): void {
    if (!node.isDown) this.#idle.push({ node, restarts, since: this.#scheduler.now });
  }

  closeIdle(): void {
    this.#idle = [];
  }
}

/** As kube-proxy, it picks at random. If no API server passes its health check, any may get the connection. */
export function balance(nodes: readonly ApiNode[], random: Random): ApiNode {
  const healthy = nodes.filter(({ isHealthy }) => isHealthy);
  const choices = healthy.length > 0 ? healthy : nodes;
  return choices.length === 1 ? choices[0]! : random.pick(choices);
}
