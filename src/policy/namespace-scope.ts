/**
 * The *scope* of a ClusterLockPolicy: the namespaces that it names, or selects by labels. A new policy needs one, so that no slip can make it
 * cover the whole cluster. A stored one without a scope covers what `namespaces: ['*']` does. scope-rule.ts has the same checks in CEL.
 */
import type { ClusterLockPolicySpec } from './api.ts';
import type { Policy } from './policy.ts';
import { selectorAsRequirements } from './selector.ts';

export function lacksScope({ ref, spec }: Pick<Policy, 'ref' | 'spec'>): boolean {
  return ref.kind === 'ClusterLockPolicy' && !hasScope(spec);
}

export function hasScope(spec: ClusterLockPolicySpec): boolean {
  return spec.match?.namespaces !== undefined || hasSelector(spec);
}

/** Whether the scope is narrower than `['*']`. */
export function limitsNamespaces(spec: ClusterLockPolicySpec): boolean {
  return hasSelector(spec) || spec.match?.namespaces?.includes('*') === false;
}

export function hasSelector({ match }: ClusterLockPolicySpec): boolean {
  return selectorAsRequirements(match?.namespaceSelector ?? {}).length > 0;
}
