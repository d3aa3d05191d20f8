/**
 * Evaluates CEL expressions as an API server does, for offline policy tests. Only the Kubernetes CEL functions that lockwarden's own match
 * conditions and admission policies use are implemented.
 * SOURCE: https://kubernetes.io/docs/reference/using-api/cel/#kubernetes-cel-libraries
 */
import { Environment } from '@marcbachmann/cel-js';
import type { Webhook } from '../../kube-client/objects.ts';
import type { JsonObject } from '../../core/locks/json.ts';
import { mapJsonScalars } from './json.ts';

/**
 * LIMIT: the CEL library's limits on the size of an expression are set so high that they should never apply. Only lockwarden's own
 * expressions run here, and API servers limit expressions by cost instead.
 */
const limits = { maxAstNodes: 100_000, maxDepth: 1_000, maxListElements: 1_000, maxCallArguments: 32 };

interface Optional {
  orValue(value: unknown): unknown;
}

export const celEnvironment = new Environment({
  unlistedVariablesAreDyn: true,
  enableOptionalTypes: true,
  limits,
})
  .registerFunction('string(google.protobuf.Timestamp): string', (time: Date) =>
    time.toISOString().replace('.000Z', 'Z'),
  )
  .registerFunction(
    'string.find(string): string',
    (text: string, pattern: string) => new RegExp(pattern, 'u').exec(text)?.[0] ?? '',
  )
  .registerFunction('string.findAll(string): list<string>', (text: string, pattern: string) =>
    [...text.matchAll(new RegExp(pattern, 'gu'))].map(([found]) => found),
  )
  .registerFunction('string.replace(string, string): string', (text: string, old: string, by: string) =>
    text.replaceAll(old, by),
  )
  .registerOperator(
    'optional == optional',
    (a: Optional, b: Optional) => a.orValue(null) === b.orValue(null),
  );

/**
 * Matches the CEL `authorizer` call with which lockwarden's expressions check whether an administrator has suspended lockwarden. Offline
 * tests have no authorizer, so the call is replaced by the variable `isSuspended`.
 */
export const celSuspensionCheckPattern = /\[authorizer\.[^\]]*\]\.exists\(d, .*?contains\('[^']*'\)\)/gu;

const programs = new Map<string, (variables: JsonObject) => unknown>();

/** Evaluates a CEL expression. Throws if that fails, which must never happen for lockwarden's expressions. */
export function evaluateCel(expression: string, variables: JsonObject): unknown {
  const program =
    programs.get(expression) ??
    celEnvironment.parse(expression.replace(celSuspensionCheckPattern, 'isSuspended'));
  programs.set(expression, program);
  return program({ isSuspended: false, ...variables });
}

export function evaluateCelCondition(expression: string, variables: JsonObject): boolean {
  const value = evaluateCel(expression, variables);
  if (typeof value === 'boolean') return value;
  throw new Error(`the expression is not of type bool: ${expression}`);
}

/** Whether all `matchConditions` of a webhook, or of an admission policy's spec, hold. */
export function meetsMatchConditions(
  { matchConditions = [] }: Pick<Webhook, 'matchConditions'>,
  variables: JsonObject,
): boolean {
  return matchConditions.every(({ expression = '' }) => evaluateCelCondition(expression, variables));
}

/** Converts JSON to variables for the CEL library, which needs bigints for CEL integers. */
export function jsonToCelVariables(json: JsonObject): JsonObject {
  return mapJsonScalars(json, (value) =>
    Number.isInteger(value) ? BigInt(Number(value)) : value,
  ) as JsonObject;
}
