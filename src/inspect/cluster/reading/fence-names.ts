/** Reads which *fences*, which reject a former leader's writes, depend on each lock, and which are invalid. */
import { admissionPolicyBindings } from '../../../kube-client/resources.ts';
import { listWithoutPaging } from '../../../kube-client/list.ts';
import type { KubeClient } from '../../../kube-client/client.ts';
import { nullOnErrorKind } from '../../../kube-client/errors.ts';
import { describeLock } from '../../../core/lock.ts';
import { forEachListed, type ReadScope } from './read.ts';
import type { InvalidFence } from '../snapshot/snapshot.ts';
import {
  describeFence,
  fencePolicyNamePrefix,
  storedFences,
} from '../../../webhook/registration/fence-names.ts';

/**
 * Reads which fences depend on each lock, by `KIND/NAMESPACE/NAME`. The values look like `lockfence/team/operator (Deny)`.
 *
 * @throws KubeError
 */
export async function readFenceNames(client: KubeClient): Promise<ReadonlyMap<string, readonly string[]>> {
  // Not selected by label, because a kustomization may have replaced the labels.
  const bindings = await listWithoutPaging(client, admissionPolicyBindings).catch(
    nullOnErrorKind('not-found'),
  );
  const fences = new Map<string, readonly string[]>();
  for (const { spec } of bindings ?? []) {
    if (spec?.policyName?.startsWith(fencePolicyNamePrefix) !== true) continue;
    const { namespace = '', name = '' } = spec.paramRef ?? {};
    const lock = describeLock({ kind: 'Lease', namespace, name });
    const fenceName = spec.policyName.replace(fencePolicyNamePrefix, '').replace('.', '/');
    const fence = `lockfence/${fenceName} (${String(spec.validationActions?.[0])})`;
    // A fence may have several bindings.
    fences.set(lock, [...new Set([...(fences.get(lock) ?? []), fence])]);
  }
  return fences;
}

/**
 * Lists the invalid LockFences. Without the component `fences`, there are none.
 *
 * @throws KubeError
 */
export async function readInvalidFences({
  client,
  namespace,
}: Pick<ReadScope, 'client' | 'namespace'>): Promise<readonly InvalidFence[]> {
  const found: InvalidFence[] = [];
  await forEachListed(client, { ...storedFences, namespace }, (listed) => {
    const invalid = listed.object.status?.conditions?.find(({ reason }) => reason === 'Invalid');
    if (invalid !== undefined) found.push({ fence: describeFence(listed), message: invalid.message });
  });
  return found;
}
