/**
 * Extracts the spec, the generation and the last valid version from a policy object in the API server. The webhook and the CLI commands
 * both use this file, so that they agree on which version of a policy is in force.
 */
import type { LockPolicyObject } from './api.ts';
import { isObject, parseJson } from '../core/locks/json.ts';
import type { UnvalidatedPolicy } from './policy.ts';
import type { PolicyRef } from './policy-ref.ts';

export function readPolicyObject(ref: PolicyRef, object: LockPolicyObject): UnvalidatedPolicy {
  const [generation, saved] = [generationOf(object), lastValidGenerationOf(object)];
  // Usually `status.lastValid` repeats the current `spec`, and need not be parsed.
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

export function lastValidGenerationOf({ status }: LockPolicyObject): number {
  return status?.lastValid?.generation ?? 0;
}
