/**
 * Merges lock policies into one that rejects no more than any of them. The stand-in must never reject what the webhook would allow, so it
 * uses this policy where it cannot work out which of them apply to a lock, as when too many name patterns overlap. Pure.
 */
import { fieldNames, fields, type RelaxingField } from '../../policy/fields.ts';
import type { PolicyLayer, Policy } from '../../policy/policy.ts';
import { PolicyLockMatcher } from '../../policy/scope.ts';
import { mergeExemptions } from './scope.ts';

/** The fields that say whether the rules which the stand-in checks reject, warn or only audit. */
const enforcementFields = [
  'enforcement',
  'rules[PrematureTakeover]',
  'rules[ForeignRelease]',
  'rules[StrippedTiming]',
  'rules[EvidenceTampered]',
] as const;
/** The fields with which a policy can allow a write that the stand-in would otherwise reject. */
const relaxingFields = [
  ...enforcementFields,
  'profile',
  ...fieldNames.filter((name) => fields[name].relaxes),
] as const;

/** Whether a policy sets a floor, or any field that the stand-in depends on. */
export function policyAffectsStandIn({ spec, layer }: Policy): boolean {
  return spec.floor !== undefined || relaxingFields.some((field) => layer[field] !== undefined);
}

/** Merges policies into one that covers all locks and has no floor. Returns a list of that policy, or an empty list if there are none. */
export function mildestPolicyOf(policies: readonly Policy[]): readonly Policy[] {
  const [first] = policies;
  if (first === undefined) return [];
  const allLocks = new PolicyLockMatcher(first.ref, {});
  return [{ ...first, spec: {}, scope: allLocks, layer: mildestValuesOf(policies) }];
}

/** The values that the merged policy sets: the longest tolerance, all exemptions, and `Warn` wherever any policy does not reject. */
function mildestValuesOf(policies: readonly Policy[]): PolicyLayer {
  const valuesOf = <F extends keyof PolicyLayer>(field: F) =>
    policies.map(({ layer }) => layer[field]).filter((value) => value != null);
  const tolerances = valuesOf('tolerance');
  const exempt = valuesOf('exempt');
  const layer: PolicyLayer = {
    // A LockPolicy with a `profile` discards the `rules` of ClusterLockPolicies. Only that matters here, so any profile will do.
    profile: valuesOf('profile')[0],
    tolerance: tolerances.length > 0 ? Math.max(...tolerances) : undefined,
    exempt: exempt.length > 0 ? mergeExemptions(exempt) : undefined,
  } satisfies Record<RelaxingField | 'profile', unknown>;
  // The stand-in can only reject or allow, so `Warn` and `Audit` are the same to it.
  for (const field of enforcementFields)
    if (valuesOf(field).some((value) => value !== 'Deny')) layer[field] = 'Warn';
  return layer;
}
