/**
 * Finds a stored policy that has lost a limit of its last valid version. The CRDs reject such an edit (edit-rules.ts, scope-rule.ts). But
 * older CRDs have stored it, and it must not come into force with an upgrade, or with the next edit of another field.
 */
import { isDeepStrictEqual } from 'node:util';
import { jsonValueAt } from '../general/json.ts';
import { clusterPolicyDefinition, type ClusterLockPolicySpec } from './api.ts';
import { isMarkedInvalid } from './applied-slips.ts';
import { allLocksAdvice, emptySelectorAdvice } from './edit-rules.ts';
import { hasScope, hasSelector, limitsNamespaces } from './namespace-scope.ts';
import { faultAt, type PolicyValidationError } from './policy.ts';
import { scopeAdvice } from './scope-rule.ts';

/** @param lastValidSpec null if no version has been valid */
export function lostLimitsOf(object: unknown, lastValidSpec: unknown): readonly PolicyValidationError[] {
  const spec = jsonValueAt(object, 'spec');
  if (lastValidSpec === null || isDeepStrictEqual(spec, lastValidSpec)) return [];
  const before = clusterPolicyDefinition.spec.safeParse(lastValidSpec).data;
  const after = clusterPolicyDefinition.spec.safeParse(spec).data;
  const advice = before && after && adviceOnLoss(before, after, isMarkedInvalid(object));
  return advice ? [faultAt(['match'], `an edit has removed one of its limits (${advice})`)] : [];
}

function adviceOnLoss(before: ClusterLockPolicySpec, after: ClusterLockPolicySpec, isInvalid: boolean) {
  const loses = (field: 'kinds' | 'excludeNames' | 'excludeNamespaces'): boolean =>
    before.match?.[field] !== undefined && after.match?.[field] === undefined;
  if (!hasScope(after) && (limitsNamespaces(before) || loses('excludeNamespaces'))) return scopeAdvice;
  if (after.match?.namespaceSelector && !hasSelector(after) && hasSelector(before))
    return emptySelectorAdvice;
  if (after.match?.names !== undefined) return null;
  // The last exclusion may go. But if the status calls the empty `match` invalid, its author counts on the last valid version.
  const staysEmptied = isInvalid && isDeepStrictEqual(after.match, {}) && loses('excludeNames');
  const losesNames = before.match?.names?.includes('*') === false;
  return losesNames || loses('kinds') || staysEmptied ? allLocksAdvice : null;
}
