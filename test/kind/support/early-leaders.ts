/** Unmodified leaders that are elected before lockwarden is installed, and the known ways to steal their locks. */
import { expect, vi } from 'vitest';
import { createKubeClient, type KubeClient, type KubeRequest } from '../../../src/kube-client/client.ts';
import { grantRole, requestToken, kubeConfigWithToken } from '../../../src/kube-client/login/identity.ts';
import { loadKubeconfig } from '../../../src/kube-client/login/kubeconfig.ts';
import { listAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import { failureOf, microTime } from '../../support/kube-client/cluster.ts';
import { Applier } from '../../integration/support/manifests.ts';
import type { KindCluster } from './cluster.ts';
import { candidates, currentHolder } from './electors.ts';

const namespace = 'early';
const leases = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`;
/** LIMIT: a cluster on two cores is about ten times slower than an idle machine. */
const polling = { timeout: 120_000, interval: 500 };

/** The last two are left alone by thieves, so that their own release is the first write that lockwarden checks. */
const workloads = {
  'client-go': {},
  'controller-runtime': { isManager: true },
  retiring: { isManager: true },
  'on-the-host': { isManager: true, hostNetwork: true },
};
type Workload = keyof typeof workloads;
const names = Object.keys(workloads) as Workload[];

export class EarlyLeaders {
  readonly #cluster: KindCluster;
  readonly #holders = new Map<Workload, string>();

  constructor(cluster: KindCluster) {
    this.#cluster = cluster;
  }

  async elect(): Promise<void> {
    const cluster = this.#cluster;
    const applier = new Applier(cluster.client);
    for (const [name, options] of Object.entries(workloads)) {
      const objects = candidates(namespace, name, cluster.state.images.elector, { replicas: 2, ...options });
      for (const object of objects) await applier.apply(object);
    }
    const rules = [{ apiGroups: ['coordination.k8s.io'], resources: ['leases'], verbs: ['delete'] }];
    const subjects = names.map((name) => ({ kind: 'ServiceAccount', namespace, name }) as const);
    await grantRole(cluster.client, { namespace, name: 'deleters' }, { rules, subjects });
    for (const name of names) {
      await cluster.kubectl('-n', namespace, 'rollout', 'status', `deployment/${name}`, '--timeout=3m');
      this.#holders.set(name, await vi.waitUntil(() => currentHolder(cluster, namespace, name), polling));
    }
  }

  /** The thief has the token of the other candidate, so only its pod tells it from the leader. */
  async expectTheftsRejected(name: Workload): Promise<void> {
    const thief = await this.#clientOfFollower(name);
    const patch = (spec: object): KubeRequest => ({
      method: 'PATCH',
      path: `${leases}/${name}`,
      contentType: 'application/merge-patch+json',
      body: { spec },
    });
    const rejectionOf = async (request: KubeRequest): Promise<string> =>
      (await failureOf(thief.request(request)))?.message ?? 'it has passed';
    try {
      expect(await rejectionOf(patch({ holderIdentity: 'thief' }))).toContain('PrematureTakeover');
      expect(await rejectionOf(patch({ holderIdentity: '' }))).toContain('ForeignRelease');
      expect(await rejectionOf(patch({ leaseDurationSeconds: 1 }))).toContain('ForeignRelease');
      await rejectionOf(patch({ renewTime: microTime() }));
      expect(await rejectionOf(patch({ holderIdentity: '' }))).toContain('ForeignRelease');
      // Right after a renewal, so that the leader does not create the lock again before the thief tries to.
      await this.#holderAfterRenewal(name);
      await thief.request({ method: 'DELETE', path: `${leases}/${name}` });
      const spec = { holderIdentity: 'thief', leaseDurationSeconds: 15, renewTime: microTime() };
      const creation = { method: 'POST', path: leases, body: { metadata: { name }, spec } } as const;
      expect(await rejectionOf(creation)).toMatch(/PrematureRecreation|already exists/);
    } finally {
      thief.close();
    }
    await this.#holderAfterRenewal(name);
  }

  async expectUndisturbed(): Promise<void> {
    for (const name of names) {
      expect(await currentHolder(this.#cluster, namespace, name)).toBe(this.#holders.get(name));
      for (const pod of await this.#pods(name))
        expect(listAt(pod, 'status', 'containerStatuses')).toMatchObject([{ restartCount: 0 }]);
    }
  }

  /** With its pods gone, the lock is free only if the leader's own release has passed. */
  async expectOwnReleasePasses(name: Workload): Promise<void> {
    // If client-go is stopped during a renewal, its release can conflict with that renewal, and it does not try again.
    await this.#holderAfterRenewal(name);
    await this.#cluster.kubectl('-n', namespace, 'scale', `deployment/${name}`, '--replicas=0');
    await vi.waitFor(async () => expect(await this.#pods(name)).toEqual([]), polling);
    expect(await this.#cluster.rejections()).not.toContainEqual(expect.objectContaining({ namespace, name }));
    expect((await this.#cluster.spec(namespace, name))['holderIdentity']).toBe('');
  }

  async remove(): Promise<void> {
    await this.#cluster.kubectl('delete', 'namespace', namespace, '--ignore-not-found', '--wait=false');
  }

  async #holderAfterRenewal(name: Workload): Promise<void> {
    const read = (): Promise<JsonObject | null> => this.#cluster.spec(namespace, name).catch(() => null);
    const before = (await read())?.['renewTime'];
    await vi.waitFor(
      async () => {
        const spec = await read();
        expect(spec).toMatchObject({ holderIdentity: this.#holders.get(name) });
        expect(spec?.['renewTime']).not.toBe(before);
      },
      { ...polling, interval: 50 },
    );
  }

  async #pods(name: Workload): Promise<readonly unknown[]> {
    const path = `/api/v1/namespaces/${namespace}/pods`;
    const query = { labelSelector: `app=${name}` };
    return listAt((await this.#cluster.client.request({ method: 'GET', path, query })).body, 'items');
  }

  async #clientOfFollower(name: Workload): Promise<KubeClient> {
    const holder = this.#holders.get(name) ?? '';
    const follower = (await this.#pods(name)).find(
      (pod) => !holder.startsWith(textAt(pod, 'metadata', 'name')),
    );
    const pod = {
      namespace,
      name: textAt(follower, 'metadata', 'name'),
      uid: textAt(follower, 'metadata', 'uid'),
    };
    const token = await requestToken(
      this.#cluster.client,
      { namespace, name },
      { pod, expirationSeconds: 600 },
    );
    return createKubeClient(
      kubeConfigWithToken(loadKubeconfig({ file: this.#cluster.state.kubeconfig }), token),
    );
  }
}
