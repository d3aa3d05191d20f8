/** The CEL of admission: that of the policy tests, with what the stand-in needs on top. An expression that fails ends the run. */
import { isObject, listAt, textAt, type JsonObject } from '../../../src/general/json.ts';
import {
  celEnvironment as forPolicyTests,
  suspensionCheckPattern,
} from '../../../src/inspect/admission/expressions.ts';

const least = <T>(list: readonly T[]): T => list.reduce((a, b) => (b < a ? b : a));
const greatest = <T>(list: readonly T[]): T => list.reduce((a, b) => (b > a ? b : a));

// The library loses the types of a macro's variables, and would then take `[t, timestamp(x)]` for a mixed list.
const environment = forPolicyTests
  .clone({ homogeneousAggregateLiterals: false })
  .registerFunction('list.min(): dyn', least)
  .registerFunction('list.max(): dyn', greatest);

/** lockwarden's Role is never deleted here. */
const roleCheckPattern = /authorizer\.\S+ \S+\.check\('create'\)\.allowed\(\)/gu;

/** Stands for RBAC: an account has the permission if a RoleBinding has its name. */
function asBindingLookup(check: string): string {
  const account = /serviceAccount\('[^']*', (.*?)\)\.group/u.exec(check)?.[1] ?? '';
  return `((${account}) in roleBindings)`;
}

const programs = new Map<string, (scope: JsonObject) => unknown>();

function evaluate(owner: unknown, scope: JsonObject, key = 'expression'): unknown {
  const expression = textAt(owner, key);
  const program =
    programs.get(expression) ??
    environment.parse(
      expression.replace(suspensionCheckPattern, asBindingLookup).replace(roleCheckPattern, 'true'),
    );
  programs.set(expression, program);
  return program(scope);
}

/** Most objects are converted many times: as the object of a write, as the old object of the next, and as a parameter. */
const converted = new WeakMap<JsonObject, unknown>();

/** The CEL library takes integers as bigints. */
export function forCel(object: JsonObject | null): unknown {
  if (object === null) return null;
  if (!converted.has(object)) converted.set(object, withBigints(object));
  return converted.get(object);
}

/** Copies only the parts that contain an integer. */
function withBigints(value: unknown): unknown {
  if (Number.isInteger(value)) return BigInt(value as number);
  if (Array.isArray(value)) return value.map(withBigints);
  if (!isObject(value)) return value;
  let result = value;
  for (const key in value) {
    const inner = withBigints(value[key]);
    if (inner !== value[key]) result = { ...result, [key]: inner };
  }
  return result;
}

export function meetsConditions(owner: unknown, scope: JsonObject): boolean {
  return listAt(owner, 'matchConditions').every((each) => evaluate(each, scope) === true);
}

/** The message with which an admission policy rejects, or null. Its variables are evaluated only when they are used. */
export function rejectionBy({ spec }: JsonObject, input: JsonObject): string | null {
  const variables = {};
  const scope = { ...input, variables };
  if (!meetsConditions(spec, scope)) return null;
  for (const variable of listAt(spec, 'variables')) {
    let value: unknown;
    const get = (): unknown => (value ??= evaluate(variable, scope));
    Object.defineProperty(variables, textAt(variable, 'name'), { get });
  }
  const violated = listAt(spec, 'validations').find((each) => evaluate(each, scope) !== true);
  if (violated === undefined) return null;
  const isComputed = textAt(violated, 'messageExpression') !== '';
  return isComputed ? String(evaluate(violated, scope, 'messageExpression')) : textAt(violated, 'message');
}
