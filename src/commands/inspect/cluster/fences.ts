/** Reads the admission policies of a cluster, and the facts from which `explain` and `fence prove` find the gaps of a fence. */
import type { KubeClient } from '../../../api-server/client.ts';
import { isKind, nullIf } from '../../../api-server/errors.ts';
import { collectionOfLocks } from '../../../api-server/lock-resources.ts';
import { readPodNamed } from '../../../api-server/pod-reports.ts';
import { describeLock, type LockRef } from '../../../core/lock.ts';
import { listAt, textAt } from '../../../core/locks/json.ts';
import { readLock } from '../../../core/locks/registry.ts';
import { collectionOf } from '../../../enforcement/cel/admission-paths.ts';
import type { LockFence } from '../../../enforcement/fence/api.ts';
import {
  accountOf,
  comparedLeasesMax,
  fenceHolderOf,
  holderPodIn,
  liveLease,
  type LeaseFacts,
} from '../../../enforcement/fence/lease-facts.ts';
import { policyPrefix } from '../../../enforcement/fence/objects.ts';
import type { FoundLock } from './one-lock.ts';
import { getObject } from './read.ts';

export interface AdmissionPolicies {
  readonly policies: readonly unknown[];
  readonly bindings: readonly unknown[];
}

/** The validating ones. Null if the user may not list them. @throws KubeError */
export async function readAdmissionPolicies(
  client: KubeClient,
  limits: { readonly timeoutMs?: number } = {},
): Promise<AdmissionPolicies | null> {
  const list = (kind: string): Promise<readonly unknown[] | null> =>
    client
      .request({ method: 'GET', path: collectionOf({ kind }), ...limits })
      .then(({ body }) => listAt(body, 'items'), nullIf('forbidden'));
  const [policies, bindings] = await Promise.all([
    list('ValidatingAdmissionPolicy'),
    list('ValidatingAdmissionPolicyBinding'),
  ]);
  return policies && bindings && { policies, bindings };
}

/** `unread` has a clause for each gap that the user's rights may hide. @throws KubeError */
export async function readLeaseFacts(
  client: KubeClient,
  lock: LockRef,
  { memory, now }: Pick<FoundLock, 'memory' | 'now'>,
): Promise<LeaseFacts & { readonly unread: readonly string[] }> {
  const [path, pod] = [collectionOfLocks('Lease', lock.namespace), holderPodIn(lock, memory)];
  const [leases, account] = await Promise.all([
    client
      .request({ method: 'GET', path, query: { limit: String(comparedLeasesMax) } })
      .catch(nullIf('forbidden')),
    pod === null ? accountOf(null) : readPodNamed(client, pod).then(accountOf, nullIf('forbidden')),
  ]);
  const age = { observation: null, now };
  return {
    holder: fenceHolderOf(memory, account ?? accountOf(null), age),
    liveLeases: listAt(leases?.body, 'items').flatMap((lease) =>
      liveLease(textAt(lease, 'metadata', 'name'), readLock('Lease', lease), age),
    ),
    unread: [
      ...(leases === null
        ? ['whether the candidates hold other locks is not known, because you may not list Leases']
        : []),
      ...(account === null
        ? ['whether the holder’s token fits the fence is not known, because you may not read its pod']
        : []),
    ],
  };
}

/** Finds which of the namespaces in the entries of fences do not exist. @throws KubeError */
export async function readNamespaceFacts(
  client: KubeClient,
  fences: readonly LockFence[],
): Promise<{ readonly lacksNamespace: (name: string) => boolean; readonly unread: readonly string[] }> {
  // The namespace of a fence has its lock, so it exists.
  const names = fences.flatMap(({ namespace, writes }) =>
    writes.flatMap(({ namespaces = [] }) => namespaces.filter((name) => name !== namespace)),
  );
  const [missing, unread] = [new Set<string>(), [] as string[]];
  for (const name of new Set(names))
    await client.request({ method: 'GET', path: `/api/v1/namespaces/${name}` }).catch((error: unknown) => {
      if (isKind(error, 'not-found')) missing.add(name);
      else if (isKind(error, 'forbidden'))
        unread.push(`whether the namespace \`${name}\` exists is not known, because you may not get it`);
      else throw error;
    });
  return { lacksNamespace: (name) => missing.has(name), unread };
}

/** Maps each lock to its fences, such as `lockfence/team/operator (Deny)`. @throws KubeError */
export async function readFences(client: KubeClient): Promise<ReadonlyMap<string, readonly string[]>> {
  // No label selects them, because a kustomization may have replaced the labels.
  const bindings = await getObject(client, collectionOf({ kind: 'ValidatingAdmissionPolicyBinding' }));
  const fences = new Map<string, readonly string[]>();
  for (const binding of listAt(bindings, 'items')) {
    if (!textAt(binding, 'spec', 'policyName').startsWith(policyPrefix)) continue;
    const name = textAt(binding, 'spec', 'paramRef', 'name');
    const namespace = textAt(binding, 'spec', 'paramRef', 'namespace');
    const lock = describeLock({ kind: 'Lease', namespace, name });
    const fenceName = textAt(binding, 'spec', 'policyName').replace(policyPrefix, '').replace('.', '/');
    const fence = `lockfence/${fenceName} (${String(listAt(binding, 'spec', 'validationActions')[0])})`;
    // A fence may have several bindings.
    fences.set(lock, [...new Set([...(fences.get(lock) ?? []), fence])]);
  }
  return fences;
}
