/** Reads what shows the weaknesses of fences. */
import type { AdmissionPolicy, AdmissionPolicyBinding } from '../../../kube-client/objects.ts';
import {
  admissionPolicies,
  admissionPolicyBindings,
  leases,
  namespaces,
} from '../../../kube-client/resources.ts';
import { listWithoutPaging } from '../../../kube-client/list.ts';
import { getOrThrow } from '../../../kube-client/requests.ts';
import type { KubeClient } from '../../../kube-client/client.ts';
import { isKubeError, nullOnErrorKind } from '../../../kube-client/errors.ts';
import { readPodByName } from '../../../kube-client/pod-reports.ts';
import type { LockRef } from '../../../core/lock.ts';
import { readLock } from '../../../core/locks/registry.ts';
import type { LockFence } from '../api.ts';
import {
  podAccountOf,
  searchedLeasesMax,
  fenceLockHolderOf,
  namedHolderPod,
  leaseIfUnexpired,
  type FenceLeases,
} from '../lease-facts.ts';
import type { FetchedLock } from '../../../inspect/cluster/reading/one-lock.ts';

interface AdmissionPolicies {
  readonly policies: readonly AdmissionPolicy[];
  readonly bindings: readonly AdmissionPolicyBinding[];
}

/**
 * Lists the ValidatingAdmissionPolicies and their bindings. Null if the user may not list them.
 *
 * @throws KubeError
 */
export async function readAdmissionPolicies(
  client: KubeClient,
  limits: { readonly timeoutMs?: number } = {},
): Promise<AdmissionPolicies | null> {
  const [policies, bindings] = await Promise.all([
    listWithoutPaging(client, admissionPolicies, limits).catch(nullOnErrorKind('forbidden')),
    listWithoutPaging(client, admissionPolicyBindings, limits).catch(nullOnErrorKind('forbidden')),
  ]);
  return policies && bindings && { policies, bindings };
}

/**
 * Reads the holder of a fence's lock, and the unexpired Leases of its namespace. `unread` has a message for each check that the user's
 * permissions prevent.
 *
 * @throws KubeError
 */
export async function readFenceLeases(
  client: KubeClient,
  lock: LockRef,
  { memory, now }: Pick<FetchedLock, 'memory' | 'now'>,
): Promise<FenceLeases & { readonly unread: readonly string[] }> {
  const query = { limit: String(searchedLeasesMax) };
  const pod = namedHolderPod(lock, memory);
  const [listed, account] = await Promise.all([
    listWithoutPaging(client, { ...leases, namespace: lock.namespace }, { query }).catch(
      nullOnErrorKind('forbidden'),
    ),
    pod === null
      ? podAccountOf(null)
      : readPodByName(client, pod).then(podAccountOf, nullOnErrorKind('forbidden')),
  ]);
  const age = { observation: null, now };
  return {
    holder: fenceLockHolderOf(memory, account ?? podAccountOf(null), age),
    liveLeases: (listed ?? []).flatMap((lease) =>
      leaseIfUnexpired(lease.metadata?.name ?? '', readLock('Lease', lease), age),
    ),
    unread: [
      ...(listed === null
        ? ['whether the candidates hold other locks is not known, because you may not list Leases']
        : []),
      ...(account === null
        ? ['whether the holder’s token fits the fence is not known, because you may not read its pod']
        : []),
    ],
  };
}

/**
 * Finds out which of the namespaces that the fences name do not exist. `unread` has a message for each that the user may not get.
 *
 * @throws KubeError
 */
export async function findMissingNamespaces(
  client: KubeClient,
  fences: readonly LockFence[],
): Promise<{ readonly lacksNamespace: (name: string) => boolean; readonly unread: readonly string[] }> {
  // A fence's own namespace exists, because its lock is in it.
  const names = fences.flatMap(({ namespace, writes }) =>
    writes.flatMap((entry) => entry.namespaces?.filter((name) => name !== namespace) ?? []),
  );
  const missing = new Set<string>();
  const unread = [] as string[];
  for (const name of new Set(names))
    await getOrThrow(client, { ...namespaces, name }).catch((error: unknown) => {
      if (isKubeError(error, 'not-found')) missing.add(name);
      else if (isKubeError(error, 'forbidden'))
        unread.push(`whether the namespace \`${name}\` exists is not known, because you may not get it`);
      else throw error;
    });
  return { lacksNamespace: (name) => missing.has(name), unread };
}
