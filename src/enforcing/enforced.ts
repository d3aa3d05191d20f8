/** Works out the settings that locks would have once enforcement is on: audit-only mode has ended, and no policy holds it back. Pure. */
import type { LockRef } from '../core/lock.ts';
import { isExcludedNamespace } from '../policy/built-in.ts';
import { describePolicy } from '../policy/policy-ref.ts';
import type { Policy } from '../policy/policy.ts';
import type { PolicyStore } from '../policy/store.ts';
import { restrictsCandidates } from './reelection.ts';
import type { EnforcedLock } from './requirements.ts';
import { checksOf, shortHashOf } from '../policy/checks.ts';
import { selectorAsRequirements, selectorMatches, type Labels } from '../policy/selector.ts';

/**
 * The settings that a lock would have once enforcement is turned on. Null if the lock is excluded.
 *
 * @param namespace the one that would enforce; null for the whole cluster
 * @param added policies that do not exist yet
 * @param loggedPolicy the policy that a log record of the lock names
 */
export function enforcedLockOf(
  store: PolicyStore,
  lock: LockRef,
  namespace: string | null,
  added: readonly Policy[] = [],
  loggedPolicy = '',
): EnforcedLock | null {
  const labels = store.hasNamespace(lock.namespace) ? undefined : formerLabels(store, lock, loggedPolicy);
  // The guessed labels of a deleted namespace may match any ClusterLockPolicy. Those are stored under the empty namespace.
  const inForce = [...(labels ? store.inForceIn('') : []), ...store.policiesFor(lock.namespace)];
  const all = [...inForce.map((each) => enforced(each, namespace)), ...added];
  const policies = [...new Map(all.map((policy) => [describePolicy(policy.ref), policy])).values()];
  const effective = store.resolveEnforcing(lock, policies, labels);
  return effective && { lock, settings: effective.settings };
}

/**
 * Guesses the labels of a deleted namespace from the policy that a record names. A deleted namespace had the labels that its policy
 * selects, and so will the next one like it.
 */
function formerLabels(store: PolicyStore, { namespace }: LockRef, loggedPolicy: string): Labels {
  const policy = store.inForceIn('').find(({ ref }) => describePolicy(ref) === loggedPolicy);
  const requirements = selectorAsRequirements(policy?.spec.match?.namespaceSelector ?? {});
  const valueOf = (key: string): string => {
    const matchExpressions = requirements.filter((each) => each.key === key);
    const values = [...matchExpressions.flatMap((each) => each.values ?? []), ''];
    // `?` is not a valid value, so no `NotIn` lists it.
    return values.find((value) => selectorMatches({ matchExpressions }, { [key]: value })) ?? '?';
  };
  const labels = requirements
    .filter(({ operator }) => operator === 'In' || operator === 'Exists')
    .map(({ key }) => [key, valueOf(key)] as const);
  return { ...Object.fromEntries(labels), ...store.labelsOf(namespace) };
}

const hashes = new WeakMap<readonly Policy[], string>();

/** A hash of the namespace's policies. It changes with them, except when one begins to enforce, or gets another message. */
export function policiesHashOf(store: PolicyStore, namespace: string): string {
  const policies = store.policiesFor(namespace);
  const textOf = (policy: Policy): string =>
    JSON.stringify([
      policy.ref.kind,
      { ...checksOf(policy.spec), enforcement: enforced(policy, namespace).layer.enforcement },
    ]);
  return hashes.getOrInsertComputed(policies, () => shortHashOf(policies.map(textOf).sort().join()));
}

/**
 * Whether a policy turns enforcement off for all locks in its scope, or tries out requirements with `Audit`. Any other policy that names
 * particular locks is a deliberate exception, and stays when enforcement is turned on.
 */
function holdsBackEnforcement(policy: Policy): boolean {
  const { enforcement = 'Deny' } = policy.layer;
  if (enforcement === 'Audit' && restrictsCandidates(policy)) return true;
  return enforcement !== 'Deny' && (policy.spec.match?.names?.includes('*') ?? true);
}

/**
 * Whether a policy would change to `Deny` when `namespace` begins to enforce. Null means the whole cluster, which does not include the
 * system namespaces that a policy only observes.
 */
export function wouldChangeToDeny(policy: Policy, namespace: string | null): boolean {
  const isOfSystem = policy.spec.match?.namespaces?.every((each) => isExcludedNamespace(each)) === true;
  return holdsBackEnforcement(policy) && !(isOfSystem && namespace === null);
}

function enforced(policy: Policy, namespace: string | null): Policy {
  return wouldChangeToDeny(policy, namespace)
    ? { ...policy, layer: { ...policy.layer, enforcement: 'Deny' } }
    : policy;
}
