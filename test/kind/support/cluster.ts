/** Access to the kind cluster that `npm run kind:up` created. */
import { expect, vi } from 'vitest';
import { createKubeClient, type KubeClient } from '../../../src/kube-client/client.ts';
import { listAt, objectAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { loadKubeconfig } from '../../../src/kube-client/login/kubeconfig.ts';
import { writeRejectedLogMessage } from '../../../src/webhook/log/record.ts';
import { run } from '../../../tools/kind/engine.ts';
import { readState, type ClusterState } from '../../../tools/kind/state.ts';
import { readAdmissionMetrics } from '../../support/api-server-metrics.ts';
import { textOf } from '../../support/kube-client/cluster.ts';

export const ownNamespace = 'lockwarden-system';
export const replicaSelector = 'app.kubernetes.io/name=lockwarden,app.kubernetes.io/component=webhook';

/** LIMIT: a rollout of two replicas waits for API servers' idle connections, 100 s each, on a machine that is busy besides. */
const rolloutTimeout = '10m';

export class KindCluster {
  readonly state: ClusterState;
  readonly client: KubeClient;

  constructor(state: ClusterState) {
    this.state = state;
    this.client = createKubeClient(loadKubeconfig({ file: state.kubeconfig }));
  }

  /** @throws Error if no cluster is running */
  static async open(): Promise<KindCluster> {
    const state = await readState();
    if (state === null) throw new Error('no cluster is up: run `npm run kind:up` first');
    return new KindCluster(state);
  }

  close(): void {
    this.client.close();
  }

  /** Runs kubectl. @returns what it printed. @throws LockwardenError with its last lines */
  kubectl(...args: readonly string[]): Promise<string> {
    const env = { ...process.env, ...this.state.env };
    return run('kubectl', [`--kubeconfig=${this.state.kubeconfig}`, ...args], env);
  }

  /** Runs a shell script in the container that is a node. */
  onNode(node: string, script: string): Promise<string> {
    return run('docker', ['exec', node, 'sh', '-c', script], { ...process.env, ...this.state.env });
  }

  log(namespace: string, pod: string): Promise<string> {
    return this.#text(`/api/v1/namespaces/${namespace}/pods/${pod}/log`);
  }

  /** As the API server has counted them. Unlike the log, this has no rate limit. */
  async rejectedLeaseWrites(): Promise<number> {
    const sumOf = await readAdmissionMetrics(loadKubeconfig({ file: this.state.kubeconfig }));
    return sumOf('apiserver_admission_webhook_rejection_count', { name: 'leases.lockwarden.dev' });
  }

  #text(path: string): Promise<string> {
    return textOf(loadKubeconfig({ file: this.state.kubeconfig }), path);
  }

  async get(path: string): Promise<JsonObject> {
    return objectAt({ ...(await this.client.request({ method: 'GET', path })) }, 'body');
  }

  async spec(namespace: string, lease: string): Promise<JsonObject> {
    return objectAt(
      await this.get(`/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/${lease}`),
      'spec',
    );
  }

  /** Names of the lockwarden pods that are not terminating. */
  async replicas(): Promise<readonly string[]> {
    const path = `/api/v1/namespaces/${ownNamespace}/pods`;
    const { body } = await this.client.request({
      method: 'GET',
      path,
      query: { labelSelector: replicaSelector },
    });
    return listAt(body, 'items')
      .map((pod) => objectAt(pod, 'metadata'))
      .filter((metadata) => metadata['deletionTimestamp'] === undefined)
      .map((metadata) => textAt(metadata, 'name'));
  }

  /** The pod that leads lockwarden, or null. */
  async leader(): Promise<string | null> {
    const holder = textAt(await this.spec(ownNamespace, 'lockwarden'), 'holderIdentity');
    return (await this.replicas()).find((name) => holder.startsWith(`${name}_`)) ?? null;
  }

  /** Drains a node, and resolves once the replicas are ready on the others. */
  async drain(node: string): Promise<void> {
    const flags = ['--ignore-daemonsets', '--force', '--timeout=10m'];
    await this.kubectl('drain', node, ...flags);
    await this.untilRolledOut();
  }

  /** Resolves once every replica of lockwarden is of the present revision and ready. */
  async untilRolledOut(): Promise<void> {
    await this.kubectl(
      '-n',
      ownNamespace,
      'rollout',
      'status',
      'deployment/lockwarden',
      `--timeout=${rolloutTimeout}`,
    );
  }

  /** Waits until no lockwarden pod is terminating. */
  async untilNoneTerminating(): Promise<void> {
    await vi.waitFor(
      async () => {
        const pods = await this.kubectl('-n', ownNamespace, 'get', 'pods', '-o', 'name');
        expect(pods.split('\n').filter(Boolean)).toHaveLength((await this.replicas()).length);
      },
      { timeout: 300_000, interval: 1_000 },
    );
  }

  /** The rejection records in the logs of the lockwarden pods. */
  rejections(): Promise<readonly JsonObject[]> {
    return this.logged(writeRejectedLogMessage);
  }

  /** The lines with this message in the logs of the lockwarden pods. */
  async logged(message: string): Promise<readonly JsonObject[]> {
    const logs = await this.kubectl(
      '-n',
      ownNamespace,
      'logs',
      '-l',
      replicaSelector,
      '--tail=-1',
      '--max-log-requests=20',
    );
    return logs
      .split('\n')
      .filter((line) => line.startsWith('{'))
      .map((line) => JSON.parse(line) as JsonObject)
      .filter((line) => line['msg'] === message);
  }
}
