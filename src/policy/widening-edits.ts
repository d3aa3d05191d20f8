/**
 * Rejects an edit that leaves a policy's `match` or its selector empty. In a patch, a field without a value means "remove it", so a blank line
 * would otherwise widen the policy without leaving a trace.
 */
import { clusterPolicyDefinition, type ClusterLockPolicySpec } from './api.ts';
import { hasScope, hasSelector, limitsNamespaces } from './namespace-scope.ts';
import { faultAt, type PolicyValidationError } from './policy.ts';
import { scopeAdvice } from './scope-rule.ts';

const lostScope = faultAt(
  ['match', 'namespaces'],
  `the edit removes the limit on namespaces (${scopeAdvice})`,
);

const emptyMatch = faultAt(
  ['match'],
  "the edit leaves it empty (to mean all locks, write `match.names: ['*']`, or delete `match`)",
);

const emptySelector = faultAt(
  ['match', 'namespaceSelector'],
  'the edit leaves it empty (to mean all of `match.namespaces`, delete it)',
);

/** @param lastValidSpec null if no version has been valid */
export function faultsOfEdit(
  lastValidSpec: unknown,
  after: ClusterLockPolicySpec,
): readonly PolicyValidationError[] {
  const hasEmptySelector = after.match?.namespaceSelector !== undefined && !hasSelector(after);
  if (lastValidSpec === null || (hasScope(after) && !hasEmptySelector)) return [];
  const before = clusterPolicyDefinition.spec.safeParse(lastValidSpec).data ?? {};
  if (losesLimit(before, after)) return [lostScope];
  if (hasEmptySelector && hasSelector(before)) return [emptySelector];
  const isEmptied = after.match !== undefined && !hasMatchFields(after) && hasMatchFields(before);
  return isEmptied ? [emptyMatch] : [];
}

/** The CRD rejects such an edit. But that of 0.10.0 has stored it if no replica was asked, and it must not come into force with the upgrade. */
function losesLimit(before: ClusterLockPolicySpec, after: ClusterLockPolicySpec): boolean {
  const losesExclusions = hasExclusions(before) && !hasExclusions(after);
  return !hasScope(after) && (limitsNamespaces(before) || losesExclusions);
}

function hasExclusions({ match }: ClusterLockPolicySpec): boolean {
  return match?.excludeNamespaces !== undefined;
}

function hasMatchFields({ match = {} }: ClusterLockPolicySpec): boolean {
  return Object.keys(match).length > 0;
}
