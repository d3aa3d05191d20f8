/** Parses a policy: validates it, converts durations to milliseconds, and compiles expressions and patterns. */
import type { z } from 'zod';
import type { Enforcement, ViolationReason } from '../core/reasons.ts';
import type { CompiledPolicyCondition } from '../core/settings.ts';
import { clusterPolicyDefinition, lockPolicyDefinition, type ClusterLockPolicySpec } from './api.ts';
import { compileExpression } from './expression.ts';
import {
  fieldNames,
  fields,
  oneLine,
  type FieldName,
  type FieldReader,
  type FieldSpecs,
  type FieldValues,
} from './fields.ts';
import { describePolicy, type PolicyRef } from './policy-ref.ts';
import { PolicyLockMatcher } from './scope.ts';

export { defaultDeadHolder, type DeadHolderSettings } from './fields.ts';

/** Every value that a policy can set, by the names that messages show. */
export interface PolicyValues extends FieldValues, Record<`rules[${ViolationReason}]`, Enforcement> {
  profile: 'Compatible' | 'Strict';
  enforcement: Enforcement;
}

/** The values that one policy sets. Unset fields are inherited from less specific policies. */
export type PolicyLayer = { -readonly [Field in keyof PolicyValues]?: PolicyValues[Field] | undefined };

export interface UnvalidatedPolicy {
  readonly ref: PolicyRef;
  readonly generation: number;
  readonly spec: unknown;
  /** Finds the unknown, blank and lost fields of a stored object, given the `spec` of its last valid version, or null. Any makes it invalid. */
  readonly slipsAfter?: (lastValidSpec: unknown) => readonly PolicyValidationError[];
  /** When the policy was created, in RFC 3339. If a namespace has too many policies, only the oldest are in force. */
  readonly createdAt?: string;
  /** The version in `status.lastValid`. It stays in force if the current `spec` is invalid. */
  readonly lastValid?: { readonly generation: number; readonly spec: unknown };
}

/** A valid policy, parsed and compiled. */
export interface Policy extends UnvalidatedPolicy {
  readonly spec: ClusterLockPolicySpec;
  readonly scope: PolicyLockMatcher;
  /** The values that the policy sets, except `conditions`, which override nothing. */
  readonly layer: Readonly<PolicyLayer>;
  readonly conditions: readonly CompiledPolicyCondition[];
}

/** One error in a policy. `field` is like `spec.conditions[0].expression`, and `why` is in lower case. */
export interface PolicyValidationError {
  readonly path: readonly PropertyKey[];
  readonly field: string;
  readonly why: string;
  /** Set if a string does not match its field's regular expression. `why` then quotes it, except for a duration. */
  readonly isMisformed?: true;
}

export function describeFault({ field, why }: PolicyValidationError): string {
  return `${field}: ${why}`;
}

export type ParsedPolicy =
  | { readonly ok: true; readonly policy: Policy }
  | {
      readonly ok: false;
      readonly ref: PolicyRef;
      readonly generation: number;
      readonly faults: readonly PolicyValidationError[];
    };

/** LIMIT: many errors usually have one cause, and the first few show it. */
export const faultsMax = 10;

/** Validates and compiles a policy. Never throws: any input gives a policy or at least one error. */
export function parsePolicy({ ref, generation, spec: input }: UnvalidatedPolicy): ParsedPolicy {
  const schema: z.ZodType<ClusterLockPolicySpec> =
    ref.kind === 'LockPolicy' ? lockPolicyDefinition.spec : clusterPolicyDefinition.spec;
  const { data: spec = {}, error } = schema.safeParse(input ?? {});
  const faults = (error?.issues ?? []).map(({ path, message, code }): PolicyValidationError => ({
    ...faultAt(path, message),
    ...(code === 'invalid_format' && { isMisformed: true }),
  }));
  const { conditions = [], ...layer } = layerOf(spec, ref, faults);
  if (faults.length > 0) return { ok: false, ref, generation, faults: faults.slice(0, faultsMax) };
  return {
    ok: true,
    policy: { ref, generation, spec, layer, conditions, scope: new PolicyLockMatcher(ref, spec) },
  };
}

/** Formats a path for messages: `['spec', 'rules', 0]` gives `spec.rules[0]`. */
export function formatFieldPath(path: readonly PropertyKey[]): string {
  const steps = path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${String(step)}`));
  return steps.join('').replace(/^\./, '');
}

export function faultAt(pathInSpec: readonly PropertyKey[], why: string): PolicyValidationError {
  const path = ['spec', ...pathInSpec];
  return { path, field: formatFieldPath(path), why };
}

function layerOf(spec: ClusterLockPolicySpec, ref: PolicyRef, faults: PolicyValidationError[]): PolicyLayer {
  const { profile, enforcement, rules = [] } = spec;
  const layer: PolicyLayer = { profile, enforcement };
  for (const rule of rules) layer[`rules[${rule.reason}]`] = rule.enforcement;
  const read = <F extends FieldName>(field: F): FieldValues[F] | undefined => {
    const given = spec[field] as FieldSpecs[F] | undefined;
    const reject: FieldReader['reject'] = (why, ...path) => faults.push(faultAt([field, ...path], why));
    return given === undefined ? undefined : fields[field].read(given, readerFor(ref, reject));
  };
  return { ...layer, ...Object.fromEntries(fieldNames.map((field) => [field, read(field)])) };
}

function readerFor(ref: PolicyRef, reject: FieldReader['reject']): FieldReader {
  const compile: FieldReader['compile'] = ({ name, expression, message }, ...path) => {
    const compiled = compileExpression(expression);
    if (!compiled.ok) reject(compiled.why, ...path);
    const reads = compiled.ok ? compiled.reads : [];
    return {
      name: `${describePolicy(ref)}: ${name}`,
      message: oneLine(message ?? expression),
      holds: compiled.ok ? compiled.holds : () => null,
      policy: describePolicy(ref),
      reads,
      readsRequester: reads.some((each) => each.startsWith('requester')),
    };
  };
  return { namespace: ref.namespace, reject, compile };
}
