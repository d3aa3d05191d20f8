/** Reads fences back from the admission policies and bindings that a cluster has, whoever applied them. Pure. */
import type { AdmissionPolicy, AdmissionPolicyBinding } from '../../kube-client/objects.ts';
import { enforcementActions } from '../../core/reasons.ts';
import type { FenceEntry, LockFence } from './api.ts';
import { expiredRenewalOf } from './expressions.ts';
import { findFenceGaps } from './gaps.ts';
import { startsWithPodName, podNameLengthMax, podNamePattern } from './pods.ts';
import type { ServedResources } from './served.ts';

export interface InstalledFence extends LockFence {
  /** The policy's regular expression for holder identities. A fence that a user has printed and kept may have another one. */
  readonly identities: string;
  /** The renew time that the policy treats as expired. While the lock has it, the fence rejects nothing. */
  readonly expiredRenewal: string | undefined;
}

export const fenceLabelSelector = 'app.kubernetes.io/component=fence';

/**
 * Pairs policies with their bindings, and reads a fence from each pair. A policy without a binding, or a binding without a policy, rejects
 * nothing and gives no fence.
 */
export function installedFences(
  policies: readonly AdmissionPolicy[],
  bindings: readonly AdmissionPolicyBinding[],
): readonly InstalledFence[] {
  const byPolicy = Map.groupBy(bindings, (binding) => binding.spec?.policyName ?? '');
  return policies.flatMap((policy) => {
    const own = byPolicy.get(policy.metadata?.name ?? '') ?? [];
    // Bindings left over from an earlier version of the fence may differ in lock or enforcement, and then count as another fence.
    const versions = Map.groupBy(own, (binding) =>
      JSON.stringify([binding.spec?.paramRef ?? {}, binding.spec?.validationActions ?? []]),
    );
    return [...versions.values()].flatMap((group) => fenceOf(policy, group) ?? []);
  });
}

/** Whether the fence is known to reject this pod's writes to all its resources once another pod of the workload holds the lock. */
export function fenceWouldRejectPod(
  fence: InstalledFence,
  pod: { readonly name: string; readonly serviceAccount: string; readonly identity: string },
  served: ServedResources,
): boolean {
  const { name, serviceAccount, identity } = pod;
  const holder = { identity, username: `system:serviceaccount:${fence.namespace}:${serviceAccount}` };
  return (
    fence.enforcement === 'Deny' &&
    name.length <= podNameLengthMax &&
    startsWithPodName(name, identity) &&
    new RegExp(podNamePattern(fence.candidates.workload ?? '')).test(name) &&
    fence.writes.every(({ apiGroups = [''] }) => apiGroups.every((group) => served.has(group))) &&
    findFenceGaps(fence, { served, holder }).every(({ isFault }) => !isFault)
  );
}

/** The inverse of `fenceObjects`: takes the values out of the policy's name and CEL condition. Null if the objects are no fence. */
function fenceOf(
  policy: AdmissionPolicy,
  bindings: readonly AdmissionPolicyBinding[],
): InstalledFence | null {
  const conditions = (policy.spec?.matchConditions ?? []).map((each) => each.expression ?? '');
  const find = (pattern: RegExp): readonly string[] => pattern.exec(conditions.join('\n'))?.slice(1) ?? [];
  const [namespace, serviceAccount] = find(/username == 'system:serviceaccount:([^:']+):([^:']+)'/);
  const [identities, workload] = find(/\bh\.matches\('(\^([-a-z0-9[\].]+)-\([^']+)'\)/);
  const [, name] = /^lockwarden-fence-[^.]+\.(.+)$/.exec(policy.metadata?.name ?? '') ?? [];
  const { paramRef, validationActions } = bindings[0]?.spec ?? {};
  const enforcement = enforcementActions.find((each) => validationActions?.includes(each) === true);
  if (name === undefined || enforcement === undefined) return null;
  if (serviceAccount === undefined || identities === undefined) return null;
  if (namespace === undefined || namespace !== paramRef?.namespace) return null;
  return {
    name,
    namespace,
    lock: paramRef.name ?? '',
    candidates: { serviceAccount, workload: workload?.replaceAll('[.]', '.') },
    writes: bindings.flatMap((binding) => entriesOf(policy, binding)),
    enforcement,
    identities,
    expiredRenewal: expiredRenewalOf(policy),
  };
}

function entriesOf(policy: AdmissionPolicy, binding: AdmissionPolicyBinding): readonly FenceEntry[] {
  const match = binding.spec?.matchResources;
  const own = match?.resourceRules ?? [];
  const requirement = match?.namespaceSelector?.matchExpressions?.[0];
  const labels = Object.entries(match?.objectSelector?.matchLabels ?? {});
  return (own.length > 0 ? own : (policy.spec?.matchConstraints?.resourceRules ?? [])).map((rule) => ({
    apiGroups: [...(rule.apiGroups ?? [])],
    resources: [...new Set(rule.resources?.map((each) => each.replace(/\/.*/, '')))],
    ...(requirement !== undefined && { namespaces: [...(requirement.values ?? [])] }),
    ...(labels.length > 0 && {
      objects: Object.fromEntries(labels.map(([key, value = '']) => [key, value])),
    }),
  }));
}
