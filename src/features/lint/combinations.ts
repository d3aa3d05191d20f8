/**
 * Lints a policy together with others, on made-up locks that they all cover: finds its values that a floor overrules, and the inherited
 * values that it drops.
 */
import type { EffectivePolicy } from '../../policy/effective.ts';
import type { Policy } from '../../policy/policy.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import { resolveEffectivePolicy } from '../../policy/resolve.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { lintDroppedValues, mayDropInherited } from './dropped.ts';
import { labelsSatisfying, policiesMayOverlap, exampleLocksOf, type LintContext } from './example-locks.ts';
import { lintRemarksMax, type LintRemark } from './finding.ts';
import { lintBelowFloor } from './floors.ts';

export function lintOverrides(policy: Policy, effective: EffectivePolicy): readonly LintRemark[] {
  return [...lintBelowFloor(policy, effective), ...lintDroppedValues(policy, effective)];
}

/**
 * Lints a policy together with the others. It yields the new remarks after each made-up lock, so that the caller can stop early.
 *
 * @param all the ClusterLockPolicies, and the LockPolicies of the policy's namespace. Another version of `policy` in this list is ignored
 */
function* lintAgainstOthers(
  policy: Policy,
  all: readonly Policy[],
  context: LintContext,
): Generator<readonly LintRemark[]> {
  const { name, namespace } = policy.ref;
  if (!all.some((other) => isFloorFor(policy, other) || mayDropInherited(policy, other))) return;
  const others = all.filter(
    (other) =>
      (other.ref.name !== name || other.ref.namespace !== namespace) && policiesMayOverlap(policy, other),
  );
  const ofCluster = others.filter(({ ref }) => ref.kind === 'ClusterLockPolicy');
  const { ownNamespace, enforcement = 'Deny' } = context;
  const reported = new Set<string>();
  for (const partners of partnersOf(policy, others, ofCluster)) {
    const policies = [...new Set([policy, ...partners, ...ofCluster])];
    const resolved = new Map<string, EffectivePolicy>();
    for (const example of exampleLocksOf([policy, ...partners], context)) {
      const sizeBefore = resolved.size;
      const effective = resolveEffectivePolicy({ ...example, policies, ownNamespace, enforcement }, resolved);
      // The cache does not grow for a lock with the same policies as an earlier one, which has the same problems.
      const isNew = effective !== null && resolved.size !== sizeBefore;
      const found = isNew ? lintOverrides(policy, effective) : [];
      const remarks = found.filter(({ message }) => !reported.has(message));
      for (const { message } of remarks) reported.add(message);
      yield remarks;
      if (reported.size >= lintRemarksMax) return;
    }
    // Even a search that finds no lock takes time, so the caller may want to stop.
    yield [];
  }
}

/** LIMIT: each selector that is assumed to match repeats the whole check of a policy. */
const assumedSelectorsMax = 8;

/**
 * Lints a policy together with the others in the files. 0.9.0 has stored a floor without `enforcement` as one of `Audit`, and applying the
 * file again leaves that in place. Files cannot show it, so a remark that depends on it says so.
 */
export function lintAgainstFiles(
  policy: Policy,
  all: readonly Policy[],
  context: LintContext,
): readonly LintRemark[] {
  const remarks = lintAssumingLabels(policy, all, context);
  if (remarks.length === 0 || !all.some(hasImplicitFloor)) return remarks;
  const ifStored = lintAssumingLabels(policy, all.map(withAuditFloor), context);
  const certain = new Set(ifStored.map(({ message }) => message));
  return remarks.map((remark) =>
    remark.rule !== 'BelowFloor' || certain.has(remark.message)
      ? remark
      : {
          ...remark,
          message: `${remark.message}, unless 0.9.0 has stored that floor, which then has \`Audit\``,
          suggestion: `${remark.suggestion}; to be certain, give the floor an \`enforcement\``,
        },
  );
}

function hasImplicitFloor({ spec: { floor } }: Policy): boolean {
  return floor !== undefined && floor.enforcement === undefined;
}

function withAuditFloor(policy: Policy): Policy {
  if (!hasImplicitFloor(policy)) return policy;
  return { ...policy, spec: { ...policy.spec, floor: { ...policy.spec.floor, enforcement: 'Audit' } } };
}

/**
 * Files often lack the Namespace, whose labels decide whether a floor applies. This then also reports what would happen if the
 * ClusterLockPolicy's selector matched.
 */
function lintAssumingLabels(
  policy: Policy,
  all: readonly Policy[],
  context: LintContext,
): readonly LintRemark[] {
  const { namespace } = policy.ref;
  const certain = [...lintAgainstOthers(policy, all, context)].flat();
  if (namespace === '' || context.namespaces.get(namespace) !== undefined) return certain;
  const remarks = new Map(certain.map((remark) => [remark.message, remark]));
  const selecting = all.filter(
    (other) =>
      other.spec.match?.namespaceSelector !== undefined &&
      (isFloorFor(policy, other) || mayDropInherited(policy, other)) &&
      policiesMayOverlap(policy, other),
  );
  for (const { ref, spec } of selecting.slice(0, assumedSelectorsMax)) {
    const namespaces = new Map([[namespace, labelsSatisfying([spec.match?.namespaceSelector ?? {}]) ?? {}]]);
    for (const remark of [...lintAgainstOthers(policy, all, { ...context, namespaces })].flat())
      if (!remarks.has(remark.message))
        remarks.set(remark.message, {
          ...remark,
          message: `if ${describePolicy(ref)} selects its namespace, ${remark.message}`,
          suggestion: `${remark.suggestion}; to be certain, add the Namespace to the files`,
        });
  }
  return [...remarks.values()];
}

/** Lints a policy together with those in force in the cluster. `added` is a ClusterLockPolicy that is about to be stored. */
export function lintAgainstCluster(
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
  return lintAgainstOthers(policy, all, lintContextOf(store, ownNamespace));
}

export function lintContextOf(store: PolicyStore, ownNamespace: string): LintContext {
  const namespaces = { get: (name: string) => (store.hasNamespace(name) ? store.labelsOf(name) : undefined) };
  return { ownNamespace, namespaces, enforcement: store.enforcement };
}

function isFloorFor({ ref }: Policy, other: Policy): boolean {
  return ref.kind === 'LockPolicy' && other.spec.floor !== undefined;
}

/**
 * Yields each ClusterLockPolicy with a floor, and each policy whose values `policy` may drop. A floor is also paired with each narrower
 * ClusterLockPolicy, whose values it protects on the locks that both cover.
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
  for (const other of others) if (mayDropInherited(policy, other)) yield [other];
}
