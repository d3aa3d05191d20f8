/** Several lockwarden processes behind one address, as with a Deployment and a Service. */
import { setTimeout as sleep } from 'node:timers/promises';

import type { KubeClient } from '../../../src/kube-client/client.ts';
import { objectAt, textAt } from '../../../src/general/json.ts';
import { freePorts } from '../../../src/sandbox/free-port.ts';
import { failureOf } from '../../support/kube-client/cluster.ts';
import { Balancer } from './balancer.ts';
import { createOwnNamespace, ownNamespace } from './requests.ts';
import { ownProgram, startServe, type ServeProcess } from './serve-process.ts';

export { createOwnNamespace, ownNamespace };

export interface Replica {
  readonly name: string;
  /** The webhook's port. */
  readonly port: number;
  readonly process: ServeProcess;
}

export interface ReplicaSetOptions {
  readonly kubeconfig: string;
  readonly client: KubeClient;
  /** Further flags of every replica. */
  readonly args?: readonly string[];
  /** Whether to create lockwarden's namespace. Default: true. */
  readonly withNamespace?: boolean;
  /** How long a readiness probe waits for its answer. */
  readonly probeTimeoutMs?: number;
}

/**
 * LIMIT: a leader's writes time out with its lease, and beside other tests the API server takes seconds to compile the webhook's
 * conditions. The default of 15 s would delay every test that replaces its replicas.
 */
export const ownLeaseMs = 7_000;

export const electionFlags = (leaseMs: number): readonly string[] => [
  '--leader-elect',
  `--leader-elect-lease-duration=${leaseMs}ms`,
  `--leader-elect-renew-deadline=${leaseMs - 1_000}ms`,
  '--leader-elect-retry-period=400ms',
];

/** For trials that replace many leaders. */
export const quickElection = electionFlags(3_000);

/**
 * LIMIT: how long an API server on a busy machine takes to notice a closed connection. Calls that it sends on the connection
 * until then are lost.
 */
const hangUpMs = 500;

export class ReplicaSet {
  readonly balancer: Balancer;
  readonly #options: ReplicaSetOptions;
  readonly #replicas = new Map<string, Replica>();
  /** All replicas that were ever started, for their logs. */
  readonly history: Replica[] = [];
  #count = 0;

  private constructor(balancer: Balancer, options: ReplicaSetOptions) {
    this.balancer = balancer;
    this.#options = options;
  }

  static async create(options: ReplicaSetOptions): Promise<ReplicaSet> {
    if (options.withNamespace !== false) await failureOf(createOwnNamespace(options.client));
    return new ReplicaSet(await Balancer.start(options.probeTimeoutMs), options);
  }

  get replicas(): readonly Replica[] {
    return [...this.#replicas.values()];
  }

  /** Starts `count` more replicas in parallel, without waiting until they are ready. */
  async start(count: number, program = ownProgram): Promise<readonly Replica[]> {
    return Promise.all(Array.from({ length: count }, () => this.#startOne(program)));
  }

  /** Resolves once every replica gets connections. */
  async untilReady(): Promise<void> {
    for (const { name, process } of this.replicas) {
      // The balancer probes on its own schedule.
      do await process.untilReady().then(() => sleep(10));
      while (!this.balancer.isReady(name));
    }
  }

  /** The replica that the election's Lease names, or null. */
  async leader(): Promise<Replica | null> {
    const path = `/apis/coordination.k8s.io/v1/namespaces/${ownNamespace}/leases/lockwarden`;
    const failure = await failureOf(this.#options.client.request({ method: 'GET', path }));
    if (failure !== null) return null;
    const { body } = await this.#options.client.request({ method: 'GET', path });
    const holder = textAt(objectAt(body, 'spec'), 'holderIdentity');
    return this.replicas.find(({ name }) => holder.startsWith(name)) ?? null;
  }

  /** Sends SIGKILL, and waits until the replica's clients have noticed. */
  async kill(name: string): Promise<void> {
    const { process } = this.#take(name);
    this.balancer.remove(name);
    await process.kill();
    while (this.balancer.connectionsTo(name) > 0) await sleep(10);
    await sleep(hangUpMs);
  }

  /** Sends SIGTERM, and resolves to the exit code. */
  async end(name: string): Promise<number | null> {
    const { process } = this.#take(name);
    process.signal('SIGTERM');
    const { code } = await process.exit;
    this.balancer.remove(name);
    return code;
  }

  async close(): Promise<void> {
    await Promise.all(this.replicas.map(({ process }) => process.kill()));
    await this.balancer.close();
  }

  #take(name: string): Replica {
    const replica = this.#replicas.get(name);
    if (replica === undefined) throw new Error(`there is no replica ${name}`);
    this.#replicas.delete(name);
    return replica;
  }

  async #startOne(program: string): Promise<Replica> {
    this.#count += 1;
    const name = `replica-${this.#count}`;
    const [port = 0, healthPort = 0] = await freePorts(2);
    const process = startServe({
      kubeconfig: this.#options.kubeconfig,
      program,
      args: [
        `--port=${port}`,
        `--health-port=${healthPort}`,
        '--bind-address=127.0.0.1',
        `--webhook-url=https://127.0.0.1:${this.balancer.port}`,
        `--namespace=${ownNamespace}`,
        `--replica-name=${name}`,
        ...electionFlags(ownLeaseMs),
        ...(this.#options.args ?? []),
      ],
    });
    const replica = { name, port, process };
    this.#replicas.set(name, replica);
    this.history.push(replica);
    // Otherwise a crash would show only as a timeout in a later step. Tests end replicas with SIGTERM (code 0) or SIGKILL.
    void process.exit.then(({ code, signal }) => {
      if (code !== 0 && signal !== 'SIGKILL')
        console.error(`${name} exited (${String(code ?? signal)}):\n${process.output.slice(-4_000)}`);
    });
    this.balancer.add({ name, port, healthPort });
    return replica;
  }
}
