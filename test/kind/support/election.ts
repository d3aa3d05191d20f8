/** An election among the pods of a Deployment. Who leads is read from their logs, because a lock cannot show two leaders. */
import { expect, vi } from 'vitest';
import { listAt, textAt } from '../../../src/general/json.ts';
import type { KindCluster } from './cluster.ts';

/** LIMIT: a cluster on two cores is about ten times slower than an idle machine. */
const polling = { timeout: 120_000, interval: 500 };
/** The event of test/programs/client-go, and client-go's own line. All these programs exit when they stop leading. */
const leading = /started-leading|successfully acquired lease/i;

/** One run of a candidate. After a restart, it has another container. */
export interface Candidate {
  readonly pod: string;
  readonly node: string;
  readonly container: string;
}

export class Election {
  readonly #cluster: KindCluster;
  readonly namespace: string;
  /** Of the Lease, and of the Deployment. */
  readonly name: string;

  constructor(cluster: KindCluster, namespace: string, name: string) {
    this.#cluster = cluster;
    this.namespace = namespace;
    this.name = name;
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return this.#cluster.kubectl('-n', this.namespace, ...args);
  }

  async running(): Promise<readonly Candidate[]> {
    const path = `/api/v1/namespaces/${this.namespace}/pods`;
    const query = { labelSelector: `app=${this.name}` };
    const { body } = await this.#cluster.client.request({ method: 'GET', path, query });
    return listAt(body, 'items').flatMap((pod) =>
      listAt(pod, 'status', 'containerStatuses')
        .filter((status) => textAt(status, 'state', 'running', 'startedAt') !== '')
        .map((status) => ({
          pod: textAt(pod, 'metadata', 'name'),
          node: textAt(pod, 'spec', 'nodeName'),
          container: textAt(status, 'containerID').replace('containerd://', ''),
        })),
    );
  }

  async leaders(): Promise<readonly Candidate[]> {
    const running = await this.running();
    const logs = await Promise.all(running.map(({ pod }) => this.#cluster.log(this.namespace, pod)));
    return running.filter((_, index) => leading.test(logs[index] ?? ''));
  }

  /** Resolves to the only leader, once all of `former` have ended. */
  untilLeader(former: readonly Candidate[] = []): Promise<Candidate> {
    return vi.waitFor(async () => {
      const running = await this.running();
      for (const each of former) expect(running, this.name).not.toContainEqual(each);
      const leaders = await this.leaders();
      expect(leaders, this.name).toHaveLength(1);
      return leaders[0]!;
    }, polling);
  }

  /** How often the running candidates have logged a text. */
  async countLogged(text: string): Promise<number> {
    const running = await this.running();
    const logs = await Promise.all(running.map(({ pod }) => this.#cluster.log(this.namespace, pod)));
    return logs.join('').split(text).length - 1;
  }

  async signal({ node, container }: Candidate, signal: 'STOP' | 'CONT' | 'TERM' | 'KILL'): Promise<void> {
    const pids = `grep -ls ${container} /proc/[0-9]*/cgroup | cut -d/ -f3`;
    await this.#cluster.onNode(node, `kill -${signal} $(${pids})`);
  }

  async untilRolledOut(): Promise<void> {
    await this.kubectl('rollout', 'status', `deployment/${this.name}`, '--timeout=3m');
  }
}
