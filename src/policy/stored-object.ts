/** Reads a policy as the API server has stored it. Replicas and commands both use this, so that they put the same version in force. */
import { at, isObject, parseJson, textAt } from '../core/locks/json.ts';
import type { PolicyObject } from './policy.ts';
import type { PolicyRef } from './policy-ref.ts';

export function policyObjectOf(ref: PolicyRef, object: unknown): PolicyObject {
  const lastValid = at(object, 'status', 'lastValid');
  const generation = generationAt(object, 'metadata');
  // Usually the status repeats the present version, which need not be parsed twice.
  const isEarlier = generationAt(lastValid) < generation;
  const spec = isEarlier ? parseJson(textAt(lastValid, 'spec')) : null;
  return {
    ref,
    generation,
    spec: at(object, 'spec'),
    createdAt: textAt(object, 'metadata', 'creationTimestamp'),
    ...(isObject(spec) && { lastValid: { generation: generationAt(lastValid), spec } }),
  };
}

/** The `generation` of the object at a path; 0 if it has none. */
export function generationAt(value: unknown, ...path: readonly string[]): number {
  const generation = at(value, ...path, 'generation');
  return typeof generation === 'number' ? generation : 0;
}
