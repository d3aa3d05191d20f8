/** Reads a policy as the API server has stored it. Replicas and commands both use this, so that they put the same version in force. */
import type { LockPolicyObject } from './api.ts';
import { isObject, parseJson } from '../core/locks/json.ts';
import type { UnvalidatedPolicy } from './policy.ts';
import type { PolicyRef } from './policy-ref.ts';

export function unvalidatedPolicyFromApiObject(ref: PolicyRef, object: LockPolicyObject): UnvalidatedPolicy {
  const [generation, saved] = [generationOf(object), lastValidGenerationOf(object)];
  // Usually the status repeats the present version, which need not be parsed twice.
  const spec = saved < generation ? parseJson(object.status?.lastValid?.spec ?? '') : null;
  return {
    ref,
    generation,
    spec: object.spec,
    createdAt: object.metadata?.creationTimestamp ?? '',
    ...(isObject(spec) && { lastValid: { generation: saved, spec } }),
  };
}

export function generationOf({ metadata }: LockPolicyObject): number {
  return metadata?.generation ?? 0;
}

/** The generation of the last valid version in a policy's status; 0 if it names none. */
export function lastValidGenerationOf({ status }: LockPolicyObject): number {
  return status?.lastValid?.generation ?? 0;
}
