/**
 * Extracts the spec, the generation and the last valid version from a policy object in the API server. The webhook and the CLI commands
 * both use this file, so that they agree on which version of a policy is in force.
 */
import type { LockPolicyObject } from './api.ts';
import { isObject, parseJson } from '../general/json.ts';
import type { UnvalidatedPolicy } from './policy.ts';
import type { PolicyRef } from './policy-ref.ts';
import { checkedPolicyKinds, hasUnknownField } from './slips.ts';
import { storedSlipsOf } from './stored-slips.ts';
import { lostLimitsOf } from './widening-edits.ts';

export function readPolicyObject(ref: PolicyRef, object: LockPolicyObject): UnvalidatedPolicy {
  const kind = checkedPolicyKinds[ref.kind];
  const saved = parseJson(object.status?.lastValid?.spec ?? '');
  // The API server does not check an unknown field, so it may be nested too deeply to be measured for the quota. Such a spec is left out.
  const isUnchecked = hasUnknownField(object, kind);
  // A later version may have saved a field that this one would ignore.
  const isUsable = isObject(saved) && !hasUnknownField({ spec: saved }, kind);
  return {
    ref,
    generation: generationOf(object),
    spec: isUnchecked ? {} : object.spec,
    slipsAfter: (lastValidSpec) => {
      const slips = storedSlipsOf(object, kind, lastValidSpec);
      return slips.length > 0 ? slips : lostLimitsOf(object, lastValidSpec);
    },
    createdAt: object.metadata?.creationTimestamp ?? '',
    ...(isUsable && { lastValid: { generation: lastValidGenerationOf(object), spec: saved } }),
  };
}

export function generationOf({ metadata }: LockPolicyObject): number {
  return metadata?.generation ?? 0;
}

export function lastValidGenerationOf({ status }: LockPolicyObject): number {
  return status?.lastValid?.generation ?? 0;
}
