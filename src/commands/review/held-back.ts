/** Finds what keeps a cluster or a namespace from enforcing, and the policies that would still only audit or warn afterwards. Pure. */
import { whyNotInForce } from '../../features/policy-conditions/status.ts';
import { clausesOf, stepToEnforce } from '../../inspect/cluster/checks/enforce-step.ts';
import type { LogSourceOptions } from '../../inspect/logs/source.ts';
import { enforcementLabel, isExcludedNamespace } from '../../policy/built-in.ts';
import { describePolicy } from '../../policy/policy-ref.ts';
import type { Policy } from '../../policy/policy.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { joinWords } from '../../text/print/words.ts';
import { wouldChangeToDeny } from '../../enforcing/enforced.ts';
import {
  policyToEdit,
  realPoliciesIn,
  type LoadedPolicies,
} from '../../inspect/cluster/snapshot/loaded-policies.ts';

export type ClusterPolicies = Omit<LoadedPolicies, 'errors'>;

/** The settings that keep a cluster or a namespace from enforcing. */
export interface HeldBackBy {
  /** What sets the default enforcement: a label of lockwarden's namespace, or a flag of the replicas. Null if the default is Deny. */
  readonly byDefault: 'label' | 'flag' | null;
  readonly policies: readonly string[];
  /** The steps that turn enforcement on for good, as clauses for a sentence. */
  readonly changes: readonly string[];
  /** What to know before these steps, if anything. */
  readonly note?: string;
}

/** A policy that would not be fully enforced afterwards, and why. */
export interface LeftOutPolicy {
  readonly policy: string;
  readonly why: string;
}

export function heldBackIn(
  loaded: ClusterPolicies,
  { namespace, lockwardenNamespace }: LogSourceOptions,
): HeldBackBy {
  const { store } = loaded;
  const policies = policiesIn(store, namespace ?? null).filter((policy) =>
    wouldChangeToDeny(policy, namespace ?? null),
  );
  const source = store.labelsOf(lockwardenNamespace)[enforcementLabel] === undefined ? 'flag' : 'label';
  const byDefault = store.enforcement === 'Deny' ? null : source;
  const names = policies.map(({ ref }) => describePolicy(ref)).sort();
  const step = byDefault === null ? null : stepToEnforce(loaded, lockwardenNamespace);
  const toEdit = joinWords(names.map((name) => policyToEdit(loaded, name)));
  const changes = [
    ...(names.length > 0 ? [`set \`enforcement: Deny\` in ${toEdit}`] : []),
    ...(step === null ? [] : clausesOf(step)),
  ];
  const isDefaultUnread = byDefault === null && source === 'flag' && loaded.mayBeLeasesOnly === true;
  const note = isDefaultUnread ? unreadDefaultNote : step?.note;
  return { byDefault, policies: names, changes, ...(note !== undefined && { note }) };
}

const unreadDefaultNote =
  'Whether the replicas enforce by default is not known, because you may not read the webhook configuration.';

/** Whether a namespace needs a new LockPolicy to enforce, because something outside it holds that back. */
export function needsOwnPolicy(namespace: string | null, heldBack: HeldBackBy | null): namespace is string {
  if (namespace === null || heldBack === null || isExcludedNamespace(namespace)) return false;
  return heldBack.byDefault !== null || !heldBack.policies.every(isLockPolicyName);
}

export function isLockPolicyName(policy: string): boolean {
  return policy.startsWith('lockpolicy/');
}

/**
 * Lists the policies that are not in force, or would keep something at Audit or Warn. With `hasOwnPolicy`, the namespace's new policy
 * overrides the enforcement of all ClusterLockPolicies.
 */
export function leftOutIn(
  store: PolicyStore,
  namespace: string | null,
  hasOwnPolicy: boolean,
): readonly LeftOutPolicy[] {
  const applying = new Set(policiesIn(store, namespace));
  return realPoliciesIn(store)
    .filter(({ inForce }) => inForce === null || applying.has(inForce))
    .flatMap((stored) => {
      const { ref, inForce } = stored;
      const isOverridden = hasOwnPolicy && ref.kind === 'ClusterLockPolicy';
      const mayStayMild = inForce !== null && !isOverridden;
      const why = whyNotInForce(stored) ?? (mayStayMild ? whyMild(inForce, namespace) : null);
      return why === null ? [] : { policy: describePolicy(ref), why };
    })
    .sort((a, b) => (a.policy < b.policy ? -1 : 1));
}

/** Says what of a policy would stay at Audit or Warn. Null if nothing would. */
function whyMild(policy: Policy, namespace: string | null): string | null {
  const { enforcement = 'Deny', rules = [] } = policy.spec;
  if (enforcement !== 'Deny' && !wouldChangeToDeny(policy, namespace))
    return `the locks that it names stay at ${enforcement}`;
  const mild = rules.filter((rule) => rule.enforcement !== 'Deny');
  return mild.length === 0
    ? null
    : joinWords(mild.map((rule) => `${rule.reason} stays at ${rule.enforcement}`));
}

/**
 * The policies in force for a namespace, or with null for the whole cluster. In a namespace that is excluded by default, only those that
 * name it count.
 */
export function policiesIn(store: PolicyStore, namespace: string | null): readonly Policy[] {
  if (namespace === null) return realPoliciesIn(store).flatMap(({ inForce }) => inForce ?? []);
  return store
    .policiesFor(namespace)
    .filter(
      ({ spec }) => !isExcludedNamespace(namespace) || spec.match?.namespaces?.includes(namespace) === true,
    );
}
