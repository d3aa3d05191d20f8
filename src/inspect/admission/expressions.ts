/**
 * Evaluates CEL as an API server does. It has only the Kubernetes functions that lockwarden's expressions use.
 * SOURCE: https://kubernetes.io/docs/reference/using-api/cel/#kubernetes-cel-libraries
 */
import { Environment } from '@marcbachmann/cel-js';
import type { Webhook } from '../../kube-client/objects.ts';
import type { JsonObject } from '../../general/json.ts';
import { mapJsonScalars } from './json.ts';

/** LIMIT: high enough for lockwarden's own expressions, which API servers limit by cost instead. */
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

/** The `authorizer` calls that check for a suspension. Offline there is no authorizer, so the variable `isSuspended` replaces them. */
export const suspensionCheckPattern = /\[authorizer\.[^\]]*\]\.exists\(d, .*?contains\('[^']*'\)\)/gu;

const programs = new Map<string, (variables: JsonObject) => unknown>();

/** Evaluates a CEL expression. Throws if the evaluation fails, which must never happen for lockwarden's expressions. */
export function evaluateCel(expression: string, variables: JsonObject): unknown {
  const program = programs.getOrInsertComputed(expression, () =>
    celEnvironment.parse(expression.replace(suspensionCheckPattern, 'isSuspended')),
  );
  return program({ isSuspended: false, ...variables });
}

export function evaluateCelCondition(expression: string, variables: JsonObject): boolean {
  const value = evaluateCel(expression, variables);
  if (typeof value === 'boolean') return value;
  throw new Error(`the expression is not of type bool: ${expression}`);
}

export function meetsMatchConditions(
  { matchConditions = [] }: Pick<Webhook, 'matchConditions'>,
  variables: JsonObject,
): boolean {
  return matchConditions.every(({ expression = '' }) => evaluateCelCondition(expression, variables));
}

/** Converts JSON into variables for the CEL library, which needs bigints for integers. */
export function jsonToCelVariables(json: JsonObject): JsonObject {
  return mapJsonScalars(json, (value) =>
    Number.isInteger(value) ? BigInt(Number(value)) : value,
  ) as JsonObject;
}
