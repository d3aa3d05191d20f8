/**
 * A namespace controller, the only controller of the demo's control plane.
 * Without it, a deleted namespace would keep its locks and stay `Terminating`.
 */
import { createKubeClient, type KubeClient } from '../kube-client/client.ts';
import { KubeError } from '../kube-client/errors.ts';
import { listWithoutPaging } from '../kube-client/list.ts';
import { createServiceAccount, requestToken, kubeConfigWithToken } from '../kube-client/login/identity.ts';
import { loadKubeconfig } from '../kube-client/login/kubeconfig.ts';
import { collectionPath, type Resource } from '../kube-client/paths.ts';
import { getApiGroups, getApiResources, update } from '../kube-client/requests.ts';
import { namespaces } from '../kube-client/resources.ts';
import { setTimeout as sleep } from 'node:timers/promises';
import { credentialValiditySeconds } from './credentials.ts';

/**
 * The ServiceAccount of the real namespace controller.
 * SOURCE: the API server's default RBAC gives it its permissions, and lockwarden lets it delete locks.
 */
const account = { namespace: 'kube-system', name: 'namespace-controller' };
/** LIMIT: users do not notice this delay. */
const pollMs = 500;

/** Empties and finalizes each deleted namespace, until `signal` aborts. */
export async function runNamespaceController(
  admin: KubeClient,
  kubeconfig: string,
  signal: AbortSignal,
): Promise<void> {
  await createServiceAccount(admin, account);
  const token = await requestToken(admin, account, {
    pod: null,
    expirationSeconds: credentialValiditySeconds,
  });
  using client = createKubeClient(kubeConfigWithToken(loadKubeconfig({ file: kubeconfig }), token));
  while (!signal.aborted) {
    await removeDeleted(client).catch((error: unknown) => {
      // The next poll tries again.
      if (!(error instanceof KubeError)) throw error;
    });
    await sleep(pollMs);
  }
}

async function removeDeleted(client: KubeClient): Promise<void> {
  const deleted = await listWithoutPaging(client, {
    ...namespaces,
    fieldSelector: 'status.phase=Terminating',
  });
  for (const { metadata = {} } of deleted) {
    const { name = '' } = metadata;
    for (const resource of await namespacedResources(client)) {
      const path = collectionPath({ ...resource, namespace: name });
      // No kubelet would confirm the end of a pod after a grace period.
      await client.request({ method: 'DELETE', path, query: { gracePeriodSeconds: '0' } });
    }
    await update(
      client,
      { ...namespaces, name, subresource: 'finalize' },
      { metadata, spec: { finalizers: [] } },
    );
  }
}

async function namespacedResources(client: KubeClient): Promise<readonly Resource<unknown>[]> {
  const { groups = [] } = await getApiGroups(client);
  const versions = ['v1', ...groups.flatMap(({ preferredVersion }) => preferredVersion?.groupVersion ?? [])];
  const lists = versions.map(async (apiVersion) =>
    ((await getApiResources(client, apiVersion)).resources ?? [])
      .filter(({ namespaced, verbs }) => namespaced === true && verbs?.includes('deletecollection'))
      .map(({ name = '' }) => ({ apiVersion, plural: name })),
  );
  return (await Promise.all(lists)).flat();
}
