/**
 * Finds the namespaces whose label `lockwarden.dev/enforcement` has no effect. People who know Pod Security put it on a team's namespace,
 * but it sets the mode only on lockwarden's own. Pure.
 */
import { quoteUntrustedText } from '../../../core/message.ts';
import { enforcementLabel } from '../../../policy/built-in.ts';
import type { Policy } from '../../../policy/policy.ts';
import type { PolicyStore } from '../../../policy/store.ts';
import type { ClusterSnapshot } from '../snapshot/snapshot.ts';

export interface IgnoredLabel {
  readonly namespace: string;
  readonly message: string;
}

/** @param only the one namespace to look at, or null for all */
export function ignoredLabelsIn(snapshot: ClusterSnapshot, only: string | null): readonly IgnoredLabel[] {
  const { own, objects, context, ownNamespace } = snapshot;
  // In these cases, another namespace than `ownNamespace` may be lockwarden's.
  if (own.state === 'Elsewhere' || objects.installations !== null) return [];
  const { store, errors } = context.policies;
  const doubt = errors.length === 0 ? '' : ', unless a ClusterLockPolicy selects by it';
  const names = only === null ? [...store.namespaces].sort() : [only];
  return names.flatMap((namespace) => {
    const value = store.labelsOf(namespace)[enforcementLabel];
    const isOfTeam = namespace !== ownNamespace && store.standsFor(namespace) === null;
    if (value === undefined || !isOfTeam || isUsedByPolicy(store, namespace)) return [];
    const label = quoteUntrustedText(`${enforcementLabel}=${value}`);
    const fact = `the label ${label} on the namespace ${namespace} is ignored${doubt}: it sets the mode only on lockwarden’s own namespace`;
    const advice = 'Remove it, and set `enforcement` in a policy (docs/policies.md#exempt-a-namespace)';
    return { namespace, message: `${fact}. ${advice}` };
  });
}

/** Whether a ClusterLockPolicy gives the namespace's label a meaning, by its `namespaceSelector`. */
function isUsedByPolicy(store: PolicyStore, namespace: string): boolean {
  const labels = store.labelsOf(namespace);
  const { [enforcementLabel]: value, ...otherLabels } = labels;
  const clusterPolicies = store.inForceIn('');
  const selecting = clusterPolicies.filter(selectsByLabel);
  // Where policies select by the label, the value that is the cluster's default needs no policy.
  if (selecting.length > 0 && value === store.enforcement) return true;
  return selecting.some(
    ({ scope }) => scope.namespaceRank(namespace, labels) !== scope.namespaceRank(namespace, otherLabels),
  );
}

function selectsByLabel({ spec }: Policy): boolean {
  const { matchLabels = {}, matchExpressions = [] } = spec.match?.namespaceSelector ?? {};
  return enforcementLabel in matchLabels || matchExpressions.some(({ key }) => key === enforcementLabel);
}
