/** An installation under load whose policy has `failurePolicy: Fail`, so that each failed call is a failed write. */
import { setTimeout as sleep } from 'node:timers/promises';

import { expect, vi } from 'vitest';

import { listAt, textAt } from '../../../src/general/json.ts';
import { loadKubeconfig } from '../../../src/kube-client/login/kubeconfig.ts';
import { objectsIn } from '../../../tools/render.ts';
import { read, root } from '../../project/style/tree.ts';
import { createTestNamespace } from '../../support/identities.ts';
import type { BuiltRelease } from '../../support/releases.ts';
import { readAdmissionMetrics } from '../../support/api-server-metrics.ts';
import { ClusterAuthority } from './authority.ts';
import { startCluster, type Cluster } from './cluster.ts';
import { LiveLocks } from './live-locks.ts';
import { Load, type LoadOptions } from './load.ts';
import { Applier, kubeconfigOfServiceAccount } from './manifests.ts';
import { ReplicaSet, type Replica, type ReplicaSetOptions } from './replica-set.ts';
import { createPolicy } from './requests.ts';
import { ownProgram, untilCalled } from './serve-process.ts';

const closedWebhook = 'fail.leases.lockwarden.dev';
/** Appears in every rejection, as long as a replica knows the policy. */
const policyMessage = 'this lock has an owner';
const replicaCount = 2;

/** LIMIT: what takes seconds on an idle machine takes ten times that on one that runs everything else too. */
export const patience = { timeout: 60_000, interval: 100 };

export const thisCheckout: BuiltRelease = {
  folder: root,
  program: ownProgram,
  manifests: read('manifests/install.yaml'),
};

/** The calls to the webhook that fails closed, and how many of them failed, as the API server counts them. */
export async function countCalls(kubeconfig: string): Promise<{ calls: number; failed: number }> {
  const sumOf = await readAdmissionMetrics(loadKubeconfig({ file: kubeconfig }));
  const failure = { name: closedWebhook, error_type: 'calling_webhook_error' };
  return {
    calls: sumOf('apiserver_admission_webhook_request_total', { name: closedWebhook }),
    failed: sumOf('apiserver_admission_webhook_rejection_count', failure),
  };
}

/** Waits until the webhook that fails closed is registered. */
export async function untilClosed(authority: ClusterAuthority): Promise<void> {
  await vi.waitFor(async () => {
    const entries = listAt(await authority.configuration(), 'webhooks');
    expect(entries.map((each) => textAt(each, 'name'))).toContain(closedWebhook);
  }, patience);
  // The API server needs a moment to apply the new configuration.
  await sleep(1_000);
}

/** The errors in the logs of all replicas. Those of the canary are left out, because it also calls while a replica is killed. */
export function errorsOf({ history }: ReplicaSet): readonly string[] {
  return history.flatMap(({ name, process }) =>
    process.lines
      .filter(({ level, msg }) => level === 'error' && msg !== 'canary not proven')
      .map((line) => `${name}: ${JSON.stringify(line)}`),
  );
}

export interface ClosedOptions {
  readonly replicas: Pick<ReplicaSetOptions, 'args' | 'probeTimeoutMs'>;
  readonly load: LoadOptions;
  /** How many locks are renewed and attacked all the time. */
  readonly liveLocks: number;
}

interface Parts extends Cluster {
  readonly replicas: ReplicaSet;
  readonly load: Load;
  readonly locks: LiveLocks;
  readonly stack: AsyncDisposableStack;
}

/** Two replicas with the permissions of the manifests, on a control plane of their own. */
export class ClosedInstallation {
  readonly authority: ClusterAuthority;
  readonly client: Cluster['client'];
  readonly replicas: ReplicaSet;
  readonly #parts: Parts;

  private constructor(parts: Parts) {
    this.authority = new ClusterAuthority(parts.client);
    this.client = parts.client;
    this.replicas = parts.replicas;
    this.#parts = parts;
  }

