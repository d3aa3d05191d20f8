/**
 * The names by which the objects of fences are known in a cluster. The product lists, suspends and removes them, because they reject
 * writes whether or not this program has the extra that wrote them.
 */
import { apiVersion, type CustomResourceEndpoint, type PolicyStatus } from '../../policy/api.ts';
import type { AdmissionPolicy } from '../../kube-client/objects.ts';

export const lockFenceNames = { kind: 'LockFence', plural: 'lockfences' } as const;

export const storedFences: CustomResourceEndpoint<Pick<PolicyStatus, 'observedGeneration' | 'conditions'>> = {
  apiVersion,
  plural: lockFenceNames.plural,
};

export function describeFence({
  namespace,
  name,
}: {
  readonly namespace: string;
  readonly name: string;
}): string {
  return `lockfence/${namespace}/${name}`;
}

export const fencePolicyNamePrefix = 'lockwarden-fence-';

export const fenceConditionName = 'another-pod-holds-the-lock';

/**
 * Whether an admission policy is a fence's. It goes by the name or the match condition, because a deployment tool may have replaced the
 * labels.
 */
export function isFencePolicy(policy: AdmissionPolicy): boolean {
  if ((policy.metadata?.name ?? '').includes(fencePolicyNamePrefix)) return true;
  return (policy.spec?.matchConditions ?? []).some((each) => each.name === fenceConditionName);
}

/** Ends every message of a fence, so that its rejections can be recognised. */
export const fenceRejectionSuffix = '[lockwarden F1 NotTheHolder]';
