/** Corrects the conditions of the policies and fences that stay. No replica is left to do that, so they would go on claiming protection. */
import { formatMetaV1Time } from '../../core/locks/recorded-time.ts';
import { readServerTimeMs } from '../../inspect/cluster/reading/installation.ts';
import { forEachListed } from '../../inspect/cluster/reading/read.ts';
import type { KubeClient } from '../../kube-client/client.ts';
import { nullOnErrorKind } from '../../kube-client/errors.ts';
import type { ObjectLocation } from '../../kube-client/paths.ts';
import { patch } from '../../kube-client/requests.ts';
import { uninstalledReason, type LockPolicyObject, type PolicyStatus } from '../../policy/api.ts';
import { policyKinds } from '../cli/crds.ts';

/** A policy or a fence whose conditions are those that a replica has written. */
export interface OutdatedStatus {
  readonly place: ObjectLocation<LockPolicyObject>;
  readonly generation: number;
}

/** The reasons of `Ready` that are true without lockwarden. A fence that was applied by hand does not need it. */
const lastingReasons = [uninstalledReason, 'AppliedByHand'];

function isOutdated({ conditions = [] }: PolicyStatus): boolean {
  return conditions.some(({ reason }) => !lastingReasons.includes(reason));
}

/** @throws KubeError */
export async function findOutdatedStatuses(client: KubeClient): Promise<readonly OutdatedStatus[]> {
  const found: OutdatedStatus[] = [];
  for (const resource of Object.values(policyKinds))
    await forEachListed<LockPolicyObject>(client, resource, ({ namespace, name, object }) => {
      if (!isOutdated(object.status ?? {})) return;
      const place = { ...resource, namespace: namespace || null, name, subresource: 'status' };
      found.push({ place, generation: object.metadata?.generation ?? 0 });
    });
  return found;
}

/**
 * Replaces all outdated conditions by one that says why the object has no effect. The last valid spec stays, for the next installation.
 * @throws KubeError
 */
export async function correctStatuses(client: KubeClient): Promise<void> {
  const lastTransitionTime = formatMetaV1Time(await readServerTimeMs(client));
  for (const { place, generation } of await findOutdatedStatuses(client)) {
    const ready = {
      type: 'Ready',
      status: 'False',
      reason: uninstalledReason,
      message: 'lockwarden is uninstalled, so this has no effect',
      observedGeneration: generation,
      lastTransitionTime,
    } as const;
    const status = { conditions: [ready], locksMatched: null, releaseDeniedIn: null };
    await patch(client, place, { status }).catch(nullOnErrorKind('not-found'));
  }
}