  static async start(version: BuiltRelease, options: ClosedOptions): Promise<ClosedInstallation> {
    await using stack = new AsyncDisposableStack();
    const { controlPlane, client } = await startCluster();
    stack.defer(() => controlPlane.stop());
    stack.defer(() => client.close());
    const namespace = await createTestNamespace(controlPlane.kubeconfig, 'closed');
    await applyManifests(client, version);
    const policy = { name: 'closed', namespace: namespace.name };
    const spec = { match: { kinds: ['Lease'] }, failurePolicy: 'Fail', message: policyMessage };
    await vi.waitFor(() => createPolicy(client, policy, spec), patience);
    const kubeconfig = await kubeconfigOfServiceAccount(controlPlane, client);
    const replicas = await ReplicaSet.create({
      kubeconfig,
      client,
      withNamespace: false,
      ...options.replicas,
    });
    stack.defer(() => replicas.close());
    await replicas.start(replicaCount, version.program);
    await replicas.untilReady();
    await untilCalled(client);
    await untilClosed(new ClusterAuthority(client));
    const load = new Load(client, namespace.name, options.load);
    stack.defer(() => load.stop());
    // Until the API server calls the webhook, a theft would pass.
    await vi.waitUntil(async () => (await countCalls(controlPlane.kubeconfig)).calls > 0, patience);
    const locks = await LiveLocks.start(namespace, options.liveLocks);
    stack.defer(() => locks.stop());
    return new ClosedInstallation({ controlPlane, client, replicas, load, locks, stack: stack.move() });
  }

  apply(version: BuiltRelease): Promise<void> {
    return applyManifests(this.client, version);
  }

  /** Replaces one replica after another, the leader last. */
  async rollTo(version: BuiltRelease): Promise<void> {
    const before = await this.authority.text('ca.crt');
    const leader = await this.#untilLeader();
    for (const replica of this.replicas.replicas)
      if (replica !== leader) await this.#replace(replica, version);
    // A version that could not read the Secret would have made a new CA.
    expect(await this.authority.text('ca.crt')).toBe(before);
    await this.#replace(leader, version);
    await this.#untilLeader();
    expect(await this.authority.text('ca.crt')).toBe(before);
  }

  /** Rotates the CA, and waits until only the new one is trusted. */
  async rotateCa(): Promise<void> {
    const before = await this.authority.text('ca.crt');
    await (await this.authority.rotate('authority')).untilDone();
    expect(await this.authority.text('ca.crt')).not.toBe(before);
  }

  countCalls(): ReturnType<typeof countCalls> {
    return countCalls(this.#parts.controlPlane.kubeconfig);
  }

  /** Expects that locks are still taken, renewed and defended, and that nothing has failed so far. */
  async expectHealthy(): Promise<void> {
    const { load, locks } = this.#parts;
    const before = { writes: load.calls, ...locks.counts, ...(await this.countCalls()) };
    const isBusy = (): boolean =>
      load.calls > before.writes + 50 &&
      locks.counts.renewed > before.renewed + 5 &&
      locks.counts.refused > before.refused + 5;
    await vi.waitUntil(() => load.failures.length > 0 || locks.lost.length > 0 || isBusy(), patience);
    await this.#expectNoFailure();
    expect((await this.countCalls()).calls).toBeGreaterThan(before.calls);
  }

  /** Ends the load, and expects that none of its calls has failed. */
  async finish(): Promise<void> {
    await Promise.all([this.#parts.load.stop(), this.#parts.locks.stop()]);
    await this.#expectNoFailure();
  }

  close(): Promise<void> {
    return this.#parts.stack.disposeAsync();
  }

  async #expectNoFailure(): Promise<void> {
    expect(this.#parts.load.failures).toEqual([]);
    expect(this.#parts.locks.lost).toEqual([]);
    expect(this.#parts.locks.takeAnswers().filter((answer) => !answer.includes(policyMessage))).toEqual([]);
    expect(await this.countCalls()).toMatchObject({ failed: 0 });
  }

  #untilLeader(): Promise<Replica> {
    return vi.waitUntil(() => this.replicas.leader(), patience);
  }

  async #replace({ name }: Replica, { program }: BuiltRelease): Promise<void> {
    await this.replicas.start(1, program);
    await this.replicas.untilReady();
    // Like a Deployment, do not wait for the end: a replica keeps idle connections of the API server for up to 90 s.
    void this.replicas.end(name);
  }
}

async function applyManifests(client: Cluster['client'], { manifests }: BuiltRelease): Promise<void> {
  const applier = new Applier(client);
  // Like Helm 4 and `kubectl apply --server-side`, overwrite no field that a leader has written.
  const query = { force: 'false' };
  for (const object of objectsIn(manifests)) await vi.waitFor(() => applier.apply(object, query), patience);
}
