/** Freezes and then kills both replicas, while a candidate whose clock runs too fast keeps trying to take a live lock. */
import { setTimeout as sleep } from 'node:timers/promises';

import { expect, vi } from 'vitest';

import { listAt, textAt } from '../../../src/general/json.ts';
import { theftWebhookName } from '../../../src/webhook/registration/webhook-configuration.ts';
import { Applier } from '../../integration/support/manifests.ts';
import { ownNamespace, type KindCluster } from './cluster.ts';
import { Election, type Candidate } from './election.ts';
import { candidates, impatient } from './electors.ts';

const polling = { timeout: 180_000, interval: 500 };
/** LIMIT: without lockwarden, client-go needs its lease of 15 s and up to two pauses of 4.4 s. The webhook's timeout adds 2 s. */
const failoverMaxMs = 15_000 + 2 * 4_400 + 2_000;
/** LIMIT: until the stand-in is awake. */
const faultMs = 14_000;
/** LIMIT: the thief writes at each attempt. If it waited for a second, it might not write at all before the stand-in wakes. */
const impatience = '1ms';

type Prepare = (name: string) => Promise<() => Promise<unknown>>;

export class DeadWebhook {
  readonly #cluster: KindCluster;
  readonly #robbed: Election;
  readonly #crashing: Election;

  constructor(cluster: KindCluster, namespace: string) {
    this.#cluster = cluster;
    this.#robbed = new Election(cluster, namespace, 'robbed');
    this.#crashing = new Election(cluster, namespace, 'crashing');
  }

  async startElections(): Promise<void> {
    const applier = new Applier(this.#cluster.client);
    const { elector } = this.#cluster.state.images;
    for (const { namespace, name } of [this.#robbed, this.#crashing])
      for (const object of candidates(namespace, name, elector, { isUnique: true, replicas: 2 }))
        await applier.apply(object);
    await Promise.all([this.#robbed.untilLeader(), this.#crashing.untilLeader()]);
  }

  /** `prepare` runs before each fault, and what it returns in the fault's first second. */
  async expectOneLeader(prepare: Prepare): Promise<void> {
    const { namespace, name } = this.#robbed;
    const leader = await this.#robbed.untilLeader();
    await new Applier(this.#cluster.client).apply(
      impatient(namespace, name, this.#cluster.state.images.elector, impatience),
    );
    for (const signal of ['STOP', 'KILL'] as const) await this.#endure(signal, prepare);
    expect(await this.#robbed.leaders()).toEqual([leader]);
    expect(await this.#thiefsLog()).not.toContain('started-leading');
    await this.#robbed.kubectl('delete', 'pod', 'impatient');
  }

  async #endure(signal: 'STOP' | 'KILL', prepare: Prepare): Promise<void> {
    const start = (await this.#thiefsLog()).length;
    const since = async (): Promise<string> => (await this.#thiefsLog()).slice(start).replaceAll('\\', '');
    await vi.waitFor(async () => expect(await since()).toContain(`"${theftWebhookName}" denied`), polling);
    const crashed = await this.#crashing.untilLeader();
    const replicas = await this.#replicas();
    const atOnce = await prepare(signal.toLowerCase());
    try {
      const crashedMs = await this.#withoutRestarts(signal === 'KILL' ? replicas : [], async () => {
        await Promise.all(replicas.map((each) => this.#robbed.signal(each, signal)));
        const crash = this.#crashing.signal(crashed, 'KILL').then(() => sleep(faultMs, Date.now()));
        return (await Promise.all([crash, atOnce()]))[0];
      });
      await this.#crashing.untilLeader([crashed]);
      const { acquireTime } = await this.#cluster.spec(this.#crashing.namespace, this.#crashing.name);
      const failoverMs = Date.parse(String(acquireTime)) - crashedMs;
      console.log(
        `kind: after ${signal} for both replicas, a crashed leader had a successor in ${failoverMs} ms`,
      );
      expect(failoverMs).toBeLessThan(failoverMaxMs);
      // A thief that waits for a frozen replica may lose to the next renewal instead.
      if (signal === 'KILL') expect(await since()).toContain(`failed calling webhook "${theftWebhookName}"`);
    } finally {
      if (signal === 'STOP') await Promise.all(replicas.map((each) => this.#robbed.signal(each, 'CONT')));
    }
  }

  /** Freezes the pods' kubelets, which would otherwise restart a killed container within seconds. */
  async #withoutRestarts<T>(pods: readonly Candidate[], work: () => Promise<T>): Promise<T> {
    const signalKubelets = (signal: 'STOP' | 'CONT') =>
      Promise.all(pods.map(({ node }) => this.#cluster.onNode(node, `pkill -${signal} -x kubelet`)));
    try {
      await signalKubelets('STOP');
      return await work();
    } finally {
      await signalKubelets('CONT');
    }
  }

  #thiefsLog(): Promise<string> {
    return this.#cluster.log(this.#robbed.namespace, 'impatient');
  }

  async #replicas(): Promise<readonly Candidate[]> {
    const replicas = (await this.#cluster.replicas()).map(async (pod) => {
      const object = await this.#cluster.get(`/api/v1/namespaces/${ownNamespace}/pods/${pod}`);
      const container = textAt(listAt(object, 'status', 'containerStatuses')[0], 'containerID').replace(
        'containerd://',
        '',
      );
      return { pod, node: textAt(object, 'spec', 'nodeName'), container };
    });
    return Promise.all(replicas);
  }
}
