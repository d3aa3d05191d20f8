/** What the cluster's policies mean for an installation's protection of `kube-system`. Pure. */
import { addOnNamespace, addOnPolicy } from '../../policy/add-ons.ts';
import type { PolicyStore } from '../../policy/store.ts';
import { policyComponents } from './components.ts';

/** The policy of each component, and a sample of the locks that it covers. `-` stands for any add-on, because no policy can name it. */
const components = [
  { policy: addOnPolicy.ref.name, lock: '-', whose: 'add-ons' },
  { policy: 'control-plane-guard', lock: 'kube-scheduler', whose: 'the control plane' },
];

/**
 * Whether the stand-in must cover `kube-system`, because a policy may reject writes there, now or after audit-only. The policies of removed
 * components do not count. The Helm chart has the same rule.
 */
export function needsStandInForKubeSystem(store: PolicyStore, removed: readonly string[]): boolean {
  const removedPolicies = Object.entries(policyComponents).flatMap(([component, name]) =>
    removed.includes(component) ? name : [],
  );
  const policies = store
    .policiesFor(addOnNamespace)
    .filter(({ ref }) => ref.namespace !== '' || !removedPolicies.includes(ref.name));
  const namingKubeSystem = policies.filter(({ spec }) => spec.match?.namespaces?.includes(addOnNamespace));
  if (namingKubeSystem.length === 0) return false;
  return [...namingKubeSystem, ...store.inForceIn(addOnNamespace)].some(
    ({ spec }) => (spec.rules ?? []).length > 0 || (spec.enforcement ?? 'Deny') === 'Deny',
  );
}

/** Names the policies that keep the components from following the installation's enforcement. */
export function overrideWarnings(store: PolicyStore): readonly string[] {
  return components.flatMap(({ policy, lock, whose }) => {
    if (store.get({ kind: 'ClusterLockPolicy', namespace: '', name: policy }) === undefined) return [];
    const effective = store.resolve({ kind: 'Lease', namespace: addOnNamespace, name: lock });
    if (effective === null) return [];
    const isRejected = effective.settings.enforcement.PrematureTakeover === 'Deny';
    if (isRejected === (store.enforcement === 'Deny')) return [];
    const source = effective.sources.get('rules[PrematureTakeover]') ?? effective.sources.get('enforcement');
    return `Warning: ${source ?? 'a policy'} overrides the installation’s enforcement, so thefts from ${whose} are ${isRejected ? 'still' : 'not'} rejected (docs/reference/installation.md#the-mode)`;
  });
}
