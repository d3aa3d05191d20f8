/** Evaluates a ValidatingAdmissionPolicy that lockwarden generated, as an API server would. */
import { listAt, textAt, type JsonObject } from '../../../core/locks/json.ts';
import { celVariables, evaluate, holds, meetsConditions } from './expressions.ts';

/** The policy's refusal message, or null if it allows the request. Assumes that its resource rules match. */
export function refusalBy({ spec }: JsonObject, input: JsonObject): string | null {
  const variables: Record<string, unknown> = {};
  const scope = { ...celVariables(input), variables };
  if (!meetsConditions(spec, scope)) return null;
  for (const variable of listAt(spec, 'variables'))
    variables[textAt(variable, 'name')] = evaluate(textAt(variable, 'expression'), scope);
  const violated = listAt(spec, 'validations').find((each) => !holds(textAt(each, 'expression'), scope));
  return violated === undefined ? null : String(evaluate(textAt(violated, 'messageExpression'), scope));
}
