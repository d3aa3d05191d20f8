/** Evaluates a ValidatingAdmissionPolicy that lockwarden generated, as an API server would. */
import type { AdmissionPolicy } from '../../kube-client/objects.ts';
import type { JsonObject } from '../../general/json.ts';
import {
  jsonToCelVariables,
  evaluateCel,
  evaluateCelCondition,
  meetsMatchConditions,
} from './expressions.ts';

/**
 * Evaluates a policy for a request, and returns the rejection message, or null if it is allowed. Assumes that the policy's resource rules
 * match.
 */
export function celRejectionOf({ spec = {} }: AdmissionPolicy, input: JsonObject): string | null {
  const variables: Record<string, unknown> = {};
  const scope = { ...jsonToCelVariables(input), variables };
  if (!meetsMatchConditions(spec, scope)) return null;
  for (const { name = '', expression = '' } of spec.variables ?? [])
    variables[name] = evaluateCel(expression, scope);
  const violated = spec.validations?.find(({ expression = '' }) => !evaluateCelCondition(expression, scope));
  return violated === undefined ? null : String(evaluateCel(violated.messageExpression ?? '', scope));
}
