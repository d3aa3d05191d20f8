/** A namespace whose pods elect a leader, and the fence around what it writes. */
import type { KubeConfig } from '@kubernetes/client-node';

import { createKubeClient, type KubeClient } from '../../../../src/kube-client/client.ts';
import { kubeConfigWithToken } from '../../../../src/kube-client/login/identity.ts';
import type { JsonObject } from '../../../../src/general/json.ts';
import { anchorObjects } from '../../../../src/webhook/registration/anchors.ts';
import type { LockFence } from '../../../../src/extras/fences/api.ts';
import { fenceObjects } from '../../../../src/extras/fences/objects.ts';
import { failureOf, microTime, Namespace } from '../../../support/kube-client/cluster.ts';
import { allPermissions, createTestNamespace, type TestNamespace } from '../../../support/identities.ts';
import { admissionCollectionPathOf } from '../../../support/paths.ts';

/** Pods of a Deployment `operator`. */
export const podNames = ['operator-7d4b9c8f6d-x2x4z', 'operator-7d4b9c8f6d-b5n6m'] as const;

export interface FencedTeam {
  readonly namespace: TestNamespace;
  readonly fence: LockFence;
  /** As the administrator. */
  readonly admin: Namespace;
  /** The writes of a pod of a ServiceAccount, by default `operator`; a pod of that name is replaced. */
  pod(name: string, serviceAccount?: string): Promise<Namespace>;
  /** The writes of one pod of `operator` at several API servers. */
  podAt(name: string, servers: readonly KubeConfig[]): Promise<readonly Namespace[]>;
  /** Overwrites a lock. By default it is named `operator` and has just been renewed for 15 s. */
  hold(holderIdentity: string, spec?: JsonObject, lock?: string): Promise<void>;
}

/** Creates the namespace, a ServiceAccount that may do anything in it, the ConfigMap `work`, and the fence. */
export async function createFencedTeam(
  kubeconfig: string,
  client: KubeClient,
  prefix: string,
  changes: Partial<LockFence> = {},
): Promise<FencedTeam> {
  const namespace = await createTestNamespace(kubeconfig, prefix);
  await namespace.serviceAccount('operator', allPermissions);
  const fence: LockFence = {
    name: 'operator',
    namespace: namespace.name,
    lock: 'operator',
    candidates: { serviceAccount: 'operator' },
    writes: [{ resources: ['configmaps'], namespaces: [namespace.name] }],
    ...changes,
  };
  const admin = new Namespace(client, namespace.name);
  await createWork(admin);
  for (const object of [...anchorObjects('Validating'), ...fenceObjects(fence, 'lockwarden-system')])
    await install(client, object);
  return {
    namespace,
    fence,
    admin,
    pod: async (name, serviceAccount = 'operator') => {
      const { config } = await namespace.pod(name, serviceAccount);
      return new Namespace(createKubeClient(config), namespace.name);
    },
    podAt: async (name, servers) => {
      const { token } = await namespace.pod(name, 'operator');
      return servers.map(
        (server) => new Namespace(createKubeClient(kubeConfigWithToken(server, token)), namespace.name),
      );
    },
    hold: async (holderIdentity, spec = {}, lock = 'operator') => {
      const now = microTime();
      const held = { holderIdentity, leaseDurationSeconds: 15, acquireTime: now, renewTime: now, ...spec };
      await admin.patch('leases', lock, 'apply', { spec: held });
    },
  };
}

/** Creates an object unless it exists: all fences share the anchor. */
export async function install(client: KubeClient, object: JsonObject): Promise<void> {
  const failure = await failureOf(
    client.request({ method: 'POST', path: admissionCollectionPathOf(object), body: object }),
  );
  if (failure !== null && failure.kind !== 'already-exists') throw failure;
}

/** Creates the ConfigMap `work`. NB: the API server never puts times on an object that was created without any field. */
export async function createWork(admin: Namespace): Promise<void> {
  await admin.post('configmaps', 'work', { data: { at: '0' } });
}

/** Writes a ConfigMap. Resolves to why it was rejected, or to null. */
export async function work(as: Namespace, name = 'work'): Promise<string | null> {
  const data = { at: String(performance.now()) };
  return (await failureOf(as.patch('configmaps', name, 'merge', { data })))?.message ?? null;
}
