/** Finds invalid policies, and the problems that policies report in their status, which even a team can read in its namespace. Pure. */
import { describePolicy } from '../../../policy/policy-ref.ts';
import { realPoliciesIn, type LoadedPolicies } from '../snapshot/loaded-policies.ts';
import { hasOpenFloor } from '../../../policy/floor.ts';
import { lacksScope } from '../../../policy/namespace-scope.ts';
import { describeFault } from '../../../policy/policy.ts';
import type { InvalidFence } from '../snapshot/snapshot.ts';

export interface PolicyProblem {
  readonly policy: string;
  /** The type of the policy's condition that reports it, such as `LocksOut`. */
  readonly condition: string;
  readonly message: string;
}

export function fenceProblemOf({ fence, message }: InvalidFence): PolicyProblem {
  return { policy: fence, condition: 'Invalid', message: `it is invalid: ${message}` };
}

/** The conditions of a policy that report a problem when they are true, the worst first. */
const badIfTrue = ['LocksOut', 'Mistaken', 'Conflicted', 'HasWarnings'];

/**
 * Lists the problems that the policies' conditions report, the worst first, and then the invalid policies.
 *
 * @param namespace if given, a ClusterLockPolicy counts only if it keeps a holder of that namespace from taking its lock again
 */
export function policyProblemsIn(
  policies: LoadedPolicies,
  namespace: string | null,
): readonly PolicyProblem[] {
  const stored = new Map([...policies.store.policies].map((each) => [describePolicy(each.ref), each]));
  // A condition of an earlier generation may be about a mistake that has just been corrected.
  const current = policies.statuses.flatMap(({ policy, conditions }) => {
    const generation = stored.get(policy)?.generation ?? 0;
    return conditions
      .filter(({ observedGeneration = generation }) => observedGeneration >= generation)
      .map((each) => ({ ...each, policy }));
  });
  const reported = [
    ...badIfTrue.flatMap((bad) => current.filter(({ type, status }) => type === bad && status === 'True')),
    ...current.filter(({ type, reason }) => type === 'Ready' && reason === 'OverLimit'),
  ].map(({ policy, type, message }) => ({ policy, condition: type, message }));
  const invalid = describeInvalidPolicies(policies).map(({ policy, message }) => ({
    policy,
    condition: 'Invalid',
    message: `it is invalid: ${message}`,
  }));
  return [...reported, ...invalid].filter(
    ({ policy, condition, message }) =>
      namespace === null ||
      stored.get(policy)?.ref.namespace === namespace ||
      (condition === 'LocksOut' && message.includes(`/${namespace}/`)),
  );
}

/** A policy whose condition `LocksOut` says that a present holder could not acquire its lock again. */
export type LockoutPolicy = Omit<PolicyProblem, 'condition'>;

export function lockoutPoliciesIn({ statuses }: LoadedPolicies): readonly LockoutPolicy[] {
  return statuses.flatMap(({ policy, conditions }) =>
    conditions
      .filter((each) => each.type === 'LocksOut' && each.status === 'True')
      .map((each) => ({ policy, message: each.message })),
  );
}

export interface InvalidPolicy {
  readonly policy: string;
  readonly faults: readonly string[];
}

export function invalidPoliciesIn({ store }: LoadedPolicies): readonly InvalidPolicy[] {
  return realPoliciesIn(store)
    .filter(({ faults }) => faults.length > 0)
    .map(({ ref, faults }) => ({
      policy: describePolicy(ref),
      faults: faults.map(describeFault),
    }));
}

/** Says for each invalid policy what is wrong with it, and what is in force instead. */
export function describeInvalidPolicies({
  store,
}: LoadedPolicies): readonly Omit<PolicyProblem, 'condition'>[] {
  return realPoliciesIn(store)
    .filter(({ faults }) => faults.length > 0)
    .map(({ ref, faults, inForce }) => {
      const instead =
        inForce === null
          ? 'it has no effect, so the other policies and the defaults apply'
          : `its last valid version (generation ${inForce.generation}) stays in force`;
      return { policy: describePolicy(ref), message: `${faults.map(describeFault).join('; ')}; ${instead}` };
    });
}

/** The policies whose floor lets teams turn their protection off. That may be meant, so it is no problem. */
export function openFloorsIn({ store }: LoadedPolicies): readonly string[] {
  return realPoliciesIn(store)
    .filter(({ inForce }) => inForce !== null && hasOpenFloor(inForce))
    .map(({ ref }) => describePolicy(ref));
}

/**
 * The valid ClusterLockPolicies without a scope. They stay in force, but cannot be created again. An invalid one is left out, because its
 * author may not have meant the whole cluster.
 */
export function unscopedPoliciesIn({ store }: Pick<LoadedPolicies, 'store'>): readonly string[] {
  return realPoliciesIn(store)
    .filter(({ inForce, faults }) => inForce !== null && faults.length === 0 && lacksScope(inForce))
    .map(({ ref }) => describePolicy(ref));
}
