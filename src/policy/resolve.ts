/**
 * Computes the effective settings of one lock from the policies of a cluster.
 *
 * Policies are applied from the least to the most specific (scope.ts): built-in defaults, ClusterLockPolicies, LockPolicies. If equally
 * specific policies disagree, one value wins, usually the stricter one, and both policies report the conflict. Finally, the floors of
 * ClusterLockPolicies limit the values from LockPolicies (floor.ts).
 */
import type { LockRef } from '../core/lock.ts';
import type { Enforcement } from '../core/reasons.ts';
import { builtInDefaults } from '../core/settings.ts';
import { builtInSettings, isExcludedNamespace } from './built-in.ts';
import { EffectivePolicyBuilder, type EffectivePolicy } from './effective.ts';
import { floorForcesInspection } from './floor.ts';
import type { Policy } from './policy.ts';
import { describePolicy } from './policy-ref.ts';
import type { Labels } from './selector.ts';

export interface PolicyResolutionInput {
  readonly lock: LockRef;
  readonly namespaceLabels: Labels;
  /** The policies to merge. Those that do not cover the lock are ignored. */
  readonly policies: readonly Policy[];
  readonly ownNamespace: string;
  /** The cluster's default enforcement, or else `Deny`. No rule is enforced more strictly, unless a policy says so. */
  readonly enforcement?: Enforcement;
  /** Whether `--inspect-renewals` is set, with which renewals reach the webhook without a policy. */
  readonly inspectsAll?: boolean;
  /** In a test's namespace: the namespace whose built-in defaults apply. The test has only the policies that apply there. */
  readonly standsFor?: string | null;
}

/**
 * Merges the policies that cover a lock. Null if the lock is excluded.
 *
 * @param shared a cache through which locks with the same policies share one result; clear it when a policy or `enforcement` changes
 */
export function resolveEffectivePolicy(
  request: PolicyResolutionInput,
  shared?: Map<string, EffectivePolicy>,
): EffectivePolicy | null {
  const { lock, namespaceLabels, policies, ownNamespace, enforcement = 'Deny', standsFor = null } = request;
  if (lock.namespace === ownNamespace) return null;
  const base =
    standsFor === null
      ? builtInSettings(lock, ownNamespace)
      : builtInSettings({ ...lock, namespace: standsFor }, '');
  const isSystem = isExcludedNamespace(standsFor ?? lock.namespace);

  // A policy that matches all locks must not override the built-in exceptions. So a policy applies in a namespace like `kube-system` only
  // if it lists that namespace. Elsewhere, it applies to a lock that is excluded or not enforced by default, such as Istio's, only if its
  // name pattern is narrower than `*`.
  const applies = ({ spec, scope }: Policy): boolean => {
    if (isSystem) return standsFor !== null || spec.match?.namespaces?.includes(lock.namespace) === true;
    return base === builtInDefaults || scope.nameRank(lock.name) !== 0;
  };
  const covering = [];
  for (const policy of policies) {
    const rank = policy.scope.lockRank(lock, namespaceLabels);
    if (rank !== null && applies(policy)) covering.push({ policy, rank, name: describePolicy(policy.ref) });
  }
  if (covering.length === 0 && base === null) return null;
  // Ties are sorted by name, so that the settings never depend on the order of the API server's list.
  covering.sort((a, b) => a.rank - b.rank || (a.name < b.name ? -1 : 1));

  // The first check is nearly always false, and cheaper than filtering by namespace.
  const isKeptInspected =
    floorForcesInspection(policies) &&
    floorForcesInspection(
      policies.filter(({ scope }) => scope.namespaceRank(lock.namespace, namespaceLabels) !== null),
    );
  const key = [
    base?.policy,
    isSystem,
    isKeptInspected,
    ...covering.map(({ name, rank }) => `${name} ${rank}`),
  ].join('\n');
  const known = shared?.get(key);
  if (known !== undefined) return known;

  const builder = new EffectivePolicyBuilder(base ?? builtInDefaults, enforcement);
  for (const group of Map.groupBy(covering, ({ rank }) => rank).values())
    builder.applyGroup(group.map(({ policy }) => policy));
  const merged = builder.build(isKeptInspected);
  const isInspected = merged.renewals === 'inspect' || request.inspectsAll === true;
  const isOnePodPerIdentity = isInspected && builder.deniesDuplicates();
  const settings = isOnePodPerIdentity
    ? { ...merged.settings, onePodPerIdentity: true as const }
    : merged.settings;
  // No policy can inspect renewals or fail closed in namespaces like `kube-system`: the control plane must not wait for lockwarden.
  const effective: EffectivePolicy = isSystem
    ? { ...merged, renewals: 'skip', failurePolicy: 'Ignore' }
    : { ...merged, settings };
  shared?.set(key, effective);
  return effective;
}
