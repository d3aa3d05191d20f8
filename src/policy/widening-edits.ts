/**
 * Rejects an edit that removes a policy's limit on namespaces, or leaves its `match` or its selector empty. In a patch, a field without a value means
 * "remove it", so a blank line would otherwise widen the policy without leaving a trace.
 */
import { clusterPolicyDefinition, type ClusterLockPolicySpec } from './api.ts';
import { faultAt, type PolicyValidationError } from './policy.ts';
import { selectorAsRequirements } from './selector.ts';

const noLimitOnNamespaces = faultAt(
  ['match', 'namespaces'],
  "the edit removes the limit on namespaces (to mean all but the excluded ones, write `['*']`, or create a new policy without `match`)",
);

const emptyMatch = faultAt(
  ['match'],
  "the edit leaves it empty (to mean all locks, write `match.names: ['*']`, or delete `match`)",
);

const emptySelector = faultAt(
  ['match', 'namespaceSelector'],
  "the edit leaves it empty (to mean all, delete it and write `match.namespaces: ['*']`)",
);

/** @param lastValidSpec null if no version has been valid */
export function faultsOfEdit(
  lastValidSpec: unknown,
  after: ClusterLockPolicySpec,
): readonly PolicyValidationError[] {
  const { namespaces, namespaceSelector } = after.match ?? {};
  const isExplicit = namespaceSelector === undefined ? namespaces !== undefined : hasSelector(after);
  if (lastValidSpec === null || isExplicit) return [];
  const before = clusterPolicyDefinition.spec.safeParse(lastValidSpec).data ?? {};
  if (namespaces === undefined && losesLimit(before, after)) return [noLimitOnNamespaces];
  if (namespaceSelector !== undefined && hasSelector(before)) return [emptySelector];
  const isEmptied = after.match !== undefined && !hasMatchFields(after) && hasMatchFields(before);
  return isEmptied ? [emptyMatch] : [];
}

/** @param after neither names nor selects namespaces */
function losesLimit(before: ClusterLockPolicySpec, after: ClusterLockPolicySpec): boolean {
  if (hasSelector(before) || before.match?.namespaces?.includes('*') === false) return true;
  return hasExclusion(before) && !hasExclusion(after);
}

function hasExclusion({ match }: ClusterLockPolicySpec): boolean {
  return (match?.excludeNamespaces ?? []).length > 0;
}

function hasSelector({ match }: ClusterLockPolicySpec): boolean {
  return selectorAsRequirements(match?.namespaceSelector ?? {}).length > 0;
}

function hasMatchFields({ match = {} }: ClusterLockPolicySpec): boolean {
  return Object.keys(match).length > 0;
}
