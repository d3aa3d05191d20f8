/**
 * Resolves the policies of a cluster to the settings of one lock.
 *
 * Policies are applied from the least to the most specific (scope.ts): built-in defaults, ClusterLockPolicies, LockPolicies. If equally
 * specific policies disagree, one value wins, usually the stricter one, and both report the conflict. Finally, the floors of
 * ClusterLockPolicies limit the values from LockPolicies (floor.ts).
 */
import type { LockRef } from '../core/lock.ts';
import type { Enforcement } from '../core/reasons.ts';
import { builtInDefaults } from '../core/settings.ts';
import { builtInSettings, isExcludedNamespace } from './built-in.ts';
import { EffectivePolicyBuilder, type EffectivePolicy } from './effective.ts';
import { floorForcesRenewalInspection } from './floor.ts';
import type { Policy } from './policy.ts';
import { describePolicy } from './policy-ref.ts';
import type { Labels } from './selector.ts';

export interface PolicyResolutionInput {
  readonly lock: LockRef;
  readonly namespaceLabels: Labels;
  /** The policies to apply. Those that do not cover the lock are ignored. */
  readonly policies: readonly Policy[];
  readonly ownNamespace: string;
  /** The strictest enforcement, unless a policy sets another. Default: `Deny`. */
  readonly enforcement?: Enforcement;
  /** The replicas inspect renewals without a policy. Default: false. */
  readonly inspectsAll?: boolean;
}

/**
 * The effective settings of a lock. Null if it is excluded.
 *
 * @param shared lets locks with the same policies share one result; clear it when a policy or `enforcement` changes
 */
export function resolveEffectivePolicy(
  request: PolicyResolutionInput,
  shared?: Map<string, EffectivePolicy>,
): EffectivePolicy | null {
  const { lock, namespaceLabels, policies, ownNamespace, enforcement = 'Deny' } = request;
  if (lock.namespace === ownNamespace) return null;
  const base = builtInSettings(lock, ownNamespace);
  const isSystem = isExcludedNamespace(lock.namespace);

  // A built-in exception is overridden only by a policy that names the namespace, or the lock by more than `*`.
  const applies = ({ spec, scope }: Policy): boolean =>
    isSystem
      ? spec.match?.namespaces?.includes(lock.namespace) === true
      : base === builtInDefaults || scope.nameRank(lock.name) !== 0;
  const covering = [];
  for (const policy of policies) {
    const rank = policy.scope.lockRank(lock, namespaceLabels);
    if (rank !== null && applies(policy)) covering.push({ policy, rank, name: describePolicy(policy.ref) });
  }
  if (covering.length === 0 && base === null) return null;
  // Ties are broken by name, so that the result never depends on the API server's list order.
  covering.sort((a, b) => a.rank - b.rank || (a.name < b.name ? -1 : 1));

  // Check all policies before filtering them by namespace: that is cheap, and nearly always false.
  const isKeptInspected =
    floorForcesRenewalInspection(policies) &&
    floorForcesRenewalInspection(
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
  const exclusive = isInspected &&
    builder.deniesDuplicates() && { settings: { ...merged.settings, onePodPerIdentity: true } as const };
  // The control plane's own locks never wait for lockwarden.
  const effective: EffectivePolicy = isSystem
    ? { ...merged, renewals: 'skip', failurePolicy: 'Ignore' }
    : { ...merged, ...exclusive };
  shared?.set(key, effective);
  return effective;
}
