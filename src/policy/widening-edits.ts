/**
 * Refuses an edit that removes a policy's limit on namespaces, or leaves its `match` empty. In a patch, a field without a value means
 * "remove it", so a blank line would otherwise widen the policy without leaving a trace.
 */
import { clusterPolicyDefinition, type ClusterLockPolicySpec } from './api.ts';
import type { PolicyValidationError } from './policy.ts';
import { selectorAsRequirements } from './selector.ts';

const noLimitOnNamespaces: PolicyValidationError = {
  path: ['spec', 'match', 'namespaces'],
  field: 'spec.match.namespaces',
  why: "the edit removes the limit on namespaces (to mean all, write `['*']`, or create a new policy without `match`)",
};

const emptyMatch: PolicyValidationError = {
  path: ['spec', 'match'],
  field: 'spec.match',
  why: "the edit leaves it empty (to mean all locks, write `match.names: ['*']`, or delete `match`)",
};

/** @param lastValidSpec null if no version has been valid */
export function faultsOfEdit(
  lastValidSpec: unknown,
  after: ClusterLockPolicySpec,
): readonly PolicyValidationError[] {
  if (lastValidSpec === null || after.match?.namespaces !== undefined || hasSelector(after)) return [];
  const before = clusterPolicyDefinition.spec.safeParse(lastValidSpec).data ?? {};
  if (limitsNamespaces(before)) return [noLimitOnNamespaces];
  const isEmptied = after.match !== undefined && !hasMatchFields(after) && hasMatchFields(before);
  return isEmptied ? [emptyMatch] : [];
}

function limitsNamespaces(spec: ClusterLockPolicySpec): boolean {
  return hasSelector(spec) || spec.match?.namespaces?.includes('*') === false;
}

function hasSelector({ match }: ClusterLockPolicySpec): boolean {
  return selectorAsRequirements(match?.namespaceSelector ?? {}).length > 0;
}

function hasMatchFields({ match = {} }: ClusterLockPolicySpec): boolean {
  return Object.keys(match).length > 0;
}
