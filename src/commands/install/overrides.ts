/** Finds the policies that keep the components for `kube-system` from following the installation's enforcement. Pure. */
import { addOnNamespace, addOnPolicy } from '../../policy/add-ons.ts';
import type { PolicyStore } from '../../policy/store.ts';

/** The policy of each component, and a lock that stands for those that it covers. No policy can name the lock `-`. */
const components = [
  { policy: addOnPolicy.ref.name, lock: '-', whose: 'add-ons' },
  { policy: 'control-plane-guard', lock: 'kube-scheduler', whose: 'the control plane' },
];

export function overrideWarnings(store: PolicyStore): readonly string[] {
  return components.flatMap(({ policy, lock, whose }) => {
    if (store.get({ kind: 'ClusterLockPolicy', namespace: '', name: policy }) === undefined) return [];
    const effective = store.resolve({ kind: 'Lease', namespace: addOnNamespace, name: lock });
    if (effective === null) return [];
    const isRejected = effective.settings.enforcement.PrematureTakeover === 'Deny';
    if (isRejected === (store.enforcement === 'Deny')) return [];
    const source = effective.sources.get('rules[PrematureTakeover]') ?? effective.sources.get('enforcement');
    return `Warning: ${source ?? 'a policy'} overrides the installation’s enforcement, so thefts from ${whose} are ${isRejected ? 'still' : 'not'} rejected (docs/install-options.md#audit-only)`;
  });
}
