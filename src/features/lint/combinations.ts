/**
 * Lints a policy in combination with other policies: finds its values that a floor overrules, and the inherited values that it drops. The
 * checks compute the effective settings of made-up locks that several policies cover.
 */
import type { EffectivePolicy } from '../../policy/effective.ts';
import type { Policy } from '../../policy/policy.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import { resolveEffectivePolicy } from '../../policy/resolve.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { lintDroppedInheritedValues, mayDropInheritedValues } from './dropped.ts';
import {
  labelsSatisfyingSelectors,
  policiesMayCoverSameLock,
  exampleLocksMatchingAllPolicies,
  type LintContext,
} from './example-locks.ts';
import { lintRemarksPerPolicyMax, type LintRemark } from './finding.ts';
import { lintValuesOverruledByFloor } from './floors.ts';

/** Reports, for one lock, the values of a policy that a floor overrules, and the inherited values that the policy drops. */
export function lintOverriddenValuesForLock(
  policy: Policy,
  effective: EffectivePolicy,
): readonly LintRemark[] {
  return [...lintValuesOverruledByFloor(policy, effective), ...lintDroppedInheritedValues(policy, effective)];
}

/**
 * Lints a policy in combination with other policies, using made-up locks that they cover together. The generator yields the new problems
 * after each such lock, so that the caller can stop early.
 *
 * @param all the ClusterLockPolicies, and the LockPolicies of the policy's namespace. Another version of `policy` in this list is ignored
 */
function* lintAgainstOtherPolicies(
  policy: Policy,
  all: readonly Policy[],
  context: LintContext,
): Generator<readonly LintRemark[]> {
  const { name, namespace } = policy.ref;
  if (!all.some((other) => isFloorFor(policy, other) || mayDropInheritedValues(policy, other))) return;
  const others = all.filter(
    (other) =>
      (other.ref.name !== name || other.ref.namespace !== namespace) &&
      policiesMayCoverSameLock(policy, other),
  );
  const ofCluster = others.filter(({ ref }) => ref.kind === 'ClusterLockPolicy');
  const reported = new Set<string>();
  for (const partners of partnersOf(policy, others, ofCluster)) {
    const policies = [...new Set([policy, ...partners, ...ofCluster])];
    const shared = new Map<string, EffectivePolicy>();
    for (const example of exampleLocksMatchingAllPolicies([policy, ...partners], context)) {
      const known = shared.size;
      const effective = resolveEffectivePolicy(
        { ...example, policies, ownNamespace: context.ownNamespace },
        shared,
      );
      // Skip an example lock that is covered by the same policies as an earlier one, because it has the same problems.
      const remarks = (
        effective === null || shared.size === known ? [] : lintOverriddenValuesForLock(policy, effective)
      ).filter(({ message }) => !reported.has(message));
      for (const { message } of remarks) reported.add(message);
      yield remarks;
      if (reported.size >= lintRemarksPerPolicyMax) return;
    }
    // Yield even if no example lock was found, because the search took time and the caller may want to stop.
    yield [];
  }
}

/**
 * LIMIT: if a namespace's labels are unknown, lint tries at most this many namespace selectors as if they matched, because each selector
 * repeats the whole check of a policy.
 */
const assumedSelectorsMax = 8;

/**
 * Lints a policy in combination with the other policies in the given files. The files often lack the Namespace object, whose labels decide
 * whether a ClusterLockPolicy's floor applies. Lint then also reports what would happen if that ClusterLockPolicy's namespace selector
 * matched.
 */
export function lintAgainstPoliciesInFiles(
  policy: Policy,
  all: readonly Policy[],
  context: LintContext,
): readonly LintRemark[] {
  const { namespace } = policy.ref;
  const certain = [...lintAgainstOtherPolicies(policy, all, context)].flat();
  if (namespace === '' || context.namespaces.get(namespace) !== undefined) return certain;
  const remarks = new Map(certain.map((remark) => [remark.message, remark]));
  const selecting = all.filter(
    (other) =>
      other.spec.match?.namespaceSelector !== undefined &&
      (isFloorFor(policy, other) || mayDropInheritedValues(policy, other)) &&
      policiesMayCoverSameLock(policy, other),
  );
  for (const { ref, spec } of selecting.slice(0, assumedSelectorsMax)) {
    const namespaces = new Map([
      [namespace, labelsSatisfyingSelectors([spec.match?.namespaceSelector ?? {}]) ?? {}],
    ]);
    for (const remark of [...lintAgainstOtherPolicies(policy, all, { ...context, namespaces })].flat())
      if (!remarks.has(remark.message))
        remarks.set(remark.message, {
          ...remark,
          message: `if ${describePolicy(ref)} selects its namespace, ${remark.message}`,
          suggestion: `${remark.suggestion}; to be certain, add the Namespace to the files`,
        });
  }
  return [...remarks.values()];
}

/** Lints a policy together with the other policies in the cluster. `added` is a ClusterLockPolicy that is about to be stored. */
export function lintAgainstPoliciesInCluster(
  policy: Policy,
  store: PolicyStore,
  ownNamespace: string,
  added?: Policy,
): Generator<readonly LintRemark[]> {
  const { namespace } = policy.ref;
  const stored = namespace === '' ? store.inForceIn('') : store.policiesFor(namespace);
  const all =
    added === undefined
      ? stored
      : [added, ...stored.filter(({ ref }) => ref.namespace !== '' || ref.name !== added.ref.name)];
  const namespaces = { get: (name: string) => (store.hasNamespace(name) ? store.labelsOf(name) : undefined) };
  return lintAgainstOtherPolicies(policy, all, { ownNamespace, namespaces });
}

function isFloorFor({ ref }: Policy, other: Policy): boolean {
  return ref.kind === 'LockPolicy' && other.spec.floor !== undefined;
}

/**
 * Yields the sets of other policies that a policy is linted together with: each ClusterLockPolicy with a floor, and each policy whose
 * values it may drop. A floor is also paired with each narrower ClusterLockPolicy, because the floor protects that policy's values too, on
 * the locks that both cover.
 */
function* partnersOf(
  policy: Policy,
  others: readonly Policy[],
  ofCluster: readonly Policy[],
): Generator<readonly Policy[]> {
  for (const floor of ofCluster.filter((other) => isFloorFor(policy, other))) {
    yield [floor];
    for (const other of ofCluster)
      if (other !== floor && (other.spec.match?.names ?? other.spec.match?.kinds) !== undefined)
        yield [floor, other];
  }
  for (const other of others) if (mayDropInheritedValues(policy, other)) yield [other];
}
